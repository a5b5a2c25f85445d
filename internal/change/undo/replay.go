package undo

import (
	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/store"
)

// replay computes the state that would exist without some revisions, for the relationships that
// these changed.
//
// A command assigns a state to each relationship that it covers, by name or by filter, whether or
// not that changes anything. So without the omitted revisions, a relationship would have the state
// that the last other command left. That is its state before the first omitted change that follows
// this command, or its present state if none follows.
//
// Insert the entries, seal them, and then pass the revisions in order to omit or keep.
type replay struct {
	*tables
	config  *Config
	tracked store.Selector // at least the changes of the entries
	widest  bool           // see Selection.isWidest

	// covered, unless it is nil, is called before an entry is marked as covered. e.have is the state
	// that the command left, and was the state that it found.
	covered func(e *entry, was state, by cause)

	// undecided, unless it is nil, reports whether a kept revision may belong to the omitted ones.
	// It may be a real revocation or a repeated mistake, so an entry whose state depends on that is
	// left as it is. widens is needed only with it.
	undecided func(cause) bool
	widens    func(*engine.Relationship, effect.Action) bool
	ambiguous bool // an omitted change has followed such a revision

	spared standingUndos // their matches are not covered; see omitFor

	deferred      map[deferredKey]deferredFilter
	deferredBytes int
}

func newReplay(config *Config, pause func() error) *replay {
	return &replay{tables: newTables(config.Scratch, pause), config: config, deferred: map[deferredKey]deferredFilter{}}
}

// omit follows a revision that is left out.
func (y *replay) omit(r *Record, changes store.Selector) {
	y.applyDeferred()
	for c := range r.Changes(changes) {
		e := y.findAt(c.Relationship, r.Revision)
		if e == nil {
			continue
		}
		difference := e.have.action(e.want, r.Time)
		switch {
		case !e.other.exists():
		case y.decides(e.other), difference == 0 && !e.disputed:
			e = &entry{key: e.key, since: e.since, matches: e.matches}
			y.wantBefore(e, c)
		default:
			y.ambiguous = true
			e.disputed = e.disputed || y.widens(&e.key, difference)
		}
		e.have = y.after(c)
		y.save(e)
	}
}

// keepChanges follows the changes of any other revision. own is set for a run of the same undo,
// which has decided nothing where it wrote what is wanted, or if the selection includes its own.
func (y *replay) keepChanges(r *Record, by cause, own bool) {
	if own {
		y.applyDeferred()
	}
	deleted := false
	for c := range r.Changes(y.tracked) {
		if !r.Expiry && !own {
			y.coverUnchanged(by, y.config.Moves.Aliases(c.Relationship)...)
		}
		e := y.findAt(c.Relationship, r.Revision)
		if e == nil {
			continue
		}
		was := e.have
		e.have = y.after(c)
		decided := !r.Expiry && !y.spared.match(e.key) && (!own || (!y.widest && e.have.action(e.want, r.Time) != 0))
		if decided {
			e.moved = false
			y.cover(e, was, by)
		}
		if decided && c.Op == store.Delete {
			e.deletedAt = r.Revision
			deleted = true
		}
		y.save(e)
	}
	if deleted && y.decides(by) {
		y.markMoved(r)
	}
}

// observe follows the changes of a revision that decides nothing.
func (y *replay) observe(r *Record) {
	y.applyDeferred()
	for c := range r.Changes(y.tracked) {
		if e := y.findAt(c.Relationship, r.Revision); e != nil {
			e.have = y.after(c)
			y.save(e)
		}
	}
}

// markMoved marks the deleted entries whose objects the revision connected by a relationship
// outside the plan. A mistaken grant that was renamed is gone, but must not be reported as undone.
func (y *replay) markMoved(r *Record) {
	for c := range r.Changes(y.tracked) {
		if c.Op != store.Create || y.findAt(c.Relationship, r.Revision) != nil {
			continue
		}
		for e := range y.between(c.Relationship.Resource, c.Relationship.Subject.Object) {
			if e.deletedAt == r.Revision {
				e.moved = true
				y.save(e)
			}
		}
	}
}

// keepRequests follows what a revision covered without changing it.
func (y *replay) keepRequests(r *Record, by cause) {
	for key := range r.Unchanged(y.tracked) {
		y.coverUnchanged(by, append(y.config.Moves.Aliases(key), key)...)
	}
	for _, d := range r.deletions() {
		y.deferFilter(deferredFilter{Filter: d.Filter, by: by, complete: !d.More})
		for _, alias := range y.config.Moves.FilterAliases(d.Filter) {
			y.deferFilter(deferredFilter{Filter: alias, by: by})
		}
	}
}

func (y *replay) coverUnchanged(by cause, keys ...engine.Relationship) {
	for _, key := range keys {
		if e := y.findAt(key, by.revision); e != nil {
			y.cover(e, e.have, by)
			y.save(e)
		}
	}
}

// cover marks an entry, which the caller saves.
func (y *replay) cover(e *entry, was state, by cause) {
	if y.spared.match(e.key) {
		e.undone = true
		return
	}
	if y.covered != nil {
		y.covered(e, was, by)
	}
	e.leaver = false // it is now an ordinary conflict
	switch {
	case e.moved:
	case y.decides(by) == y.decides(e.other):
		e.other = later(e.other, by)
	case y.decides(by):
		e.other = by
		e.disputed = false
	}
}

func (y *replay) decides(c cause) bool {
	return c.exists() && (y.undecided == nil || !y.undecided(c))
}

// maxDeferredBytes bounds replay.deferred.
const maxDeferredBytes = 256 << 10

// deferredFilter is the filter of a delete or a replacement, and the last revision that had it.
type deferredFilter struct {
	store.Filter
	by cause

	// complete means that every match had its assigned state. Before that, only the absent ones
	// count as covered: the command may yet delete or change the others.
	complete bool
}

type deferredKey struct {
	filter   string
	complete bool
	decides  bool
}

// deferFilter postpones the scan for a filter, because each page of a delete and each deployment
// repeats it. That gives the same result, if the scan precedes the next omitted revision and the
// next run of the undo: other revisions cover what they change, and the latest cause prevails.
func (y *replay) deferFilter(f deferredFilter) {
	if f.ResourceType != "" && y.kinds[f.ResourceType] == nil {
		return
	}
	key := deferredKey{filterID(f.Filter), f.complete, y.decides(f.by)}
	if _, repeated := y.deferred[key]; !repeated {
		y.deferredBytes += len(key.filter)
	}
	y.deferred[key] = f
	if y.deferredBytes > maxDeferredBytes {
		y.applyDeferred()
	}
}

// applyDeferred must also be called after the last revision.
func (y *replay) applyDeferred() {
	for _, f := range y.deferred {
		for e := range y.matching(f.Filter) {
			if e.since < f.by.revision && (f.complete || !e.have.stored) {
				y.cover(e, e.have, f.by)
				y.save(e)
			}
		}
	}
	clear(y.deferred)
	y.deferredBytes = 0
}
