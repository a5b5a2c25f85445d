package undo

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
)

// A plan is a part of the *joint* undo, which also omits what the standing undos have selected. The
// plan must be safe even where it could not inherit that undo's restrictions:
//
//   - An update that would reinstate the access of an undone mistake conflicts with the standing undo,
//     unless it rolls back a replacement; see rollsBack.
//   - If the rest allows what neither the present state nor the joint undo allows, it is unsafe.

type standingUndos []*standingUndo

func (all standingUndos) omitting(r *Record) (found standingUndos) {
	for _, u := range all {
		if u.omits(r) {
			found = append(found, u)
		}
	}
	return found
}

// match reports whether any of the undos applies to a relationship.
func (all standingUndos) match(key engine.Relationship) bool {
	return slices.ContainsFunc(all, func(u *standingUndo) bool { return u.matches(store.Change{Relationship: key}) })
}

// haveFilters reports whether any of the undos has the filters of a selection, and no exclusion.
func (all standingUndos) haveFilters(of *Selection) bool {
	return slices.ContainsFunc(all, func(u *standingUndo) bool { return !u.excludes && u.filterText() == of.filterText() })
}

// omitFor follows a revision that is left out only for the relationships that some undos match.
func (y *replay) omitFor(undos standingUndos, r *Record, by cause) {
	for _, u := range undos {
		changes := u.changes(y.config.Namespace)
		y.omit(r, changes)
		for c := range r.Changes(changes) {
			if e := y.findAt(c.Relationship, r.Revision); e != nil {
				e.revoked = later(e.revoked, u.record)
				e.undone = true
				y.save(e)
			}
		}
	}
	y.spared = undos
	y.keepChanges(r, by, false)
	y.keepRequests(r, by)
	y.applyDeferred()
	y.spared = nil
}

// compareWithJoint sets Unsafe and Safe, if the plan is an unsafe partial undo of the joint undo.
func (p *Plan) compareWithJoint(ctx context.Context, src Source, now time.Time) error {
	if len(p.standing) == 0 {
		return nil
	}
	w, err := p.replayJoint(ctx, src, func(w *wholeUndo) (*replay, error) { return w.run(ctx, p.newView(src, now)) })
	if w == nil {
		return err
	}
	joint := w.replay
	defer joint.Close()
	p.skipReinstated(joint.newView(src, now))
	g := &safetyCheck{plan: p, src: src, now: now, planned: p.newView(src, now), whole: joint.newView(src, now)}
	p.Unsafe, err = g.result(g.run(ctx))
	if p.Unsafe == nil {
		return err
	}
	safe, err := w.jointSelection(ctx, now)
	if err := cmp.Or(joint.Err(), err); err != nil {
		return err
	}
	return p.suggest(ctx, src, safe)
}

// jointRun computes the joint undo for the objects of interest. It returns nil if that adds nothing to the plan.
type jointRun func(*wholeUndo) (*replay, error)

// replayJoint returns nil if run does. Otherwise the caller must close
// its replay. It looks for other undos only if a standing one concerns the plan's objects.
func (p *Plan) replayJoint(ctx context.Context, src Source, run jointRun) (*wholeUndo, error) {
	w, err := p.replayWithout(ctx, src, run, p.standing, related{})
	if w == nil || !w.hasUndone {
		return w, err
	}
	undos, written, err := p.allUndos(ctx, src, w.ranges[0].First)
	if err == nil && len(written.ranges) == 0 && slices.Equal(undos, p.standing) {
		return w, nil
	}
	w.replay.Close()
	if err != nil {
		return nil, err
	}
	return p.replayWithout(ctx, src, run, undos, written)
}

func (p *Plan) replayWithout(ctx context.Context, src Source, run jointRun, undos standingUndos, written related) (*wholeUndo, error) {
	w := p.newWholeUndo(src, asRepetitions)
	w.standing = undos
	w.written = written
	for _, u := range undos {
		if err := u.resolve(ctx, src, p.config); err != nil {
			return nil, err
		}
		w.ranges = append(w.ranges, u.Ranges...)
	}
	w.ranges = mergeRanges(w.ranges)
	if joint, err := run(w); joint == nil {
		return nil, err
	}
	return w, nil
}

