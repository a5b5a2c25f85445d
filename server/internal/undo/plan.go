// Package undo computes and writes the inverse of revisions.
//
// A Plan follows the change records from the first selected revision on, which gives the
// earlier and the current state of each affected relationship. It stores nothing, so an
// interrupted undo is simply planned again. Start with plan.go; run.go writes the updates.
package undo

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/server/store"
)

// MaxRelationships bounds the memory of a plan.
const MaxRelationships = 1_000_000

// Source is the data at one revision, with its history. *store.Snapshot implements it.
type Source interface {
	Revision() store.Revision
	Retained() (store.Revision, time.Time, error)
	Changes(ctx context.Context, after store.Revision) iter.Seq2[*store.Record, error]
	Relationships(ctx context.Context, f store.Filter, after *engine.Relationship) iter.Seq2[engine.Relationship, error]
}

// Config is the environment of a plan. All fields but Validate are required.
type Config struct {
	Schema *schema.Schema
	Now    func() time.Time
	Allow  func(*engine.Relationship) error // refuses what the caller may not write
	Pause  func(context.Context) error      // called regularly; an error ends the work

	// Validate replaces engine.Validate for the relationships to restore.
	Validate func(engine.Relationship) error
}

// Plan is the inverse of a selection. It is not safe for concurrent use.
type Plan struct {
	Revisions int       // the number of selected revisions
	ChangedAt time.Time // the time of the first one

	config    Config
	selection Selection
	seen      store.Revision // records up to here have been read
	own       store.Revision // the last revision that Run wrote
	byKey     map[engine.Relationship]*entry
	entries   []*entry // sorted
}

// state is the stored state of a relationship.
type state struct {
	stored bool
	trait  *engine.Trait
}

func (s state) alive(now time.Time) bool { return s.stored && s.trait.Alive(now) }

// equal relies on both traits having been decoded from records.
func (s state) equal(o state) bool {
	return s.stored == o.stored && (!s.stored || reflect.DeepEqual(s.trait, o.trait))
}

// entry is a relationship that the selection changed.
type entry struct {
	key        engine.Relationship
	want, have state
	other      *store.RecordHead // the last unselected revision that changed it since
	moved      bool              // other moved it to another relation
	raced      bool              // Run overwrote other's change, which is now the wanted state
	repair     bool              // that state has yet to be written
	written    Outcome           // what Run did
}

// Outcome is what an undo does with one relationship.
type Outcome uint8

const (
	Unchanged  Outcome = iota // it already has its earlier state
	Expired                   // its earlier state has expired
	Conflicted                // another revision has changed it since
	Restored
	Reverted
	Deleted
)

// Counts has the number of relationships for each Outcome.
type Counts [Deleted + 1]uint64

func (o Outcome) writes() bool { return o >= Restored }

// next returns what remains to be done.
func (e *entry) next(now time.Time) Outcome {
	switch {
	case e.moved, e.raced && !e.repair:
		return Conflicted
	case e.have.equal(e.want):
		return Unchanged
	case !e.have.stored && !e.want.alive(now):
		return Expired
	case e.other != nil && !e.repair:
		return Conflicted
	case !e.want.alive(now):
		return Deleted
	case e.have.alive(now):
		return Reverted
	}
	return Restored
}

func (e *entry) update(o Outcome) store.Update {
	u := store.Update{Op: store.Delete, Relationship: e.key}
	if o != Deleted {
		u.Op, u.Relationship.Trait = store.Touch, e.want.trait
	}
	return u
}

// New plans an undo. It returns a *RefusedError if the selection cannot be undone.
func New(ctx context.Context, src Source, s Selection, c Config) (*Plan, error) {
	floor, _, err := src.Retained()
	first, last := s.Ranges[0].First, s.Ranges[len(s.Ranges)-1].Last
	switch {
	case err != nil:
		return nil, err
	case first <= floor:
		return nil, refuse("revision %d is too old: only revisions after %d can be undone (see --retention); recover older data from a backup", first, floor)
	case last > src.Revision():
		return nil, refuse("revision %d does not exist yet; the newest is %d", last, src.Revision())
	}
	if c.Validate == nil {
		c.Validate = func(r engine.Relationship) error { return engine.Validate(c.Schema, r) }
	}
	p := &Plan{config: c, selection: s, seen: first - 1, byKey: map[engine.Relationship]*entry{}}
	if err := p.follow(ctx, src); err != nil {
		return nil, err
	}
	if p.Revisions == 0 {
		return nil, refuse("revision %.200s has no matching changes to undo; \"pemba relationship changes\" lists revisions and their actors", s.Revisions())
	}
	p.entries = slices.SortedFunc(maps.Values(p.byKey), func(a, b *entry) int { return a.key.Compare(b.key) })
	return p, p.validate(ctx, src)
}

