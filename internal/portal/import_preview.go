package portal

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sort"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/errtype"
)

// judge finds the result of all rows at one revision, as if they were written one after
// another.
func (im *importing) judge(ctx context.Context, v *view) error {
	rows := slices.Concat(im.statusChangesFirst(v))
	v.plannedStatus = map[string]bool{}
	return im.judgeEach(ctx, v, rows)
}

// judgeEach is judgeRows, but fails the rows that cause its refusals.
func (im *importing) judgeEach(ctx context.Context, v *view, rows []*importRow) error {
	for {
		if err := im.judgeRows(ctx, v, rows); !errtype.Is[*Error](err) {
			return err
		}
		first := sort.Search(len(rows)-1, func(n int) bool { return im.judgeRows(ctx, v, rows[:n+1]) != nil })
		err := im.judgeRows(ctx, v, rows[:first+1])
		refusal, refused := errors.AsType[*Error](err)
		if !refused || rows[first].done {
			return cmp.Or(ctx.Err(), err)
		}
		rows[first].fail(refusal)
		if refusal.Rule != "19" {
			continue
		}
		// A subscription is full. Refuse every later row that needs one of its licenses.
		for _, row := range rows[first+1:] {
			subs, err := im.enters(ctx, v, row)
			if err != nil {
				return err
			}
			if slices.Contains(subs, refusal.full) && !slices.Contains(row.returns, refusal.full) {
				row.fail(refusal)
			}
		}
	}
}

// judgeRows plans rows together, and sets the effects of the response. If it returns a
// refusal, that is about licenses or successors, not about one row.
func (im *importing) judgeRows(ctx context.Context, v *view, rows []*importRow) error {
	clear(v.plannedStatus)
	a := &action{successors: im.successors, imported: true}
	p := v.importPlan(a)
	for _, row := range rows {
		if row.done {
			continue
		}
		part, err := im.planRow(ctx, p, row)
		if _, refused := errors.AsType[*Error](err); refused {
			row.fail(err)
			continue
		}
		if err != nil {
			return err
		}
		a.merge(part)
	}
	a.awaited = im.awaited()
	if err := v.settle(ctx, a, p.titles); err != nil {
		return err
	}
	clear(im.excesses)
	im.noteExcesses(a.effects)
	im.resp.Effects = p.effects
	im.planned = a
	im.departed = *cmp.Or(a.departures, &departures{})
	for _, e := range a.effects {
		if e.Kind == "role_given" {
			im.resp.Effects = append(im.resp.Effects, e)
		}
	}
	return nil
}

// enters returns the subscriptions that a row on its own brings an active user into.
func (im *importing) enters(ctx context.Context, v *view, row *importRow) ([]string, error) {
	if row.done || row.leaves() {
		return nil, nil
	}
	clear(v.plannedStatus)
	starts := row.activatesFirst(v)
	if row.changesStatus(v) && !starts { // a reactivation is judged on its own
		return nil, nil
	}
	a := &action{}
	part, err := im.planRow(ctx, v.importPlan(a), row)
	if errtype.Is[*Error](err) { // judgeRows reports it
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	a.merge(part)
	w := &licenseCount{view: v, action: a, pending: a.pending()}
	if starts {
		return w.subscriptionsAfter(subject(user(row.user), ""))
	}
	affected, err := w.affected()
	if err != nil {
		return nil, err
	}
	var subs []string
	for _, sub := range affected {
		in, err := v.belongsTo(sub, subject(user(row.result.UserId), ""))
		if err != nil {
			return nil, err
		}
		if !in {
			subs = append(subs, sub)
		}
	}
	return subs, nil
}

// subscriptionsAfter returns the subscriptions that will include a user after the action.
func (w *licenseCount) subscriptionsAfter(who engine.Subject) ([]string, error) {
	routes, err := w.afterAction(w.action).routes(who)
	if err != nil {
		return nil, err
	}
	all, err := w.bought()
	if err != nil {
		return nil, err
	}
	var subs []string
	for _, b := range all {
		for _, path := range routes {
			in, err := w.holds(subscription(b.id), "participant", path.last())
			if err != nil {
				return nil, err
			}
			if in {
				subs = append(subs, b.id)
				break
			}
		}
	}
	return subs, nil
}
