// Package undo computes and writes the inverse of revisions.
//
// A Plan first collects the relationships that the selection changed, with their earlier state.
// It then follows the change records from the first selected revision on, which gives their current
// state and their conflicts. Nothing outlives the call, so an interrupted undo is planned again.
// Start with plan.go; conflicts.go, deletions.go and omitted.go decide what is skipped, leavers.go
// who may have left, scope.go what a key may undo, and run.go writes the rest.
//
// # Invariants
//
//   - State for each relationship, subject or filter is kept in temporary files (tables.go).
//     Comparisons read it in place (view.go).
//   - A failure of these files is final, and makes entries appear to be missing. Nothing may be
//     written or reported before Err has been checked.
package undo

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/effect"
	"github.com/pemba-authz/pemba/internal/spool"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/server/internal/scope"
	"github.com/pemba-authz/pemba/server/store"
)

// Source is the data at one revision, with its history. *store.Snapshot implements it.
type Source interface {
	engine.Reader
	engine.Enumerator
	Revision() store.Revision
	RevisionsOf(ctx context.Context, filters []store.Filter) ([]store.Revision, bool, error)
	RequestsFor(after store.Revision, relationships iter.Seq[engine.Relationship], filters []store.Filter) ([]store.Revision, store.Revision)
	Retained() (store.Revision, time.Time, error)
	Records(ctx context.Context, after store.Revision, pause func(context.Context) error) iter.Seq2[*store.RecordReader, error]
}

// Config is the environment of a plan.
type Config struct {
	Schemas []*schema.Schema // all that may answer checks
	Engine  engine.Engine    // the settings for checks
	Now     func() time.Time
	Pause   func(context.Context) error // called regularly; an error ends the work
	Moves   store.Moves                 // those now recorded; earlier requests also count under both names
	Legacy  bool                        // the cluster does not support store.Transaction.UnnamedSince
	Scratch spool.Config                // for each of the temporary files

	Namespace store.Namespace // of a store; empty for the main schema
	Scope     *scope.Scope    // of the caller; nil in a store
	Caller    string
}

// Plan is the inverse of a selection. The caller must call Close. It is not safe for concurrent use.
type Plan struct {
	Revisions  int       // the number of selected revisions
	ChangedAt  time.Time // the time of the first one
	Unrecorded bool      // it grants access, and ineffective requests since then may be unknown

	config    Config
	selection Selection
	revisions string         // of the selection
	seen      store.Revision // records up to here have been read
	tracked   store.Selector // the resource types of the entries
	related   related
	omitted   omitted
	written   Counts
	*tables

	granting, excluding map[effect.Kind]bool

	actors        map[string]bool           // of the selected revisions
	namingActors  map[string]bool           // of those that did not delete by filter
	deferred      map[string]deferredFilter // by filterID
	deferredBytes int
	unsettled     bool   // there are new conflicts
	comparisons   uint32 // that settle has run

	affected   map[engine.Object]bool // the excluded subjects that the undo would have benefited
	remainders map[string]*remainder  // by actor
}

