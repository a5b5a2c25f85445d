package portal

import (
	"context"
	"errors"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// All changes of a company's groups write its one group graph, so any two of them conflict. Planning
// the removal of a large group may take longer than a busy directory pauses, and would then never
// commit. But a removal needs the graph only to know which subscriptions it affects:
//
//   - It cannot create a cycle.
//   - Whatever else it has read about groups lies below those subscriptions. Every change there
//     writes their seatsDoc (subscription_license.go), on whose version the removal still depends.
//
// So if the same subscriptions are affected at a newer graph, the same transaction is proposed on
// that graph. It still writes the graph, and so overtakes the plans that have not seen it.

// removalActions are the actions for which this holds, if they only remove members. Others, such as
// deletions, rely on the graph for more.
var removalActions = []string{"group.members", "group.edit", "subscription.user.remove"}

// commit proposes the transaction of an action that was planned on the view.
func (v *view) commit(ctx context.Context, a *action) (replica.Result, error) {
	result, err := v.portal.propose(ctx, a.tx)
	for range tries {
		stale, ok := errors.AsType[*store.DocumentVersionError](err)
		if !ok || stale.Key != groupGraphKey(v.caller.Company) {
			break
		}
		renewed, readErr := v.renewGraph(ctx, a)
		if readErr != nil {
			return replica.Result{}, readErr
		}
		if !renewed {
			break
		}
		result, err = v.portal.propose(ctx, a.tx)
	}
	return result, err
}

// renewGraph makes a removal depend on the newest group graph, if its plan holds there.
func (v *view) renewGraph(ctx context.Context, a *action) (bool, error) {
	groups, ok := a.onlyRemoves()
	if !ok {
		return false, nil
	}
	newest, err := v.portal.readAt(ctx, replica.Consistency{Mode: replica.FullyConsistent})
	if err != nil {
		return false, err
	}
	defer newest.close()
	for _, g := range groups {
		planned, err := v.subscriptionsAbove(g)
		if err != nil {
			return false, err
		}
		now, err := newest.subscriptionsAbove(g)
		// Outside all subscriptions, only the graph orders the changes of a group.
		if err != nil || len(planned) == 0 || !slices.Equal(planned, now) {
			return false, err
		}
	}
	key := groupGraphKey(v.caller.Company)
	a.tx.Documents = slices.DeleteFunc(slices.Clone(a.tx.Documents), func(u store.DocumentUpdate) bool { return u.Key == key })
	return true, newest.bumpGroups(a)
}

// onlyRemoves returns the groups that lose members, and whether the action needs the group graph
// for removals only. A job title needs it for more: it is deleted when it leaves its last group.
func (a *action) onlyRemoves() ([]engine.Subject, bool) {
	var groups []engine.Subject
	for _, u := range a.tx.Updates {
		r := &u.Relationship
		if r.Relation != "direct_member" && r.Relation != "participant" {
			continue
		}
		if u.Op != store.Delete || r.Subject.Type == "job_title" {
			return nil, false
		}
		if r.Relation == "direct_member" {
			groups = append(groups, subject(r.Resource, "member"))
		}
	}
	return slices.Compact(groups), slices.Contains(removalActions, a.name)
}

// subscriptionsAbove returns the subscriptions that include the members of a group, sorted.
func (v *view) subscriptionsAbove(g engine.Subject) ([]string, error) {
	subs, err := (&licenseCount{view: v}).above([]engine.Subject{g})
	slices.Sort(subs)
	return slices.Compact(subs), err
}
