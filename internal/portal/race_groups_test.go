package portal

import (
	"testing"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// TestRaceShareAgainstLeavingTheGroup gives a role to somebody who drops out of the
// subscription at the same moment, by the group that brought them in: nothing is left.
func TestRaceShareAgainstLeavingTheGroup(t *testing.T) {
	o := newOffice(t)
	w := o.workspace("uli", "acme-modeler")
	g := o.group("Movers", o.member("otto"))
	done(t, o.includeGroup(g))
	defer o.everyRound()()
	beside(t, func() error { return o.give("uli", w, "otto", roleEditor, "") }, func() error { return o.changes("ada", g, nil, o.member("otto")) },
		func(err error) { refuses(t, err, Rule, "13") },
		func(bool) {
			if role := o.roleOf(w, "otto"); role != "" {
				t.Errorf("they are still %s", role)
			}
		},
		func() { done(t, o.changes("ada", g, o.member("otto"), nil)) })
}

// TestRaceCreateAgainstAnotherJobTitle has somebody create a workspace who is in the
// subscription by a job title, and gets another: an owner of the subscription has it.
func TestRaceCreateAgainstAnotherJobTitle(t *testing.T) {
	o := newOffice(t)
	s := &workspaceService{Portal: o.Portal}
	done(t, o.includeGroup(o.group("Movers", o.titled("otto", "Mover"))))
	defer o.everyRound()()
	made := ""
	beside(t, func() error {
		got, err := s.CreateWorkspace(o.as("otto"), &portalv1.CreateWorkspaceRequest{SubscriptionId: "acme-modeler", Name: "New"})
		if err == nil {
			made = got.Workspace.Id
		}
		return err
	}, func() error {
		title := "Clerk"
		_, err := (&peopleService{Portal: o.Portal}).UpdateUser(o.as("ada"), &portalv1.UpdateUserRequest{Id: o.id["otto"], JobTitle: &title})
		return err
	},
		func(err error) {
			if refusal(t, err).Code != NotAllowed {
				t.Errorf("refused by something else: %v", err)
			}
		},
		func(was bool) {
			if was && (o.roleOf(made, "ada") != roleOwner || o.roleOf(made, "otto") != "") {
				t.Errorf("ada is %q and otto is %q of it", o.roleOf(made, "ada"), o.roleOf(made, "otto"))
			}
		},
		func() { o.titled("otto", "Mover") })
}

// TestRaceOwnersLeaveByGroups has the two owners of a workspace drop out at the same
// moment, each by a group: it has an owner afterwards.
func TestRaceOwnersLeaveByGroups(t *testing.T) {
	o := newOffice(t)
	o.join("nia")
	first, second := o.group("First", o.member("otto")), o.group("Second", o.member("nia"))
	done(t, o.includeGroup(first))
	done(t, o.includeGroup(second))
	defer o.everyRound()()
	for round := range races {
		w := o.workspace("otto", "acme-modeler")
		done(t, o.give("otto", w, "nia", roleOwner, ""))
		errs := together(round%2 == 0, func() error { return o.changes("ada", first, nil, o.member("otto")) }, func() error { return o.changes("ada", second, nil, o.member("nia")) })
		done(t, errs[0])
		done(t, errs[1])
		if o.roleOf(w, "ada") != roleOwner || o.roleOf(w, "otto") != "" || o.roleOf(w, "nia") != "" {
			t.Fatalf("round %d: ada is %q, otto %q and nia %q", round, o.roleOf(w, "ada"), o.roleOf(w, "otto"), o.roleOf(w, "nia"))
		}
		done(t, o.changes("ada", first, o.member("otto"), nil))
		done(t, o.changes("ada", second, o.member("nia"), nil))
	}
}
