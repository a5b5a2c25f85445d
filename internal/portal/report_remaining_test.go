package portal

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// wantKept checks that the remaining paths are exactly those that contain the given texts.
func wantKept(t *testing.T, effects []*portalv1.Effect, want ...string) {
	t.Helper()
	var got []string
	for _, e := range effects {
		if e.Kind == "role_kept" {
			got = append(got, e.Sentence)
		}
	}
	all := strings.Join(got, "\n")
	if len(got) != len(want) {
		t.Errorf("got %d paths, want %d:\n%s", len(got), len(want), all)
	}
	for _, text := range want {
		if !strings.Contains(all, text) {
			t.Errorf("no path says %q:\n%s", text, all)
		}
	}
}

func wantRefusal(t *testing.T, err error, rule, text string) {
	t.Helper()
	refuses(t, err, Rule, rule)
	if err != nil && !strings.Contains(err.Error(), text) {
		t.Errorf("got %q, want %q in it", err, text)
	}
}

// changeAccess applies changes, and checks that their preview reports the same paths.
func (o *office) changeAccess(t *testing.T, model string, changes []*portalv1.AccessChange, want ...string) {
	t.Helper()
	s := &workspaceService{Portal: o.Portal}
	r := &portalv1.ChangeAccessRequest{Id: model, Changes: changes}
	preview, err := s.PreviewAccess(o.as("ada"), r)
	done(t, err)
	wantKept(t, preview.Effects, want...)
	written, err := s.ChangeAccess(o.as("ada"), r)
	done(t, err)
	wantKept(t, written.Effects, want...)
}

func oneChange(m *portalv1.Member, role, present string) []*portalv1.AccessChange {
	return []*portalv1.AccessChange{{Member: m, Role: role, PresentRole: present}}
}

func TestRemaining_Workspace(t *testing.T) {
	o := newOffice(t)
	model := o.workspace("cora", "acme-modeler")
	for _, name := range []string{"eli", "uli", "vera", "ada"} {
		done(t, o.give("cora", model, name, roleEditor, ""))
	}
	reviewers := o.group("Reviewers", theGroup(o.group("Inner", o.titled("eli", "Analyst"))), o.member("eli"))
	done(t, o.includeGroup(reviewers))
	o.changeAccess(t, model, oneChange(theGroup(reviewers), roleEditor, ""))

	o.changeAccess(t, model, oneChange(o.member("uli"), "", roleEditor))
	o.changeAccess(t, model, oneChange(o.member("vera"), roleContributor, roleEditor)) // a viewer has less
	o.changeAccess(t, model, oneChange(o.member("vera"), "", roleContributor), "as viewer of the subscription")
	o.changeAccess(t, model, oneChange(o.member("ada"), roleContributor, roleEditor), "as owner of the subscription", "as company administrator")
	o.changeAccess(t, model, oneChange(o.member("eli"), "", roleEditor),
		"as editor through the group “Reviewers”. To end this, remove them from the group “Reviewers”",
		"which includes the group “Inner”, which includes the job title “Analyst”. To end this, change their job title")
	wantRefusal(t, o.give("ada", model, "eli", "", ""), "9", "through the group “Reviewers”")
	done(t, o.give("cora", model, "ada", "", roleContributor))
	o.changeAccess(t, model, oneChange(theGroup(o.includedGroup("Board", "ada")), roleEditor, ""))
	wantRefusal(t, o.give("cora", model, "ada", "", ""), "9", "as company administrator")
	done(t, o.give("ada", model, "uli", "", ""))

	_, err := newAPI(o.Portal).call(o.as("cora"), "DiagramService/Publish", fmt.Sprintf(`{"id": %q}`, o.diagram("cora", model)))
	done(t, err)
	o.changeAccess(t, model, oneChange(theGroup(reviewers), "", roleEditor), "published diagrams")
}

func TestRemaining_Group(t *testing.T) {
	o := newOffice(t)
	s := &groupService{Portal: o.Portal}
	title := o.titled("otto", "Analyst")
	team := o.group("Team", title, o.member("otto"), o.member("eli"))
	done(t, o.includeGroup(team))
	model := o.workspace("cora", "acme-modeler")
	done(t, o.give("cora", model, "eli", roleContributor, ""))
	o.changeAccess(t, model, oneChange(theGroup(team), roleEditor, ""))
	remove := func(members ...*portalv1.Member) (*portalv1.Written, error) {
		return s.ChangeMembers(o.as("ada"), &portalv1.ChangeMembersRequest{Id: team, Remove: members})
	}

	written, err := remove(o.member("otto"))
	done(t, err)
	wantKept(t, written.Effects, "keeps membership in the group “Team” through the job title")
	_, err = remove(o.member("otto"))
	wantRefusal(t, err, "10", "the job title “Analyst”")
	written, err = remove(o.member("eli"))
	done(t, err)
	wantKept(t, written.Effects, "as contributor", "keeps access to the subscription of Modeler.")
	written, err = remove(o.member("eli"))
	done(t, err)
	if len(written.Effects) != 1 || written.Effects[0].Kind != "unchanged" {
		t.Errorf("removing a non-member: %v", written)
	}
	written, err = remove(o.member("otto"), title) // the same request ends the indirect path
	done(t, err)
	wantKept(t, written.Effects)
}

