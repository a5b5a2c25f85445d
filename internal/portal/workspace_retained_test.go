package portal

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func TestMove_Sharing(t *testing.T) {
	m := newMover(t)
	m.leave()
	done(t, m.give("ada", m.own, "cora", roleEditor, ""))
	ruled(t, m.give("ada", m.own, "otto", "", roleOwner), "12")
	done(t, m.give("ada", m.own, "eli", roleOwner, ""))
	done(t, m.give("eli", m.own, "otto", "", roleOwner))
	_, err := (&workspaceService{Portal: m.Portal}).ChangeAccess(m.as("ada"), &portalv1.ChangeAccessRequest{
		Id: m.shared, Changes: []*portalv1.AccessChange{{Member: m.member("otto"), Role: roleEditor, Include: true}},
	})
	done(t, err)
	if !m.may(m.shared, "otto", "edit") || m.may(m.own, "otto", "read") {
		t.Error("sharing did not include the user, or a removed role came back")
	}
}

func TestMove_ListsOmitRetainedRoles(t *testing.T) {
	m := newMover(t)
	done(t, m.give("otto", m.own, "eli", roleOwner, ""))
	s := &workspaceService{Portal: m.Portal}
	want := func(users uint32, removable ...string) {
		t.Helper()
		list, err := s.ListWorkspaces(m.as("ada"), &portalv1.ListWorkspacesRequest{SubscriptionId: "acme-modeler"})
		done(t, err)
		if got := list.Workspaces[0].Users; got != users {
			t.Errorf("got %d users, want %d", got, users)
		}
		access, err := s.ListAccess(m.as("ada"), &portalv1.ListAccessRequest{Id: m.own})
		done(t, err)
		for _, e := range access.Entries {
			if slices.Contains(e.Allowed, "remove_user") != slices.Contains(removable, e.Member.Name) {
				t.Errorf("want only %q to be removable: %v", removable, e)
			}
		}
	}
	want(2, "Eli Acme", "Otto Acme")
	m.leave()
	want(1, "Otto Acme")
	m.rejoin()
	want(2, "Eli Acme", "Otto Acme")
}

func TestMove_ReplacedRoleIsNotRestored(t *testing.T) {
	m := newMover(t)
	m.leave()
	written, err := (&workspaceService{Portal: m.Portal}).ChangeAccess(m.as("ada"), &portalv1.ChangeAccessRequest{
		Id: m.shared, Changes: []*portalv1.AccessChange{{Member: m.member("otto"), Role: roleContributor, Include: true}}, RestoreRoles: true,
	})
	done(t, err)
	if effects := fmt.Sprint(written.Effects); !strings.Contains(effects, "1 retained role is restored") {
		t.Errorf("want only the role on the other model to be restored: %s", effects)
	}
}