// follow reads the records that the plan has not seen.
func (p *Plan) follow(ctx context.Context, src Source) error {
	for r, err := range src.Changes(ctx, p.seen) {
		if err != nil {
			return err
		}
		if !p.selection.selects(r) {
			p.track(r)
		} else if err := p.add(r); err != nil {
			return err
		}
		if err := p.config.Pause(ctx); err != nil {
			return err
		}
	}
	p.seen = src.Revision()
	return nil
}

func after(c store.Change) state { return state{c.Op != store.Delete, c.Relationship.Trait} }

// add records a selected revision.
func (p *Plan) add(r *store.Record) error {
	if why := Refusal(r); why != "" {
		return refuse("revision %d cannot be undone: %s; leave it out of the selection", r.Revision, why)
	}
	if p.Revisions++; p.Revisions == 1 {
		p.ChangedAt = r.Time
	}
	for _, c := range r.Changes {
		if !p.selection.matches(c) {
			continue
		}
		key := c.Relationship.Key()
		e := p.byKey[key]
		if e == nil {
			if len(p.byKey) == MaxRelationships {
				return refuse("the selection changed more than %d relationships; undo it in smaller ranges, newest first, or with filters", MaxRelationships)
			}
			e = &entry{key: key, want: state{c.Op != store.Create, c.Before}}
			if err := p.config.Allow(&e.key); err != nil {
				return err
			}
			p.byKey[key] = e
		}
		e.have = after(c)
	}
	return nil
}

// track records a revision that is not selected.
func (p *Plan) track(r *store.Record) {
	head := &store.RecordHead{Revision: r.Revision, Time: r.Time, Actor: r.Actor}
	var targets map[[2]engine.Object]bool
	for _, c := range r.Changes {
		e := p.byKey[c.Relationship.Key()]
		switch {
		case e == nil:
			continue
		case r.Expiry: // nobody decided this
		case r.Revision != p.own:
			if targets == nil {
				targets = p.moveTargets(r)
			}
			e.other, e.repair, e.moved = head, false, c.Op == store.Delete && targets[ends(e.key)]
		case e.repair:
			e.repair = false
		case e.other != nil:
			// A precondition sees only whether a relationship exists, so a change between
			// planning a part and committing it can pass unnoticed.
			e.want, e.raced, e.repair, e.moved = e.have, true, true, false
		}
		e.have = after(c)
	}
}

// moveTargets returns the pairs of objects that a revision connected by relationships outside
// the plan. A mistaken grant that was renamed is gone, but must not be reported as undone.
func (p *Plan) moveTargets(r *store.Record) map[[2]engine.Object]bool {
	targets := map[[2]engine.Object]bool{}
	for _, c := range r.Changes {
		if c.Op == store.Create && p.byKey[c.Relationship.Key()] == nil {
			targets[ends(c.Relationship)] = true
		}
	}
	return targets
}

func ends(r engine.Relationship) [2]engine.Object {
	return [2]engine.Object{r.Resource, {Type: r.Subject.Type, ID: r.Subject.ID}}
}

// Updates yields the updates that remain to be written, sorted by relationship.
func (p *Plan) Updates() iter.Seq[store.Update] {
	return func(yield func(store.Update) bool) {
		now := p.config.Now()
		for _, e := range p.entries {
			if o := e.next(now); o.writes() && !yield(e.update(o)) {
				return
			}
		}
	}
}

// Conflict is a relationship that is skipped, and the revision that last changed it.
type Conflict struct {
	Relationship engine.Relationship
	By           *store.RecordHead
}

// Summary counts the outcomes, planned or written, and returns up to limit conflicts.
func (p *Plan) Summary(limit int) (counts Counts, conflicts []Conflict) {
	now := p.config.Now()
	for _, e := range p.entries {
		o := e.written
		if !o.writes() || e.raced {
			o = e.next(now)
		}
		counts[o]++
		if o == Conflicted && len(conflicts) < limit {
			conflicts = append(conflicts, Conflict{e.key, e.other})
		}
	}
	return counts, conflicts
}

// resources yields the entries that need an update, for one resource at a time.
func (p *Plan) resources(now time.Time) iter.Seq[[]*entry] {
	return func(yield func([]*entry) bool) {
		var group []*entry
		for _, e := range p.entries {
			if len(group) > 0 && group[0].key.Resource != e.key.Resource {
				if !yield(group) {
					return
				}
				group = nil
			}
			if e.next(now).writes() {
				group = append(group, e)
			}
		}
		if len(group) > 0 {
			yield(group)
		}
	}
}

// String identifies the selection.
func (p *Plan) String() string {
	return fmt.Sprint(p.selection.Revisions(), " ", p.selection.Actor, " ", p.selection.Filter)
}
