package portal

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// effectsOf calls a method as Ada.
func (o *office) effectsOf(method, format string, args ...any) []*portalv1.Effect {
	o.t.Helper()
	response, err := newAPI(o.Portal).call(o.as("ada"), method, fmt.Sprintf(format, args...))
	done(o.t, err)
	return response.(interface{ GetEffects() []*portalv1.Effect }).GetEffects()
}

func sentencesOf(effects []*portalv1.Effect) string {
	var all []string
	for _, e := range effects {
		all = append(all, e.Sentence)
	}
	return strings.Join(all, "\n")
}

func TestReturn_ByPerson(t *testing.T) {
	const (
		include = "SubscriptionService/IncludeUsers SubscriptionService/PreviewInclusion"
		share   = "WorkspaceService/ChangeAccess WorkspaceService/PreviewAccess"
		members = "GroupService/ChangeMembers GroupService/PreviewMembers"
	)
	for name, c := range map[string]struct{ methods, request string }{
		"inclusion":        {include, `"id": "acme-modeler", "members": [{"user": "OTTO"}], "role": "viewer"`},
		"included group":   {include, `"id": "acme-modeler", "members": [{"group": "OTHER"}], "role": "user"`},
		"share":            {share, `"id": "CANTEEN", "changes": [{"member": {"user": "OTTO"}, "role": "contributor", "include": true}]`},
		"share with group": {share, `"id": "CANTEEN", "changes": [{"member": {"group": "OTHER"}, "role": "contributor", "include": true}]`},
		"member":           {members, `"id": "SALES", "add": [{"user": "OTTO"}]`},
		"nested group":     {members, `"id": "SALES", "add": [{"group": "OTHER"}]`},
		"title in a group": {members, `"id": "SALES", "add": [{"jobTitle": "CLERK"}]`},
		"job title":        {"PeopleService/UpdateUser PeopleService/PreviewUpdate", `"id": "OTTO", "jobTitle": "Seller"`},
	} {
		for _, restore := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " ", restore), func(t *testing.T) {
				m := newMover(t)
				done(t, m.changes("ada", m.sales, m.titled("eli", "Seller"), nil))
				request := strings.NewReplacer("OTTO", m.id["otto"], "SALES", m.sales, "OTHER", m.group("Other", m.member("otto")),
					"CANTEEN", m.workspace("cora", "acme-modeler"), "CLERK", m.titled("otto", "Clerk").GetJobTitle()).Replace(c.request)
				m.leave()
				method, preview, _ := strings.Cut(c.methods, " ")
				want := "2 retained roles are permanently deleted for Otto Acme: owner of the model “Claims of otto” and editor of the model “Claims of uli”.\n" +
					"Ada"
				if restore {
					want = "2 retained roles are restored for Otto Acme: owner of the model “Claims of otto” and editor of the model “Claims of uli”."
				}
				head := m.replica.Head()
				for _, call := range []string{preview, method} {
					if got := sentencesOf(m.effectsOf(call, `{%s, "restoreRoles": %t}`, request, restore)); !strings.Contains(got, want) {
						t.Errorf("%s says %q, want %q in it", call, got, want)
					}
				}
				if m.replica.Head() != head+1 {
					t.Error("want one transaction")
				}
				if m.may(m.own, "otto", "delete") != restore || m.may(m.shared, "otto", "edit") != restore || (m.roleOf(m.own, "ada") == roleOwner) == restore {
					t.Errorf("want restored roles and no handover: %t", restore)
				}
				m.wantNoRetentions()
				atRest(t, m.Portal)
			})
		}
	}
}