func TestRemaining_Subscription(t *testing.T) {
	o := newOffice(t)
	s := &subscriptionService{Portal: o.Portal}
	const sub = "acme-modeler"
	team := o.group("Team", o.titled("otto", "Analyst"), o.member("eli"), o.member("uli"), o.member("vera"))
	_, err := s.IncludeUsers(o.as("ada"), &portalv1.IncludeUsersRequest{Id: sub, Role: roleViewer, Members: []*portalv1.Member{theGroup(team)}})
	done(t, err)

	lower := &portalv1.SetSubscriptionRoleRequest{Id: sub, Member: o.member("vera"), Role: roleUser}
	preview, err := s.PreviewSubscriptionRole(o.as("ada"), lower)
	done(t, err)
	wantKept(t, preview.Effects, "as viewer of the subscription of Modeler through the group “Team”")
	written, err := s.SetSubscriptionRole(o.as("ada"), lower)
	done(t, err)
	wantKept(t, written.Effects, "through the group “Team”")

	_, err = s.RemoveSubscriptionUser(o.as("ada"), &portalv1.RemoveSubscriptionUserRequest{Id: sub, Member: o.member("otto")})
	wantRefusal(t, err, "8", "the job title “Analyst”")
	wantRefusal(t, err, "8", "first add its other holders to that group by name")
	o.deactivate("uli")
	written, err = s.RemoveSubscriptionUser(o.as("ada"), &portalv1.RemoveSubscriptionUserRequest{Id: sub, Member: theGroup(team)})
	done(t, err)
	wantKept(t, written.Effects, "keep access to the subscription", "if reactivated")
}

func TestShare_ManyIndirectUsers(t *testing.T) {
	o := newOffice(t)
	_, err := (&operatorService{Portal: o.Portal}).SetLicences(operator(t), &portalv1.SetLicencesRequest{Id: "acme-modeler", Licences: 200})
	done(t, err)
	var members []*portalv1.Member
	var changes []*portalv1.AccessChange
	for i := range maxChanges {
		name := fmt.Sprint("user", i)
		o.join(name)
		members = append(members, o.member(name))
		changes = append(changes, oneChange(o.member(name), roleEditor, "")...)
	}
	all := o.group("All", members...)
	done(t, o.includeGroup(all))
	model := o.workspace("cora", "acme-modeler")
	o.changeAccess(t, model, changes)
	o.changeAccess(t, model, oneChange(theGroup(all), roleContributor, ""))
	o.deactivate("user0")
	got, err := (&workspaceService{Portal: o.Portal}).GetWorkspace(o.as("ada"), &portalv1.GetWorkspaceRequest{Id: model})
	done(t, err)
	if got.Workspace.Users != maxChanges { // cora instead of user0
		t.Errorf("got %d users", got.Workspace.Users)
	}
}

func TestMatchesWords(t *testing.T) {
	for search, want := range map[string]bool{"": true, "dubois anna": true, "dubois, ann": true, "anna berg": false} {
		if got := matchesWords("anna dubois\na1@acme.example", search); got != want {
			t.Errorf("%q: got %t", search, got)
		}
	}
}

// includedGroup creates a group of one user, and includes it in Modeler.
func (o *office) includedGroup(name, member string) string {
	id := o.group(name, o.member(member))
	done(o.t, o.includeGroup(id))
	return id
}

func TestRemaining_JobTitle(t *testing.T) {
	o := newOffice(t)
	model := o.workspace("cora", "acme-modeler")
	analysts := o.group("Analysts", o.titled("eli", "Analyst"))
	leads := o.group("Leads", o.titled("uli", "Lead"))
	for id, role := range map[string]string{analysts: roleEditor, leads: roleContributor} {
		done(t, o.includeGroup(id))
		o.changeAccess(t, model, oneChange(theGroup(id), role, ""))
	}
	s := &peopleService{Portal: o.Portal}
	r := &portalv1.UpdateUserRequest{Id: o.id["eli"], JobTitle: new("Lead")}
	preview, err := s.PreviewUpdate(o.as("ada"), r)
	done(t, err)
	written, err := s.UpdateUser(o.as("ada"), r)
	done(t, err)
	for _, effects := range [][]*portalv1.Effect{preview.Effects, written.Effects} {
		text := fmt.Sprint(effects)
		if !strings.Contains(text, "no longer in the group “Analysts”") || !strings.Contains(text, "as contributor through the group “Leads”") || strings.Contains(text, "as editor through") {
			t.Errorf("effects: %s", text)
		}
	}
}

