package portal

import (
	"testing"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// Another change commits between the plan of a change and its proposal.
func TestGroupConflicts(t *testing.T) {
	type world struct {
		*office
		inner, staff, other, loose string
	}
	change := func(v *view, a *action, id string, add, remove *portalv1.Member) error {
		r := &portalv1.ChangeMembersRequest{Id: id}
		if add != nil {
			r.Add = []*portalv1.Member{add}
		}
		if remove != nil {
			r.Remove = []*portalv1.Member{remove}
		}
		return v.planChangeMembers(t.Context(), a, r)
	}
	removeNested := func(w *world, v *view, a *action) error { return change(v, a, w.staff, nil, theGroup(w.inner)) }
	unrelated := func(w *world) error { return w.provision(w.firm().asDirectory(), w.other, "uli", true) }
	for _, c := range []struct {
		name    string
		plan    func(*world, *view, *action) error
		other   func(*world) error
		replans bool
	}{
		{"nested group", removeNested, unrelated, false},
		{"group of a subscription", func(w *world, v *view, a *action) error {
			return v.planRemoveFromSubscription(t.Context(), a, &portalv1.RemoveSubscriptionUserRequest{Id: "acme-modeler", Member: theGroup(w.staff)})
		}, unrelated, false},
		{"another way into the subscription", removeNested, func(w *world) error { return w.changes("ada", w.staff, w.member("otto"), nil) }, true},
		{"another subscription above", removeNested, func(w *world) error {
			r := &portalv1.IncludeUsersRequest{Id: "acme-automation", Members: []*portalv1.Member{theGroup(w.staff)}, Role: roleUser}
			_, err := (&subscriptionService{Portal: w.Portal}).IncludeUsers(w.as("ada"), r)
			return err
		}, true},
		{"addition", func(w *world, v *view, a *action) error { return change(v, a, w.staff, theGroup(w.other), nil) }, unrelated, true},
		{"outside subscriptions", func(w *world, v *view, a *action) error { return change(v, a, w.loose, nil, w.member("eli")) }, unrelated, true},
		{"job title", func(w *world, v *view, a *action) error {
			titles, err := collect(v.subjects(group(w.staff), "direct_member", "job_title", "holder"))
			done(t, err)
			return change(v, a, w.staff, nil, &portalv1.Member{Member: &portalv1.Member_JobTitle{JobTitle: titles[0]}})
		}, unrelated, true},
		{"another action", func(w *world, v *view, a *action) error {
			err := removeNested(w, v, a)
			a.name = "group.clear"
			return err
		}, unrelated, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			o := newOffice(t)
			w := &world{office: o, inner: o.group("Inner", o.member("otto")), other: o.group("Other"), loose: o.group("Loose", o.member("eli"))}
			w.staff = o.group("Staff", theGroup(w.inner), o.titled("cora", "Clerk"))
			done(t, o.includeGroup(w.staff))
			plans := 0
			_, err := o.act(o.as("ada"), func(v *view, a *action) error {
				plans++
				if plans == 1 {
					done(t, c.other(w))
				}
				return c.plan(w, v, a)
			})
			done(t, err)
			if (plans > 1) != c.replans {
				t.Errorf("it was planned %d times", plans)
			}
			v := o.firm().state()
			users, err := (&licenseCount{view: v, action: &action{}}).licensed(t.Context(), "acme-modeler")
			done(t, err)
			if counted, err := v.licensesInUse(t.Context(), "acme", "acme-modeler"); err != nil || int(counted) != len(users) {
				t.Errorf("%d of %d users are counted: %v", counted, len(users), err)
			}
		})
	}
}