// New plans an undo. It returns a *RefusedError if the selection cannot be undone. The plan
// can be used until ctx ends.
func New(ctx context.Context, src Source, s Selection, c Config) (*Plan, error) {
	s.merge()
	s.sortExcluded()
	floor, _, err := src.Retained()
	first := s.Ranges[0].First
	last := s.Ranges[len(s.Ranges)-1].Last
	switch {
	case err != nil:
		return nil, err
	case first <= floor:
		return nil, refuse("revision %d is too old: only revisions after %d can be undone (see --retention); recover older data from a backup", first, floor)
	case last > src.Revision():
		return nil, refuse("revision %d does not exist yet; the newest is %d", last, src.Revision())
	}
	model := effect.Model{Schemas: c.Schemas}
	p := &Plan{
		config: c, selection: s, revisions: s.Revisions(), seen: first - 1,
		tables:   newTables(c.Scratch, func() error { return c.Pause(ctx) }),
		granting: model.Granting(), excluding: model.Excluding(), Unrecorded: c.Legacy,
		actors: map[string]bool{}, namingActors: map[string]bool{}, deferred: map[string]deferredFilter{},
		remainders: map[string]*remainder{}, affected: map[engine.Object]bool{},
	}
	err = p.build(ctx, src)
	if err := cmp.Or(p.Err(), err); err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

// Close removes the temporary files.
func (p *Plan) Close() {
	p.tables.Close()
	if p.omitted.tables != nil {
		p.omitted.Close()
	}
}

func (p *Plan) build(ctx context.Context, src Source) error {
	if err := p.checkExcluded(); err != nil {
		return err
	}
	if err := p.relateChanges(ctx, src); err != nil {
		return err
	}
	if err := p.collect(ctx, src); err != nil {
		return err
	}
	p.relateRequests(src)
	if err := p.follow(ctx, src); err != nil {
		return err
	}
	if p.Revisions == 0 {
		return refuse("revision %.200s has no matching changes to undo; \"pemba relationship changes --filter TYPE\" lists revisions and their actors", p.revisions)
	}
	p.exclude(p.selected)
	if err := p.collectOmitted(ctx, src); err != nil {
		return err
	}
	if err := p.settle(ctx, src); err != nil {
		return err
	}
	if err := p.checkRemainders(); err != nil {
		return err
	}
	return p.checkLegacy()
}

// checkLegacy refuses what is unsafe without the requests that cluster version 7 records.
func (p *Plan) checkLegacy() error {
	if !p.Unrecorded {
		return nil
	}
	now := p.config.Now()
	p.Unrecorded = false
	for e := range p.selected {
		if p.config.Legacy && e.next(now) == Reverted {
			return refuse("reverting a caveat or an expiration could overwrite a concurrent write below cluster version 7; " +
				"upgrade all members and remove --max-cluster-version, or undo the rest with a filter")
		}
		p.Unrecorded = p.Unrecorded || p.willGrant(e, now)
	}
	if p.Unrecorded && !p.selection.Force {
		return refuse("the undo could reverse a later revocation, because writes without effect are not recorded below cluster version 7; "+
			"pass --force, and then repeat the revocations and bans made since revision %d", p.selection.Ranges[0].First)
	}
	return nil
}

// collect fills the tables with the relationships and filters of the selected ranges.
func (p *Plan) collect(ctx context.Context, src Source) error {
	last := p.selection.Ranges[len(p.selection.Ranges)-1].Last
	for reader, err := range p.records(ctx, src, last) {
		if err != nil {
			return err
		}
		if !p.selection.covers(&Record{RecordReader: reader}) {
			continue
		}
		err = p.collectRecord(NewRecord(reader, p.config.Namespace))
		if err := cmp.Or(reader.Err(), p.Err(), err); err != nil {
			return err
		}
	}
	p.entries.Seal(p.pause)
	p.deletions.Seal(p.pause)
	var types []store.Filter
	for name := range p.kinds {
		types = append(types, store.Filter{Namespace: p.config.Namespace, ResourceType: name})
	}
	p.tracked = store.Select(types...)
	return p.Err()
}

func (p *Plan) collectRecord(r *Record) error {
	for _, d := range r.Deletions() {
		p.deletions.Add(deletionKey(r, d.Filter), []byte{unselected})
		p.related.addFilter(d.Filter)
	}
	if err := p.confine(r); err != nil || r.hidden {
		return err
	}
	if why := Refusal(r); why != "" && p.selection.selects(r) {
		return refuse("revision %d cannot be undone: %s; leave it out of the selection", r.Revision, why)
	}
	for c := range r.Changes(p.selection.candidates(p.config.Namespace)) {
		if matches := p.selection.matches(c); matches || p.selection.replaces(c) {
			p.insert(c, r.Revision, matches)
		}
	}
	return nil
}

// follow reads the records that the plan has not seen. The caller must then call settle.
func (p *Plan) follow(ctx context.Context, src Source) error {
	for reader, err := range p.records(ctx, src, src.Revision()) {
		if err != nil {
			return err
		}
		r := NewRecord(reader, p.config.Namespace)
		if err := p.confine(r); err != nil {
			return err
		}
		p.Unrecorded = p.Unrecorded || p.Revisions > 0 && !r.HasRequests && !r.Expiry && !p.selection.selects(r) && !p.isUndo(r)
		by := p.newCause(r.Revision, r.Time, r.Actor)
		if err := p.trackLosses(src, r, by); err != nil {
			return err
		}
		p.trackDeletions(r, by)
		if p.selection.covers(r) && !r.hidden {
			p.trackSelected(r)
		} else {
			p.track(r, by)
		}
		p.trackUnchanged(r, by)
		if err := cmp.Or(r.Err(), p.Err()); err != nil {
			return err
		}
	}
	p.applyDeferred()
	p.seen = src.Revision()
	return p.Err()
}

// trackSelected records a revision within the selection.
func (p *Plan) trackSelected(r *Record) {
	if p.selection.selects(r) {
		p.Revisions++
		if p.Revisions == 1 {
			p.ChangedAt = r.Time
		}
		p.actors[r.Actor] = true
		p.namingActors[r.Actor] = p.namingActors[r.Actor] || len(r.Deletions()) == 0
	}
	for c := range r.Changes(p.selection.candidates(p.config.Namespace)) {
		if e := p.findAt(c.Relationship, r.Revision); e != nil {
			e.have = p.after(c)
			p.save(e)
		}
	}
}

// track records the changes of a revision that is not selected.
func (p *Plan) track(r *Record, by cause) {
	deleted := false
	for c := range r.Changes(p.tracked) {
		if !r.Expiry && !p.isUndo(r) {
			p.keepState(r, by, p.config.Moves.Aliases(c.Relationship)...)
		}
		e := p.findAt(c.Relationship, r.Revision)
		if e == nil {
			continue
		}
		after := p.after(c)
		switch {
		case r.Expiry: // nobody decided this
		case p.isUndo(r) && after.action(e.want, r.Time) == 0:
		default:
			p.request(e, after, by)
			e.other = by
			e.moved = false
			if c.Op == store.Delete {
				e.deletedAt = r.Revision
				deleted = true
			}
		}
		e.have = after
		p.save(e)
	}
	if deleted {
		p.markMoved(r)
	}
}

// markMoved marks the deleted entries whose objects the revision connected by a relationship
// outside the plan. A mistaken grant that was renamed is gone, but must not be reported as undone.
func (p *Plan) markMoved(r *Record) {
	for c := range r.Changes(p.tracked) {
		if c.Op != store.Create || p.findAt(c.Relationship, r.Revision) != nil {
			continue
		}
		for e := range p.between(c.Relationship.Resource, c.Relationship.Subject.Object) {
			if e.deletedAt == r.Revision {
				e.moved = true
				p.save(e)
			}
		}
	}
}

// update returns the update for an outcome that writes, and the size of its ids and its caveat.
func (p *Plan) update(e *entry, o Outcome) (u store.Update, size int) {
	u = store.Update{Op: store.Delete, Relationship: e.key}
	if o != Deleted {
		u.Op = store.Touch
		u.Relationship.Trait, size = p.earlierTrait(e)
	}
	return u, size + len(e.key.Resource.ID) + len(e.key.Subject.ID)
}

// Updates yields the updates that remain to be written, sorted by relationship. The caller checks Err.
func (p *Plan) Updates() iter.Seq[store.Update] {
	return func(yield func(store.Update) bool) {
		p.sizedUpdates(func(u store.Update, _ int) bool { return yield(u) })
	}
}

func (p *Plan) sizedUpdates(yield func(store.Update, int) bool) {
	now := p.config.Now()
	for e := range p.selected {
		o := e.next(now)
		if !o.writes() {
			continue
		}
		u, size := p.update(e, o)
		if p.err != nil || !yield(u, size) {
			return
		}
	}
}

// Conflict is a relationship that is skipped, and the revision that conflicts with it.
type Conflict struct {
	Relationship engine.Relationship
	By           *store.RecordHead // has the revision 0 if the cause is an excluded subject
}

// Summary counts the outcomes, planned or written, and returns up to limit conflicts. The caller
// checks Err.
func (p *Plan) Summary(limit int) (counts Counts, conflicts []Conflict) {
	now := p.config.Now()
	for e := range p.selected {
		o := e.written
		if !o.writes() {
			o = e.next(now)
		}
		counts[o]++
		if o == Conflicted && len(conflicts) < limit {
			conflicts = append(conflicts, Conflict{e.key, p.head(e.other)})
		}
	}
	return counts, conflicts
}

// ConflictOn returns the first skipped relationship of a resource.
func (p *Plan) ConflictOn(resource engine.Object) (Conflict, bool) {
	for e := range p.scan(objectKey(resource), "") {
		if e.matches && e.next(p.config.Now()).skips() {
			return Conflict{e.key, p.head(e.other)}, true
		}
	}
	return Conflict{}, false
}

// String identifies the selection.
func (p *Plan) String() string {
	id := fmt.Sprint(p.revisions, " ", p.selection.Actor, " ", p.selection.filterText())
	if len(p.selection.Excluded) > 0 {
		id += fmt.Sprint(" except ", p.selection.Excluded)
	}
	for _, rest := range p.remainders {
		if rest.hidden != 0 { // another key would undo other revisions
			return id + " " + p.config.Caller
		}
	}
	return id
}
