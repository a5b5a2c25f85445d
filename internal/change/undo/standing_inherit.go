package undo

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/store"
)

// Where a selected command and an undone one cover the same relationship, the plan *inherits* the update
// of the joint undo (standing_safety.go). It thus restores a ban that a standing undo had to skip.
//
// Invariants:
//
//   - An inherited update only restricts access, and removes only what the selection itself has added.
//     The standing undo may have named the wrong revision, and written nothing.
//   - It removes nothing from a relation that still lacks a grant, which could leave no administrator.
//   - It lies within what the selection covers, within its filter, and within the key's scope.

// inherit must precede settle, which checks the safety of the result.
func (p *Plan) inherit(ctx context.Context, src Source) error {
	if len(p.standing) == 0 {
		return nil
	}
	objects, err := p.coveredObjects(ctx, src)
	if err != nil {
		return err
	}
	w, err := p.replayJoint(ctx, src, func(w *wholeUndo) (*replay, error) { return w.runForOverlap(ctx, objects) })
	if w == nil {
		return err
	}
	joint := w.replay
	defer joint.Close()
	if err := p.markRequested(ctx, src, joint); err != nil {
		return err
	}
	now := p.config.Now()
	p.inheritFrom(joint.newView(src, now), p.newView(src, now))
	return joint.Err()
}

// eachSelected visits the revisions whose requests the plan omits.
func (p *Plan) eachSelected(ctx context.Context, src Source, visit func(*Record)) error {
	own := related{p.commands.extend(p.selection.Ranges)}
	for reader, err := range own.records(ctx, src, p.config, own.ranges[0].First-1, src.Revision()) {
		if err != nil {
			return err
		}
		if r := NewRecord(reader, p.config.Namespace); p.ignoresRequests(r) {
			visit(r)
		}
		if err := reader.Err(); err != nil {
			return err
		}
	}
	return nil
}

// filterSet is a list of distinct filters. Beyond maxRelevant, it stands for all objects.
type filterSet struct {
	in      store.Namespace
	filters []store.Filter
	known   map[string]bool
}

func (p *Plan) newFilterSet() *filterSet {
	return &filterSet{in: p.config.Namespace, known: map[string]bool{}}
}

func (s *filterSet) add(f store.Filter) {
	if id := filterID(f); f.Namespace == s.in && len(s.filters) <= maxRelevant && !s.known[id] {
		s.known[id] = true
		s.filters = append(s.filters, f)
	}
}

func (s *filterSet) addResource(o engine.Object) {
	s.add(store.Filter{Namespace: s.in, ResourceType: o.Type, ResourceID: o.ID})
}

// objects returns nil for all.
func (s *filterSet) objects() []store.Filter {
	if len(s.filters) > maxRelevant {
		return nil
	}
	return s.filters
}

// coveredObjects returns filters for at least what the selection covers, or nil for all objects.
func (p *Plan) coveredObjects(ctx context.Context, src Source) ([]store.Filter, error) {
	if len(p.selection.Filters) > 0 {
		return p.selection.Filters, nil
	}
	covered := p.newFilterSet()
	for e := range p.selected {
		covered.addResource(e.key.Resource)
	}
	err := p.eachSelected(ctx, src, func(r *Record) {
		for key := range r.Unchanged(store.Select(store.Filter{Namespace: covered.in})) {
			covered.addResource(key.Resource)
		}
		for _, d := range r.deletions() {
			covered.add(d.Filter)
		}
	})
	return covered.objects(), err
}

// runForOverlap is run for the resources that overlap returns. It returns nil if there are none.
func (w *wholeUndo) runForOverlap(ctx context.Context, covered []store.Filter) (*replay, error) {
	shared, err := w.overlap(ctx, covered)
	if err != nil || len(shared.filters) == 0 {
		return nil, err
	}
	err = w.collect(ctx, shared.objects())
	if err == nil {
		err = w.follow(ctx)
	}
	if err != nil {
		w.replay.Close()
		return nil, err
	}
	w.hasUndone = true
	return w.replay, nil
}

// overlap returns the resources on which an undone revision precedes the selection, or has covered an entry.
func (w *wholeUndo) overlap(ctx context.Context, covered []store.Filter) (*filterSet, error) {
	p := w.plan
	shared := p.newFilterSet()
	for e := range p.selected {
		if !e.other.exists() {
			continue
		}
		if slices.ContainsFunc(w.standing, func(u *standingUndo) bool { return u.includes(e.other.revision, p.author(e.other)) }) {
			shared.addResource(e.key.Resource)
		}
	}
	last := p.selection.Ranges[len(p.selection.Ranges)-1].Last
	changes := w.selector(covered)
	return shared, w.eachChanging(ctx, covered, func(r *Record) {
		if len(w.standing.omitting(r)) == 0 {
			return
		}
		for c := range r.Changes(changes) {
			if r.Revision < last || p.find(c.Relationship) != nil {
				shared.addResource(c.Relationship.Resource)
			}
		}
	})
}

