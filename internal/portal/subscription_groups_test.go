package portal

import (
	"fmt"
	"strings"
	"testing"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func TestSubscriptionUsers_ThroughGroups(t *testing.T) {
	o := newOffice(t)
	s := &subscriptionService{Portal: o.Portal}
	done(t, o.includeGroup(o.group("Outer", theGroup(o.group("Inner", o.titled("otto", "Mover"))))))
	_, err := s.IncludeUsers(o.as("ada"), &portalv1.IncludeUsersRequest{
		Id: "acme-modeler", Role: roleViewer, Members: []*portalv1.Member{theGroup(o.group("Auditors", o.member("otto"), o.member("uli")))},
	})
	done(t, err)
	const otto = "viewer/viewer indirect=true actions=0 Auditors Outer"
	for _, c := range []struct {
		search, role string
		indirect     bool
		want         string
	}{
		{"otto", "", true, otto},
		{"otto", roleViewer, true, otto},
		{"otto", roleUser, true, ""},
		{"uli", roleViewer, true, "user/viewer indirect=false actions=3 Auditors"},
		{"otto", "", false, ""}, // the CLI of 0.2.0 joins this list with the pool, and would find him twice
		{"uli", roleViewer, false, ""},
	} {
		list, err := s.ListSubscriptionUsers(o.as("ada"), &portalv1.ListSubscriptionUsersRequest{Id: "acme-modeler", Search: c.search, Role: c.role, Indirect: c.indirect})
		done(t, err)
		var words []string
		for _, u := range list.Users {
			words = append(words, fmt.Sprintf("%s/%s indirect=%t actions=%d", u.Role, u.GroupRole, u.Indirect, len(u.Allowed)))
			for _, g := range u.Groups {
				words = append(words, g.Name)
			}
		}
		if got := strings.Join(words, " "); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
	list, err := s.ListSubscriptionUsers(o.as("ada"), &portalv1.ListSubscriptionUsersRequest{Id: "acme-modeler", Indirect: true})
	done(t, err)
	if used := seats(t, o.Portal, "acme", "acme-modeler"); len(list.Users) != int(used)+2 {
		t.Errorf("%d rows for %d licences and 2 groups", len(list.Users), used)
	}
}

func TestSubscriptionUsers_RemoveDirectEntry(t *testing.T) {
	o := newOffice(t)
	s := &subscriptionService{Portal: o.Portal}
	const sub = "acme-modeler"
	movers := o.group("Movers", o.member("vera"), o.member("ada"))
	done(t, o.includeGroup(movers))
	model := o.workspace("vera", sub)
	used := seats(t, o.Portal, "acme", sub)
	remove := func(name string, directOnly bool) error {
		_, err := s.RemoveSubscriptionUser(o.as("ada"), &portalv1.RemoveSubscriptionUserRequest{Id: sub, Member: o.member(name), DirectOnly: directOnly})
		return err
	}

	refuses(t, remove("vera", false), Rule, "8") // her access would stay
	refuses(t, remove("ada", true), Rule, "12")  // the last owner
	preview, err := s.PreviewRemoval(o.as("ada"), &portalv1.PreviewRemovalRequest{Id: sub, Member: o.member("vera"), DirectOnly: true})
	done(t, err)
	if !preview.Allowed || len(preview.Groups) != 1 || len(preview.Effects) != 2 ||
		!strings.Contains(preview.Effects[1].Sentence, "through the group “Movers”") || !strings.Contains(preview.Effects[0].Sentence, "loses access to the subscription of Modeler as viewer") {
		t.Errorf("preview: %v", preview)
	}
	done(t, remove("vera", true))
	refuses(t, remove("vera", true), Rule, "8") // no direct entry is left
	_, err = s.ListSubscriptionUsers(o.as("vera"), &portalv1.ListSubscriptionUsersRequest{Id: sub})
	missing(t, err, "list_users")
	if o.roleOf(model, "vera") != roleOwner || seats(t, o.Portal, "acme", sub) != used {
		t.Error("she lost her model or her licence with the direct entry")
	}

	done(t, o.changes("ada", movers, nil, o.member("vera")))
	if o.roleOf(model, "vera") != "" || seats(t, o.Portal, "acme", sub) != used-1 {
		t.Error("she kept her model or her licence after leaving the group")
	}
	_, err = s.GetSubscription(o.as("vera"), &portalv1.GetSubscriptionRequest{Id: sub})
	if got := refusal(t, err).Msg; !strings.HasPrefix(got, "you do not have access to Modeler (permission access_portal); ask ") {
		t.Errorf("refusal: %s", got)
	}
}

func TestSubscriptionUsers_CountsRolesThroughGroups(t *testing.T) {
	o := newOffice(t)
	inner := o.group("Inner", o.titled("otto", "Mover"), o.member("uli"))
	outer := o.group("Outer", theGroup(inner))
	done(t, o.includeGroup(inner))
	o.workspace("vera", "acme-modeler")
	_, err := (&workspaceService{Portal: o.Portal}).ChangeAccess(o.as("ada"), &portalv1.ChangeAccessRequest{
		Id: o.workspace("uli", "acme-modeler"), Changes: []*portalv1.AccessChange{{Member: theGroup(outer), Role: roleContributor, Include: true}},
	})
	done(t, err)
	for _, name := range []string{"otto", "uli", "vera", "inner", "outer"} { // uli has two roles on one model
		list, err := (&subscriptionService{Portal: o.Portal}).ListSubscriptionUsers(o.as("ada"), &portalv1.ListSubscriptionUsersRequest{Id: "acme-modeler", Search: name, Indirect: true})
		done(t, err)
		if len(list.Users) != 1 || list.Users[0].EffectiveWorkspaces != 1 || name == "otto" && list.Users[0].Workspaces != 0 {
			t.Errorf("%s: got %v, want one workspace", name, list.Users)
		}
	}
}