// wantLines checks that each effect contains the text at its position.
func wantLines(t *testing.T, effects []*portalv1.Effect, want ...string) {
	t.Helper()
	if !slices.EqualFunc(effects, want, func(e *portalv1.Effect, text string) bool { return strings.Contains(e.Sentence, text) }) {
		t.Errorf("got %v, want %q", effects, want)
	}
}

func TestLosses_LikeCasesShareALine(t *testing.T) {
	o := newOffice(t)
	o.join("nina")
	inner := o.group("Inner", o.member("otto"), o.member("nina"), o.member("eli"), o.member("ada"))
	outer := o.group("Outer", theGroup(inner))
	done(t, o.includeGroup(outer))
	for range 4 {
		model := o.workspace("cora", "acme-modeler")
		o.changeAccess(t, model, oneChange(theGroup(outer), roleEditor, ""))
		done(t, o.give("cora", model, "otto", roleContributor, ""))
		_, err := (&diagramService{Portal: o.Portal}).Publish(o.as("cora"), &portalv1.PublishRequest{Id: o.diagram("cora", model)})
		done(t, err)
	}
	s := &groupService{Portal: o.Portal}
	r := &portalv1.ChangeMembersRequest{Id: outer, Remove: []*portalv1.Member{theGroup(inner)}}
	preview, err := s.PreviewMembers(o.as("ada"), r)
	done(t, err)
	written, err := s.ChangeMembers(o.as("ada"), r)
	done(t, err)
	for _, effects := range [][]*portalv1.Effect{preview.Effects, written.Effects} {
		wantLines(t, effects[:3], "2 users are no longer in the subscription", "3 users lose access to 4 models", "4 direct roles are permanently deleted")
		wantKept(t, effects, "published diagrams of 4 models", "Eli Acme keeps access to the subscription", "as owner", "as company administrator")
	}
}

func TestShare_DemotionToGroupRole(t *testing.T) {
	o := newOffice(t)
	model := o.workspace("cora", "acme-modeler")
	o.changeAccess(t, model, oneChange(theGroup(o.includedGroup("Staff", "eli")), roleContributor, ""))
	done(t, o.give("cora", model, "eli", roleEditor, ""))
	r := &portalv1.ChangeAccessRequest{Id: model, Changes: oneChange(o.member("eli"), roleContributor, roleEditor)}
	preview, err := (&workspaceService{Portal: o.Portal}).PreviewAccess(o.as("cora"), r)
	done(t, err)
	wantLines(t, preview.Effects, "as editor, but is still contributor", "becomes contributor", "“Staff” also gives")
	o.changeAccess(t, model, r.Changes)
}

func TestWorkspaceList_UserCountsFollowChanges(t *testing.T) {
	o := newOffice(t)
	team := o.group("Team", o.titled("otto", "Analyst"), o.member("cora"))
	done(t, o.includeGroup(team))
	model := o.workspace("cora", "acme-modeler")
	want := func(users uint32) {
		t.Helper()
		list, err := (&workspaceService{Portal: o.Portal}).ListWorkspaces(o.as("ada"), &portalv1.ListWorkspacesRequest{SubscriptionId: "acme-modeler"})
		done(t, err)
		if got := list.Workspaces[0].Users; got != users {
			t.Errorf("got %d users, want %d", got, users)
		}
	}
	want(1)
	o.changeAccess(t, model, oneChange(theGroup(team), roleEditor, ""))
	want(2)
	o.titled("eli", "Analyst")
	want(3)
	o.deactivate("eli")
	want(2)
	done(t, o.changes("ada", team, nil, o.titled("otto", "Analyst")))
	want(1)
}

func TestLosses_EndedSubscriptionReportsOnlyDeletedRoles(t *testing.T) {
	m := newMover(t)
	setEnded(t, m.Portal, "acme-modeler", true)
	s := &groupService{Portal: m.Portal}
	r := &portalv1.ChangeMembersRequest{Id: m.sales, Remove: []*portalv1.Member{m.member("otto")}, Successors: []string{m.id["eli"]}}
	refused, err := s.PreviewMembers(m.as("ada"), r)
	done(t, err)
	wantLines(t, refused.Effects, "2 direct roles are permanently deleted", "becomes owner", "is not an active owner")
	r.Successors = nil
	written, err := s.ChangeMembers(m.as("ada"), r)
	done(t, err)
	wantLines(t, written.Effects, "2 direct roles are permanently deleted", "becomes owner")
}