func TestReturn_NamedRoleReplacesRetainedOwnership(t *testing.T) {
	for _, role := range []string{roleOwner, roleContributor} {
		for _, restore := range []bool{false, true} {
			m := newMover(t)
			m.leave()
			m.effectsOf("WorkspaceService/ChangeAccess", `{"id": %q, "restoreRoles": %t, "changes": [{"member": {"user": %q}, "role": %q, "include": true}]}`, m.own, restore, m.id["otto"], role)
			if m.roleOf(m.own, "otto") != role || (m.roleOf(m.own, "ada") == roleOwner) == (role == roleOwner) || m.may(m.shared, "otto", "read") != restore {
				t.Errorf("wrong roles after sharing as %s, restoring: %t", role, restore)
			}
		}
	}
}

// The administrator is no owner of the subscription, and names no successor.
func TestReturn_AdministratorCreatesWorkspace(t *testing.T) {
	m := newMover(t)
	m.leave()
	done(t, m.firm().include(m.id["otto"]))
	made, err := (&workspaceService{Portal: m.Portal}).CreateWorkspace(m.as("otto"), &portalv1.CreateWorkspaceRequest{SubscriptionId: "acme-modeler", Name: "New"})
	done(t, err)
	wantLines(t, made.Effects, "2 retained roles are permanently deleted", "becomes owner of the model “Claims of otto”")
	same(t, "the retained role", m.roleOf(m.own, "otto"), "")
}

func TestReturn_ReactivationRestoresNothing(t *testing.T) {
	m := newMover(t)
	m.leave()
	m.deactivate("otto")
	done(t, m.turn("otto", true))
	if m.may(m.own, "otto", "read") {
		t.Error("a reactivation has restored a retained role")
	}
	m.deactivate("otto")
	done(t, m.changes("ada", m.sales, m.member("otto"), nil))
	done(t, m.turn("otto", true))
	if m.may(m.own, "otto", "read") {
		t.Error("adding a deactivated user to a group has restored a retained role")
	}
}

// The successor is the only owner of the subscription afterwards, and so inherits his own model.
func TestReturn_SuccessorIsNotMovedBack(t *testing.T) {
	m := newMover(t)
	m.leave()
	done(t, m.firm().include(m.id["otto"]))
	_, err := m.Directory().DeactivateUser(m.scim, m.id["ada"], anyUser, anyUser)
	done(t, err)
	if m.roleOf(m.own, "otto") != roleOwner || m.roleOf(m.shared, "otto") != "" {
		t.Error("want only the ownership that nobody else can take")
	}
}

func TestReturn_MoreRolesThanOneTransaction(t *testing.T) {
	m := newMover(t)
	a := &action{}
	for i := range clearedAtOnce + 5 {
		on := relationship(t, fmt.Sprintf("model:m%d#owner@user:x", i)).Resource
		a.document(put(workspaceKey("acme", on.ID), workspaceDoc{Subscription: "acme-modeler", Kind: "model", Name: on.ID}))
		a.relation(store.Create, on, "subscription", subject(subscription("acme-modeler"), ""))
		a.relation(store.Create, on, roleOwner, subject(user(m.id["otto"]), ""))
	}
	propose(t, m.Portal, a.tx)
	m.leave()
	head := m.replica.Head()
	got := sentencesOf(m.effectsOf("WorkspaceService/ChangeAccess",
		`{"id": %q, "changes": [{"member": {"user": %q}, "role": "owner", "presentRole": "owner", "include": true}]}`, m.own, m.id["otto"]))
	if !strings.Contains(got, "306 retained roles are permanently deleted") || !strings.Contains(got, "becomes owner of 305 models") {
		t.Errorf("the result says %q", got)
	}
	if m.replica.Head() != head+3 || m.roleOf("m99", "ada") != roleOwner || m.roleOf("m99", "otto") != "" || m.roleOf(m.shared, "otto") != "" {
		t.Error("want the roles cleared and handed over in two transactions before the inclusion")
	}
	if m.roleOf(m.own, "otto") != roleOwner || m.roleOf(m.own, "ada") != "" {
		t.Error("the named role was handed over")
	}
	m.wantNoRetentions()
}
