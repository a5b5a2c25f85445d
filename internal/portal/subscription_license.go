package portal

import (
	"context"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
)

// Every active user who is included in a subscription uses one license, whether directly
// or through groups (rule 19). A reactivation and a directory's return of a user are never
// refused, so they can exceed the number.
//
// seatsDoc counts the included users, active or not, as every version of the server in a
// cluster maintains it. That is an upper bound of the licenses in use, so the active users
// are counted only if it exceeds the licenses.
//
// Every plan that may change who is included, or reactivates a user, ends with
// v.licenses. It finds the affected subscriptions, counts their users, refuses more than
// there are licenses, and makes the transaction depend on everything it counted:
//
//   - every change of who is included writes the seatsDoc of the subscription;
//   - every change of what groups contain, or which groups are included, writes the
//     company's group graph. A change of who has a job title depends on the group graph,
//     and writes the document of the title, on which every count of its holders depends.

// planLicenses completes a plan that may change who is included in subscriptions. It must be
// the last step of the plan.
func (v *view) planLicenses(ctx context.Context, a *action) error {
	return (&licenseCount{view: v, action: a}).plan(ctx)
}

func (w *licenseCount) plan(ctx context.Context) error {
	w.pending = w.action.pending()
	w.grouped = map[string]map[string]bool{}
	subs, err := w.affected()
	if err != nil {
		return err
	}
	for _, sub := range subs {
		if err := w.seat(ctx, sub); err != nil {
			return err
		}
	}
	if err := w.seatReactivated(ctx, subs); err != nil {
		return err
	}
	return w.turnover(ctx, subs)
}

// pending returns the updates of an action by relationship.
func (a *action) pending() map[engine.Relationship]store.Op {
	pending := make(map[engine.Relationship]store.Op, len(a.tx.Updates))
	for _, u := range a.tx.Updates {
		pending[u.Relationship.Key()] = u.Op
	}
	return pending
}

// licenseCount counts who will be included in subscriptions after an action.
type licenseCount struct {
	*view
	action  *action
	pending map[engine.Relationship]store.Op

	grouped map[string]map[string]bool // by subscription: users who will be in it through groups

	overdraft bool // the action may use more licenses than there are
}

// affected returns the subscriptions whose users the action may change, sorted. If groups
// matter, it makes the action depend on the group graph.
func (w *licenseCount) affected() ([]string, error) {
	var subs []string
	var groups []engine.Subject
	changes, depends := false, false
	for _, u := range w.action.tx.Updates {
		r := &u.Relationship
		switch {
		case r.Resource.Type == "subscription" && r.Relation == "participant":
			subs = append(subs, r.Resource.ID)
			changes = changes || r.Subject.Type == "group"
		case r.Resource.Type == "group" && r.Relation == "direct_member":
			groups = append(groups, subject(r.Resource, "member"))
			changes = true
		case r.Resource.Type == "job_title" && r.Relation == "holder":
			groups = append(groups, subject(r.Resource, "holder"))
			depends = true
		}
	}
	if err := w.graph(changes, depends); err != nil {
		return nil, err
	}
	above, err := w.above(groups)
	subs = append(subs, above...)
	slices.Sort(subs)
	return slices.Compact(subs), err
}

// graph writes the group graph, or makes the action depend on it.
func (w *licenseCount) graph(changes, depends bool) error {
	key := groupGraphKey(w.caller.Company)
	written := slices.ContainsFunc(w.action.tx.Documents, func(u store.DocumentUpdate) bool { return u.Key == key })
	if written || (!changes && !depends) {
		return nil
	}
	var d groupGraphDoc
	version, err := w.document(key, &d)
	if err != nil {
		return err
	}
	if !changes {
		w.action.requireVersion(key, version)
		return nil
	}
	d.Changes++
	w.action.document(at(version, put(key, d)))
	return nil
}

// above returns the subscriptions that include any of the groups, directly or through
// groups that contain them, before or after the action.
func (w *licenseCount) above(groups []engine.Subject) ([]string, error) {
	var subs []string
	seen := map[engine.Subject]bool{}
	planned := map[engine.Subject][]engine.Subject{} // the groups that the action adds a member to, or removes it from
	for key := range w.pending {
		if key.Relation == "direct_member" {
			planned[key.Subject] = append(planned[key.Subject], subject(key.Resource, "member"))
		}
	}
	for len(groups) > 0 {
		g := groups[len(groups)-1]
		groups = groups[:len(groups)-1]
		if seen[g] {
			continue
		}
		seen[g] = true
		groups = append(groups, planned[g]...)
		parents, err := collect(w.resources(g, "group", "direct_member"))
		if err != nil {
			return nil, err
		}
		for _, id := range parents {
			groups = append(groups, subject(group(id), "member"))
		}
		if g.Type != "group" {
			continue
		}
		in, err := collect(w.resources(g, "subscription", "participant"))
		if err != nil {
			return nil, err
		}
		subs = append(subs, in...)
	}
	return subs, nil
}

// seat counts the users of a subscription, and refuses more than it has licenses.
func (w *licenseCount) seat(ctx context.Context, sub string) error {
	of := w.caller.Company
	var bought subscriptionDoc
	version, err := w.document(subscriptionKey(of, sub), &bought)
	if err != nil {
		return err
	}
	var before seatsDoc
	counted, err := w.document(seatsKey(of, sub), &before)
	if err != nil {
		return err
	}
	now, err := w.count(ctx, sub, before)
	if err != nil {
		return err
	}
	if int(now.Used)+len(w.action.awaited[sub]) > int(bought.Licenses) && !bought.ended() { // resuming reports any excess
		if err := w.checkUsage(ctx, sub, &bought); err != nil {
			return err
		}
	}
	w.action.requireVersion(subscriptionKey(of, sub), version)
	w.action.document(at(counted, put(seatsKey(of, sub), now)))
	return nil
}