// markRequested marks the entries of the joint undo that the selection covers without a change.
func (p *Plan) markRequested(ctx context.Context, src Source, joint *replay) error {
	mark := func(j *entry) {
		if j != nil {
			j.requested = true
			joint.save(j)
		}
	}
	var previous map[string]bool // each page of a delete repeats its filters
	err := p.eachSelected(ctx, src, func(r *Record) {
		for key := range r.Unchanged(joint.tracked) {
			mark(joint.find(key))
		}
		current := map[string]bool{}
		for _, d := range r.deletions() {
			id := filterID(d.Filter)
			current[id] = true
			if previous[id] {
				continue
			}
			for j := range joint.matching(d.Filter) {
				mark(j)
			}
		}
		previous = current
	})
	return cmp.Or(joint.Err(), err)
}

func (p *Plan) inheritFrom(joint, planned *view) {
	inherited := p.newTable()
	var relation []byte // the entries of each are adjacent
	incomplete := false
	for j := range joint.selected {
		e := p.sharedEntry(j)
		if e == nil {
			continue
		}
		if p.isRepaired(e, j, joint.now) {
			p.skipFor(j.revoked, e, joint.now)
			continue
		}
		difference := planned.stateOf(e, j.have).action(joint.stateOf(j, j.have), joint.now)
		grants := p.grants(&j.key, difference)
		if difference == 0 || (!grants && !joint.applies(j)) { // skipReinstated handles the latter
			continue
		}
		if prefix := relationKey(j.key); !bytes.Equal(prefix, relation) {
			relation = prefix
			incomplete = p.lacksGrant(joint, planned, relation)
		}
		isOwn := e.want.equal(j.want)
		if grants || (difference&effect.Remove != 0 && (incomplete || !isOwn)) || !p.mayInherit(e) {
			p.noteUnfinished(j)
			continue
		}
		if !isOwn {
			p.InheritedBans++
		}
		e.other = cause{}
		p.wantLike(e, joint.tables, j)
		inherited.Add(entryKey(e.key), e.encode())
		p.addKind(e.key)
		p.Inherits = true
	}
	if p.Inherits {
		p.extend(inherited)
		p.trackKinds()
	}
}

// isRepaired reports whether the plan would delete what a standing undo would have restored, had the
// selection not written it again.
func (p *Plan) isRepaired(e, j *entry, now time.Time) bool {
	if e.next(now) != Deleted || j.next(now) != Unchanged || p.selection.excludes(e.key.Subject.Object) {
		return false
	}
	return slices.ContainsFunc(p.standing, func(u *standingUndo) bool { return u.restoresAll && u.record.revision == j.revoked.revision })
}

// sharedEntry returns the plan's entry, which may be new, for one of the joint undo. It returns nil
// unless both the selection and an undone revision cover the relationship.
func (p *Plan) sharedEntry(j *entry) *entry {
	if !j.undone || !p.selection.matches(store.Change{Relationship: j.key}) {
		return nil
	}
	e := p.find(j.key)
	if e == nil && j.requested {
		return &entry{key: j.key, since: p.first.revision, matches: true, have: j.have, want: j.have}
	}
	return e
}

func (p *Plan) mayInherit(e *entry) bool {
	key := p.config.Scope
	inScope := key.Writes(e.key.Resource.Type, e.key.Relation) && key.Type(e.key.Subject.Type)
	return inScope && !p.config.NoInheritance && !e.moved && !e.disputed
}

// lacksGrant reports whether the plan lacks a grant that an undone revision has removed, in a range of entryKey.
func (p *Plan) lacksGrant(joint, planned *view, prefix []byte) bool {
	for j := range joint.scan(prefix, "") {
		if j.undone && joint.stateOf(j, j.have).alive(joint.now) && !planned.stateFor(j).alive(joint.now) && p.grants(&j.key, effect.Add) {
			return true
		}
	}
	return false
}

// noteUnfinished reports the standing undos of the first change of a joint entry. If that change is
// selected, the plan has a conflict instead.
func (p *Plan) noteUnfinished(j *entry) {
	for _, u := range p.standing {
		if u.includes(j.since, author{actor: u.Actor}) && u.matches(store.Change{Relationship: j.key}) {
			p.Unfinished = appendUndo(p.Unfinished, u)
		}
	}
}

// maxReportedUndos bounds Plan.Unfinished and Plan.Expired.
const maxReportedUndos = 20

func appendUndo(to []string, u *standingUndo) []string {
	if len(to) == maxReportedUndos || slices.Contains(to, u.revisions) {
		return to
	}
	return append(to, u.revisions)
}