// skipReinstated does not depend on a present gain: a ban that it protects may matter only later.
func (p *Plan) skipReinstated(joint *view) {
	var relation []byte // the entries of each are adjacent
	rollsBack := false
	for undone := range joint.selected {
		if !undone.revoked.exists() {
			continue
		}
		e := p.find(undone.key)
		if e == nil || !p.willGrant(e, joint.now) || !p.grants(&e.key, joint.stateOf(undone, undone.have).action(e.want, joint.now)) {
			continue
		}
		if prefix := relationKey(e.key); !bytes.Equal(prefix, relation) {
			relation = prefix
			rollsBack = p.rollsBack(joint, relation)
		}
		if rollsBack && e.next(joint.now) == Restored { // the joint undo adopts it, so that it is no wrong gain
			undone.other = cause{}
			joint.wantLike(undone, p.tables, e)
			joint.save(undone)
			continue
		}
		p.skipFor(undone.revoked, e, joint.now)
	}
}

// skipFor makes an update conflict with the record of a standing undo.
func (p *Plan) skipFor(record cause, e *entry, now time.Time) {
	e.other = record
	p.save(e)
	p.Revised = true
	p.trimmed = true
	p.withholds = p.withholds || p.skipsRestriction(e, now)
}

// rollsBack reports whether the plan deletes a grant in one relation of a resource, and lacks one that
// the joint undo has there. Suppose that deployments changed the administrator from Ana to Bo to Cy, and
// the undo of the first could not restore Ana. Withholding Bo would then leave no administrator.
func (p *Plan) rollsBack(joint *view, relation []byte) bool {
	planned := p.newView(nil, joint.now)
	for j := range joint.scan(relation, "") {
		if j.have.alive(joint.now) && !planned.stateFor(j).alive(joint.now) {
			return p.lacksGrant(joint, planned, relation)
		}
	}
	return false
}

// jointSelection adds the undone revisions that stand in the way of a restriction. It returns nil if
// that would undo what a standing undo has left out on purpose.
func (w *wholeUndo) jointSelection(ctx context.Context, now time.Time) (*Selection, error) {
	p := w.plan
	s := p.requested
	s.Whole = s.Whole || p.OtherRevisions > 0 || p.splitsCommand
	s.Actor = ""
	if w.restrictsOutsideFilters(now) {
		s.Filters = nil
	}
	var added []Range
	for reader, err := range (&related{w.ranges}).records(ctx, w.src, p.config, w.ranges[0].First-1, w.src.Revision()) {
		if err != nil {
			return nil, err
		}
		r := NewRecord(reader, p.config.Namespace)
		undos := w.standing.omitting(r)
		if len(undos) == 0 || p.omitsInWhole(r) || !w.coversRestriction(r, now) {
			continue
		}
		if !undos.haveFilters(&Selection{}) && !undos.haveFilters(&s) {
			return nil, nil
		}
		added = append(added, Range{r.Revision, r.Revision})
	}
	if len(added) == 0 {
		return p.safeSelection(ctx, w.src)
	}
	own, err := p.ownRanges(ctx, w.src)
	s.Ranges = append(added, own...)
	slices.SortFunc(s.Ranges, func(a, b Range) int { return cmp.Compare(a.First, b.First) })
	return &s, err
}

func (w *wholeUndo) restricts(e *entry, now time.Time) bool {
	return e.next(now).writes() && w.plan.grants(&e.key, e.want.action(e.have, now))
}

func (w *wholeUndo) restrictsOutsideFilters(now time.Time) bool {
	for e := range w.replay.selected {
		if w.restricts(e, now) && !w.plan.selection.matches(store.Change{Relationship: e.key}) {
			return true
		}
	}
	return false
}

// coversRestriction reports whether a revision covers a relationship by which the replay restricts access.
func (w *wholeUndo) coversRestriction(r *Record, now time.Time) bool {
	y := w.replay
	restricts := func(e *entry) bool { return e != nil && e.since <= r.Revision && w.restricts(e, now) }
	for c := range r.Changes(y.tracked) {
		if restricts(y.find(c.Relationship)) {
			return true
		}
	}
	for key := range r.Unchanged(y.tracked) {
		if restricts(y.find(key)) {
			return true
		}
	}
	for _, d := range r.deletions() {
		for e := range y.matching(d.Filter) {
			if restricts(e) {
				return true
			}
		}
	}
	return false
}
