package portal

import (
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// changes adds somebody to a group or removes them.
func (o *office) changes(by, id string, add, remove *portalv1.Member, successors ...string) error {
	r := &portalv1.ChangeMembersRequest{Id: id, Successors: successors}
	if add != nil {
		r.Add = []*portalv1.Member{add}
	}
	if remove != nil {
		r.Remove = []*portalv1.Member{remove}
	}
	_, err := (&groupService{Portal: o.Portal}).ChangeMembers(o.as(by), r)
	return err
}

// includeGroup includes a group in Modeler.
func (o *office) includeGroup(id string) error {
	_, err := (&subscriptionService{Portal: o.Portal}).IncludeUsers(o.as("ada"), &portalv1.IncludeUsersRequest{
		Id: "acme-modeler", Members: []*portalv1.Member{theGroup(id)}, Role: roleUser,
	})
	return err
}

// titled gives somebody a job title, and returns the holders of one as a member.
func (o *office) titled(name, title string) *portalv1.Member {
	o.t.Helper()
	_, err := (&peopleService{Portal: o.Portal}).UpdateUser(o.as("ada"), &portalv1.UpdateUserRequest{Id: o.id[name], JobTitle: &title})
	done(o.t, err)
	all, err := (&groupService{Portal: o.Portal}).ListJobTitles(o.as("ada"), &portalv1.ListJobTitlesRequest{Search: title})
	done(o.t, err)
	if title == "" {
		return nil
	}
	return &portalv1.Member{Member: &portalv1.Member_JobTitle{JobTitle: all.JobTitles[0].Id}}
}

// TestRule08_EveryWayOut lets somebody who is in a subscription by a group drop out of it
// by every way: the roles and check-outs there are gone, what nobody else owned has another
// owner, and nothing comes back with them.
func TestRule08_EveryWayOut(t *testing.T) {
	for name, way := range map[string]func(o *office) (out, back func() error){
		"out of the group": func(o *office) (out, back func() error) {
			g := o.group("Movers", o.member("otto"))
			done(t, o.includeGroup(g))
			return func() error { return o.changes("ada", g, nil, o.member("otto")) }, func() error { return o.changes("ada", g, o.member("otto"), nil) }
		},
		"the group out of another": func(o *office) (out, back func() error) {
			inner := o.group("Inner", o.member("otto"))
			outer := o.group("Outer", theGroup(inner))
			done(t, o.includeGroup(outer))
			return func() error { return o.changes("ada", outer, nil, theGroup(inner)) }, func() error { return o.changes("ada", outer, theGroup(inner), nil) }
		},
		"the group out of the subscription": func(o *office) (out, back func() error) {
			g := o.group("Movers", o.member("otto"))
			done(t, o.includeGroup(g))
			return func() error {
				_, err := (&subscriptionService{Portal: o.Portal}).RemoveSubscriptionUser(o.as("ada"), &portalv1.RemoveSubscriptionUserRequest{Id: "acme-modeler", Member: theGroup(g)})
				return err
			}, func() error { return o.includeGroup(g) }
		},
		"another job title": func(o *office) (out, back func() error) {
			done(t, o.includeGroup(o.group("Movers", o.titled("otto", "Mover"))))
			return func() error { o.titled("otto", "Clerk"); return nil }, func() error { o.titled("otto", "Mover"); return nil }
		},
		"the job title out of the group": func(o *office) (out, back func() error) {
			title := o.titled("otto", "Mover")
			g := o.group("Movers", title)
			done(t, o.includeGroup(g))
			return func() error { return o.changes("ada", g, nil, title) }, func() error { return o.changes("ada", g, title, nil) }
		},
		"directly, after the group": func(o *office) (out, back func() error) {
			g := o.group("Movers", o.member("otto"))
			done(t, o.includeGroup(g))
			return func() error { return o.changes("ada", g, nil, o.member("otto")) }, func() error { return o.include("acme-modeler", "otto", roleUser) }
		},
	} {
		t.Run(name, func(t *testing.T) {
			o := newOffice(t)
			out, back := way(o)
			own, both, shared := o.workspace("otto", "acme-modeler"), o.workspace("otto", "acme-modeler"), o.workspace("uli", "acme-modeler")
			done(t, o.give("otto", both, "uli", roleOwner, ""))
			done(t, o.give("uli", shared, "otto", roleEditor, ""))
			d := o.diagram("uli", shared)
			done(t, o.checkOut("otto", d))
			from := o.replica.Head()
			done(t, out())
			for _, w := range []string{own, both, shared} {
				if role := o.roleOf(w, "otto"); role != "" {
					t.Errorf("they are %s still", role)
				}
			}
			if o.roleOf(own, "ada") != roleOwner || o.roleOf(both, "ada") != "" || o.roleOf(both, "uli") != roleOwner {
				t.Error("what they alone owned went to nobody, or what another owned too was given away")
			}
			done(t, o.checkOut("uli", d))
			everyRevision(t, o.Portal, from)
			atRest(t, o.Portal)
			done(t, back())
			if o.may(own, "otto", "read") || o.may(shared, "otto", "read") {
				t.Error("a role came back")
			}
		})
	}
}

// TestRule08_ShownBefore says who drops out and what becomes of their workspaces, and asks
// for a successor where the caller gets nothing.
func TestRule08_ShownBefore(t *testing.T) {
	o := newOffice(t)
	o.id["second"] = administrator(t, o.Portal, "acme", "second")
	title := o.titled("otto", "Mover")
	g := o.group("Movers", title, o.member("cora"))
	done(t, o.includeGroup(g))
	own := o.workspace("otto", "acme-modeler")
	groups, people := &groupService{Portal: o.Portal}, &peopleService{Portal: o.Portal}
	clerk := "Clerk"
	for name, preview := range map[string]func(by string, successors ...string) (*portalv1.PreviewResponse, error){
		"members": func(by string, successors ...string) (*portalv1.PreviewResponse, error) {
			return groups.PreviewMembers(o.as(by), &portalv1.ChangeMembersRequest{Id: g, Remove: []*portalv1.Member{title, o.member("cora")}, Successors: successors})
		},
		"job title": func(by string, successors ...string) (*portalv1.PreviewResponse, error) {
			return people.PreviewUpdate(o.as(by), &portalv1.UpdateUserRequest{Id: o.id["otto"], JobTitle: &clerk, Successors: successors})
		},
	} {
		t.Run(name, func(t *testing.T) {
			before := o.replica.Head()
			p, err := preview("ada")
			done(t, err)
			if !p.Allowed || !says(p, "access_lost", "Otto Acme is no longer in") || !says(p, "workspace_handed_over", "Ada Min becomes owner of") || says(p, "access_lost", "Cora") {
				t.Errorf("%v", p)
			}
			p, err = preview("second")
			done(t, err)
			if p.Allowed || len(p.Successions) != 1 || p.Successions[0].Successor != nil || p.Successions[0].Workspaces != 1 || len(p.Successions[0].Candidates) != 1 {
				t.Errorf("%v", p)
			}
			p, err = preview("second", o.id["ada"])
			done(t, err)
			if !p.Allowed || p.Successions[0].Successor.GetId() != o.id["ada"] {
				t.Errorf("%v", p)
			}
			p, err = preview("second", o.id["uli"])
			done(t, err)
			if p.Allowed {
				t.Errorf("one who owns nothing succeeds: %v", p)
			}
			_, err = preview("uli")
			if refusal(t, err).Code != NotAllowed {
				t.Errorf("%v", err)
			}
			if o.replica.Head() != before {
				t.Error("a preview wrote something")
			}
		})
	}
	whole, err := (&subscriptionService{Portal: o.Portal}).PreviewRemoval(o.as("ada"), &portalv1.PreviewRemovalRequest{Id: "acme-modeler", Member: theGroup(g)})
	done(t, err)
	imported, err := people.ImportUsers(o.as("ada"), &portalv1.ImportUsersRequest{Csv: "email,job_title\notto@acme.example,Clerk\n", Update: true, DryRun: true})
	done(t, err)
	if p := (&portalv1.PreviewResponse{Effects: whole.Effects}); !says(p, "access_lost", "Otto Acme is no longer in") || !says(p, "workspace_handed_over", "Ada Min becomes owner of") {
		t.Errorf("the whole group: %v", p)
	}
	if p := (&portalv1.PreviewResponse{Effects: imported.Effects}); !says(p, "access_lost", "Otto Acme") || !says(p, "role_lost", "1 role is retained") || says(p, "workspace_handed_over", "") {
		t.Errorf("an import: %v", p)
	}
	ruled(t, o.changes("second", g, nil, title), "8")
	done(t, o.changes("second", g, nil, title, o.id["ada"]))
	if o.roleOf(own, "ada") != roleOwner {
		t.Error("the successor does not own it")
	}
	atRest(t, o.Portal)
}

// TestRule08_OldData has roles that an earlier version left behind: they are listed as
// without an owner, can be given one together, and never work again.
func TestRule08_OldData(t *testing.T) {
	o := newOffice(t)
	g := o.group("Movers")
	done(t, o.includeGroup(g))
	w, shared := o.workspace("eli", "acme-modeler"), o.workspace("uli", "acme-modeler")
	otto, eli := subject(user(o.id["otto"]), ""), subject(user(o.id["eli"]), "")
	model := func(id string) (r store.Update) {
		r.Relationship.Resource.Type, r.Relationship.Resource.ID = "model", id
		return r
	}
	a := &action{}
	a.relation(store.Delete, model(w).Relationship.Resource, roleOwner, eli)
	a.relation(store.Create, model(w).Relationship.Resource, roleOwner, otto)
	a.relation(store.Create, model(shared).Relationship.Resource, roleEditor, otto)
	propose(t, o.Portal, a.tx)

	s := &workspaceService{Portal: o.Portal}
	lost, err := s.ListWorkspaces(o.as("ada"), &portalv1.ListWorkspacesRequest{SubscriptionId: "acme-modeler", OnlyInactiveOwners: true})
	done(t, err)
	if len(lost.Workspaces) != 1 || lost.Workspaces[0].Id != w || !lost.Workspaces[0].OnlyInactiveOwners {
		t.Errorf("%v", lost.Workspaces)
	}
	access, err := s.ListAccess(o.as("ada"), &portalv1.ListAccessRequest{Id: w})
	done(t, err)
	if len(access.Entries) != 1 || access.Entries[0].Works {
		t.Errorf("%v", access.Entries)
	}
	preview, err := (&groupService{Portal: o.Portal}).PreviewMembers(o.as("ada"), &portalv1.ChangeMembersRequest{Id: g, Add: []*portalv1.Member{o.member("otto")}})
	done(t, err)
	if !preview.Allowed || !says(preview, "role_lost", "former roles are permanently deleted") {
		t.Errorf("%v", preview)
	}
	done(t, o.changes("ada", g, o.member("otto"), nil))
	if o.may(w, "otto", "read") || o.may(shared, "otto", "read") || o.roleOf(w, "ada") != roleOwner {
		t.Error("a role of an earlier time works again, or the model has no owner")
	}
	atRest(t, o.Portal)
}

// TestRule08_ByGroupAlone tells what keeps somebody in a subscription.
func TestRule08_ByGroupAlone(t *testing.T) {
	o := newOffice(t)
	done(t, o.includeGroup(o.group("Movers", o.member("otto"))))
	if r := ruled(t, o.remove("ada", "acme-modeler", "otto"), "8"); !strings.Contains(r.Msg, "“Movers”") {
		t.Errorf("%s", r.Msg)
	}
}

// TestRule12_GivenOneTogether gives workspaces without an active owner one, more than one
// transaction holds.
func TestRule12_GivenOneTogether(t *testing.T) {
	o := newOffice(t)
	s := &workspaceService{Portal: o.Portal}
	var mine []string
	for range maxHandedOver + 5 {
		mine = append(mine, o.workspace("eli", "acme-modeler"))
	}
	other := o.workspace("uli", "acme-modeler")
	set := func(by, who string, r *portalv1.SetOwnerRequest) (uint64, error) {
		r.SubscriptionId, r.UserId = "acme-modeler", o.id[who]
		got, err := s.SetOwner(o.as(by), r)
		return got.GetWorkspaces(), err
	}
	ask := &portalv1.SetOwnerRequest{WithoutOwner: true}
	if n, err := set("ada", "cora", ask); err != nil || n != 0 {
		t.Errorf("%d have an owner who needed none: %v", n, err)
	}
	_, err := (&peopleService{Portal: o.Portal}).DeactivateUser(o.as("ada"), &portalv1.DeactivateUserRequest{Id: o.id["eli"]})
	ruled(t, err, "12")
	_, err = (&peopleService{Portal: o.Portal}).DeactivateUser(o.as("ada"), &portalv1.DeactivateUserRequest{Id: o.id["eli"], WithoutOwner: true})
	done(t, err)
	_, err = set("uli", "uli", ask)
	missing(t, err, "manage_settings")
	_, err = set("ada", "otto", ask)
	ruled(t, err, "13")
	_, err = set("ada", "eli", ask)
	ruled(t, err, "5")
	_, err = set("ada", "ada", &portalv1.SetOwnerRequest{Ids: []string{other}})
	ruled(t, err, "12")
	_, err = set("ada", "cora", &portalv1.SetOwnerRequest{Ids: []string{other}, WithoutOwner: true})
	refuses(t, err, Invalid, "")
	if n, err := set("ada", "cora", ask); err != nil || int(n) != len(mine) {
		t.Errorf("%d have an owner, want %d: %v", n, len(mine), err)
	}
	for _, id := range []string{mine[0], mine[len(mine)-1]} {
		if !o.may(id, "cora", "share") || o.roleOf(id, "eli") != roleOwner {
			t.Error("it has no owner, or the role of who may be activated again is gone")
		}
	}
	if n, err := set("ada", "cora", &portalv1.SetOwnerRequest{Ids: []string{other, mine[0], other}}); err != nil || n != 1 {
		t.Errorf("%d: %v", n, err)
	}
}

// TestRule12_ManyAreHandedOver deactivates somebody who owns more than one transaction
// hands over.
func TestRule12_ManyAreHandedOver(t *testing.T) {
	o := newOffice(t)
	var mine []string
	for range maxHandedOver + 5 {
		mine = append(mine, o.workspace("eli", "acme-modeler"))
	}
	f := &firm{o.Portal, t, "acme", o.id["ada"], &peopleService{Portal: o.Portal}}
	before := o.replica.Head()
	denied(t, "one who owns no subscription", f.succeed(f.ada, o.id["eli"], o.id["uli"]), Rule, "8")
	if o.replica.Head() != before {
		t.Error("something was handed over to one who cannot get all")
	}
	done(t, f.succeed(f.ada, o.id["eli"], o.id["ada"]))
	if slices.ContainsFunc(mine, func(id string) bool { return o.roleOf(id, "ada") != roleOwner }) {
		t.Error("some have no other owner")
	}
}

// TestRule09_OneEffectiveRole counts the roles of groups: the highest is shown with its
// way, and a role of one's own that changes nothing is refused.
func TestRule09_OneEffectiveRole(t *testing.T) {
	o := newOffice(t)
	s := &workspaceService{Portal: o.Portal}
	inner := o.group("Claims team", o.member("eli"))
	g := o.group("Insurance", theGroup(inner))
	done(t, o.includeGroup(g))
	w := o.workspace("uli", "acme-modeler")
	done(t, o.give("uli", w, "eli", roleContributor, ""))
	_, err := s.ChangeAccess(o.as("uli"), &portalv1.ChangeAccessRequest{Id: w, Changes: []*portalv1.AccessChange{{Member: theGroup(g), Role: roleEditor}}})
	done(t, err)
	access, err := s.ListAccess(o.as("uli"), &portalv1.ListAccessRequest{Id: w})
	done(t, err)
	for _, e := range access.Entries {
		if e.Member.GetUser() == o.id["eli"] && (e.Role != roleContributor || e.EffectiveRole != roleEditor || e.Through.GetName() != "Insurance") {
			t.Errorf("%v", e)
		}
	}
	done(t, o.give("uli", w, "eli", "", roleContributor))
	for _, role := range []string{roleContributor, roleEditor} {
		written, err := s.ChangeAccess(o.as("uli"), &portalv1.ChangeAccessRequest{Id: w, Changes: oneChange(o.member("eli"), role, "")})
		done(t, err)
		wantLines(t, written.Effects, "“Insurance” also gives the role editor to Eli")
		done(t, o.give("uli", w, "eli", "", role))
	}
	got, err := s.GetWorkspace(o.as("eli"), &portalv1.GetWorkspaceRequest{Id: w})
	done(t, err)
	if got.Workspace.Role != "" || got.Workspace.EffectiveRole != roleEditor || got.Workspace.Through.GetGroup() != g {
		t.Errorf("%v", got.Workspace)
	}
	// A higher one counts, and so does what the same request does to the group.
	done(t, o.give("uli", w, "eli", roleOwner, ""))
	_, err = s.ChangeAccess(o.as("uli"), &portalv1.ChangeAccessRequest{Id: w, Changes: []*portalv1.AccessChange{
		{Member: o.member("eli"), Role: roleEditor, PresentRole: roleOwner}, {Member: theGroup(g), Role: roleContributor, PresentRole: roleEditor},
	}})
	done(t, err)
	everyRevision(t, o.Portal, 0)
}

// TestRule13_GroupsOfTheCompany offers groups that are not in the subscription yet to who
// may include them, and includes them with the role.
func TestRule13_GroupsOfTheCompany(t *testing.T) {
	o := newOffice(t)
	s := &workspaceService{Portal: o.Portal}
	g := o.group("Fraud squad", o.member("otto"))
	w := o.workspace("uli", "acme-modeler")
	for by, want := range map[string]int{"ada": 1, "uli": 0} {
		found, err := s.SearchCandidates(o.as(by), &portalv1.SearchCandidatesRequest{Id: w, Search: "fraud"})
		done(t, err)
		if len(found.Members) != 0 || len(found.Outside) != want {
			t.Errorf("%s finds %v and %v", by, found.Members, found.Outside)
		}
	}
	share := func(by string, include bool) error {
		_, err := s.ChangeAccess(o.as(by), &portalv1.ChangeAccessRequest{Id: w, Changes: []*portalv1.AccessChange{{Member: theGroup(g), Role: roleEditor, Include: include}}})
		return err
	}
	ruled(t, share("ada", false), "13")
	missing(t, share("uli", true), "include_user")
	before := seats(t, o.Portal, "acme", "acme-modeler")
	done(t, share("ada", true))
	if !o.may(w, "otto", "edit") || seats(t, o.Portal, "acme", "acme-modeler") != before+1 {
		t.Error("the member of the group does not edit, or uses no licence")
	}
	everyRevision(t, o.Portal, 0)
}

// TestRule05_NothingForTheDeactivated gives a deactivated user no place and no role.
func TestRule05_NothingForTheDeactivated(t *testing.T) {
	o := newOffice(t)
	done(t, o.turn("otto", false))
	ruled(t, o.include("acme-modeler", "otto", roleUser), "5")
	done(t, o.turn("eli", false))
	_, err := (&subscriptionService{Portal: o.Portal}).SetSubscriptionRole(o.as("ada"), &portalv1.SetSubscriptionRoleRequest{
		Id: "acme-modeler", Member: o.member("eli"), Role: roleOwner,
	})
	ruled(t, err, "5")
}
