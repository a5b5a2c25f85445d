package portal

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// A revocation must not wait for its report, or fail with it. So a plan only says what to report
// (reportScope), and the report is made once, after the commit.
//
// A report depends on nothing but its scope, a state, and the changes to that state. A preview
// takes the changes from the plan. A result takes them from the record of its revision, and the
// state from the revision before. So concurrent changes are not reported, and a repetition of the
// call gets the same report from the remembered scope, even if the first call got none.

// reportTime is how long a result waits for its report at most.
const reportTime = 10 * time.Second

// reportMissing is the kind of the effect that replaces a report that could not be made.
const reportMissing = "report_missing"

// reportScope says whose lost and remaining access is reported. It is part of a repeatDoc.
type reportScope struct {
	From    []engine.Object `json:"from"`
	Members []scopeMember   `json:"members"`

	// Cleared are the groups that drop out of subscriptions. Those of their roles that exceed the
	// transaction are deleted right after it, and count as lost. A user's grant nothing by then.
	Cleared []scopeLeaver `json:"cleared,omitempty"`
}

type scopeMember struct {
	Who   engine.Subject `json:"who"`
	Keeps string         `json:"keeps,omitempty"` // as in removal
}

type scopeLeaver struct {
	Group        engine.Subject `json:"group"`
	Subscription string         `json:"subscription"`
}

// planReport asks for the report of removals from some objects. The plan must be complete.
func (v *view) planReport(a *action, from []engine.Object, removals []removal) {
	a.report = &reportScope{From: from}
	for _, r := range removals {
		a.report.Members = append(a.report.Members, scopeMember{r.who, r.keeps})
	}
	if a.departures == nil {
		return
	}
	for _, l := range a.departures.leavers {
		if l.who.Type == "group" {
			a.report.Cleared = append(a.report.Cleared, scopeLeaver{l.who, l.sub})
		}
	}
	a.effects = append(a.departures.roleEffects(v), a.effects...)
}

// withReport puts what is lost by a change to the view before the effects of its plan, and the
// paths that remain after them.
func (v *view) withReport(ctx context.Context, scope *reportScope, change *action, effects []*portalv1.Effect) ([]*portalv1.Effect, error) {
	var removals []removal
	for _, m := range scope.Members {
		removals = append(removals, removal{who: m.Who, keeps: m.Keeps})
	}
	r, err := v.remaining(ctx, change, scope.From, removals)
	if err != nil {
		return nil, err
	}
	losses, err := v.losses(ctx, change, r.removed)
	if err != nil {
		return nil, err
	}
	return slices.Concat(losses, effects, r.effects()), nil
}

// withoutReport returns the effects of a result whose report is missing. Without the notice, it
// would seem that nobody loses or keeps anything.
func withoutReport(effects []*portalv1.Effect) []*portalv1.Effect {
	notice := &portalv1.Effect{Kind: reportMissing,
		Sentence: "The request succeeded, but its report is missing. Users may have lost access, or kept it by another path."}
	return slices.Concat([]*portalv1.Effect{notice}, effects)
}

// reportContext leaves half of the caller's time for the response.
func reportContext(ctx context.Context) (context.Context, context.CancelFunc) {
	limit := reportTime
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/2)
	}
	return context.WithTimeout(ctx, limit)
}

// resultEffects adds the report to the effects of a call that has succeeded, if scope is not nil.
// committed is the revision of its transaction; 0: it changed nothing in the view.
func (v *view) resultEffects(ctx context.Context, scope *reportScope, committed store.Revision, effects []*portalv1.Effect) []*portalv1.Effect {
	if scope == nil {
		return effects
	}
	ctx, cancel := reportContext(ctx)
	defer cancel()
	reported, err := v.withReportAt(ctx, scope, committed, effects)
	if err != nil {
		v.portal.log.Warn("a removal succeeded, but its lost and remaining access could not be reported", "revision", committed, "error", err)
		return withoutReport(effects)
	}
	return reported
}

func (v *view) withReportAt(ctx context.Context, scope *reportScope, committed store.Revision, effects []*portalv1.Effect) ([]*portalv1.Effect, error) {
	if committed == 0 {
		return v.withReport(ctx, scope, &action{}, effects)
	}
	before, change, err := v.committedChange(ctx, committed)
	if err != nil {
		return nil, err
	}
	defer before.close()
	for _, l := range scope.Cleared {
		roles, err := before.rolesIn(l.Subscription, l.Group)
		if err != nil {
			return nil, err
		}
		for _, h := range roles {
			change.relation(store.Delete, h.on, h.role, l.Group)
		}
	}
	return before.withReport(ctx, scope, change, effects)
}

// committedChange returns the state before the first of some ascending revisions, and an action
// with their changes of relationships. The state must be closed before v.
func (v *view) committedChange(ctx context.Context, revisions ...store.Revision) (*view, *action, error) {
	change := &action{}
	var previous store.Revision
	for i, revision := range revisions {
		record, err := v.portal.recordAt(ctx, revision)
		if err != nil {
			return nil, nil, err
		}
		if i == 0 {
			previous = record.Previous
		}
		for _, c := range record.Changes {
			change.tx.Updates = append(change.tx.Updates, store.Update{Op: c.Op, Relationship: c.Relationship})
		}
	}
	before, err := v.portal.readAt(ctx, replica.Consistency{Mode: replica.AtExactSnapshot, Token: v.portal.replica.Token(previous)})
	if err != nil {
		return nil, nil, err
	}
	before.erasures = v
	return before, change, nil
}

func (p *Portal) recordAt(ctx context.Context, revision store.Revision) (*store.ChangeRecord, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	snap, err := p.replica.SnapshotAt(revision)
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	record, ok, err := snap.ChangeRecord()
	if err == nil && !ok {
		err = fmt.Errorf("the changes of revision %d are no longer retained", revision)
	}
	return record, err
}

// reportedName is person for a report, which may be made again after the user was erased.
func (v *view) reportedName(id string) string {
	if v.erasures != nil {
		var d userDoc
		_, err := v.erasures.document(userKey(v.caller.Company, id), &d)
		if err != nil || d.Erasure == erasureBegun || d.Erasure == erasureFinished {
			return erasedName
		}
	}
	return v.person(id)
}
