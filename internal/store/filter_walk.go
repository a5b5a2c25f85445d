package store

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"math"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/graph"
	"github.com/pemba-authz/pemba/internal/store/internal/graphindex"
)

// walker reads the matches of a filter from the index of its plan. After a run of other or
// removed keys, it seeks to a lower bound of the next match. Bounds come from the plan's pattern,
// the counts by kind, the graph and the other index. Whichever are available, the results and
// their order are the same. Preparing a source may cost as much as the walk has wasted so far.
type walker struct {
	db     *database
	view   view
	graph  *graphindex.Source
	locked bool // the caller holds the store's mu
	filter *Filter
	plan   filterPlan

	keys, maxKeys int // visited; maxKeys is set only for a walk of the other index
	gaps          int

	hasCursors bool
	cursors    []*graph.Cursor
	next       [][]byte // the last bound of each cursor
	listed     [][]byte // all matching keys and endOfIndex, if they are known
}

// visitor gets a match and the scan at it, and reports whether to continue.
type visitor func(engine.Relationship, *scan) (bool, error)

const (
	contextEvery = 256 // keys between two checks of the context
	gapWork      = 512 // the cost of a seek in the units of graph.View.Cursors
)

var errTooManyKeys = errors.New("the other index is no cheaper")

// walk visits the relationships that match a filter, after the given one.
func (sn *Snapshot) walk(ctx context.Context, f *Filter, after *engine.Relationship, visit visitor) error {
	if err := sn.usable(); err != nil {
		return err
	}
	w := walker{db: sn.db, view: sn.view, graph: &sn.graph, filter: f, plan: planFilter(f)}
	if after == nil {
		return w.run(ctx, nil, visit)
	}
	return w.run(ctx, afterKey(w.plan.key(nil, after)), visit)
}

// walk visits the matches before the transaction, from a key on; nil for the beginning.
func (v *validator) walk(f *Filter, from []byte, visit visitor) error {
	w := walker{db: v.db, view: v.view, graph: new(graphindex.Source), locked: v.applying, filter: f, plan: planFilter(f)}
	w.graph.Open(v.db.graph, uint64(v.view.revision()))
	defer w.graph.Close()
	return w.run(context.Background(), from, visit)
}

func (w *walker) run(ctx context.Context, from []byte, visit visitor) error {
	if err := w.filter.validate(); err != nil {
		return err
	}
	s, err := w.view.scan(w.plan.prefix)
	if err != nil {
		return err
	}
	defer s.close()
	s.stopsAtAbsent = true
	defer func() { w.db.filterKeys.Add(int64(w.keys)) }()
	gapKeys := w.db.store.config.Thresholds.GapKeys
	s.seek(laterKey(from, w.plan.prefix))
	for missed := 0; s.valid(); {
		w.keys++
		if w.keys == w.maxKeys {
			return errTooManyKeys
		} else if w.keys%contextEvery == 0 && ctx.Err() != nil {
			break
		}
		missed++
		if s.present {
			r, err := w.plan.split(s.key())
			if err != nil {
				return err
			}
			if w.filter.Matches(&r) {
				if on, err := visit(r, s); err != nil || !on {
					return err
				}
				missed = 0
			}
		}
		if missed < gapKeys+len(w.cursors)/gapKeys {
			s.next()
			continue
		}
		next := w.bound(ctx, s.key())
		missed = 0
		if !bytes.HasPrefix(next, w.plan.prefix) {
			break
		}
		s.advance(next)
	}
	return cmp.Or(w.view.fault(), ctx.Err())
}

func laterKey(a, b []byte) []byte {
	if bytes.Compare(a, b) > 0 {
		return a
	}
	return b
}

// bound returns a lower bound of the matches after a key.
func (w *walker) bound(ctx context.Context, key []byte) []byte {
	var at [6]string
	if !split(key, key[0], &at) {
		return afterKey(bytes.Clone(key))
	}
	if w.filter.Namespace == "" && inNamespace(at[0]) {
		return endOfIndex // only tuples follow
	}
	w.gaps++
	if w.gaps&(w.gaps-1) == 0 && w.listed == nil {
		w.prepare(ctx)
	}
	next := w.plan.bound(&at)
	if w.listed != nil {
		i, _ := slices.BinarySearchFunc(w.listed, next, bytes.Compare)
		return w.listed[i]
	}
	if w.hasCursors {
		var first []byte
		w.hasCursors = w.graph.Read(func(*graph.View) { first = w.firstEdge(key, &at) })
		if w.hasCursors {
			return laterKey(next, first)
		}
	}
	return next
}

// prepare is called whenever the number of gaps has doubled.
func (w *walker) prepare(ctx context.Context) {
	if w.countsAreZero() {
		w.listed = [][]byte{endOfIndex}
		return
	}
	if !w.locked && w.graph.View() == nil {
		w.graph.Missed(w.gaps)
		_ = w.graph.Rewind(ctx.Err, math.MaxInt64) // the walk notices a cancellation itself
	}
	if id, ok := w.plan.parts[1], false; !w.hasCursors && w.graph.Read(func(v *graph.View) {
		w.cursors, ok = v.Cursors(w.plan.direction, w.filter.selects, id.text, id.exact, w.gaps*gapWork)
	}) {
		w.hasCursors = ok
		w.next = make([][]byte, len(w.cursors))
	}
	limits := w.db.store.config.Thresholds
	// Cursors do not restrict the id at the far end of an edge.
	other := walker{db: w.db, view: w.view, graph: w.graph, locked: w.locked, filter: w.filter, plan: planIn(1-w.plan.direction, w.filter), maxKeys: w.gaps * limits.GapKeys / 4}
	if p := &other.plan.parts; w.maxKeys > 0 || w.plan.parts[1].exact || (p[1].text == "" && (w.hasCursors || !p[0].exact)) {
		return
	}
	keys := [][]byte{endOfIndex}
	if other.run(ctx, nil, func(r engine.Relationship, _ *scan) (bool, error) {
		keys = append(keys, w.plan.key(nil, &r))
		return len(keys) <= limits.MaxListed, nil
	}) == nil && len(keys) <= limits.MaxListed {
		slices.SortFunc(keys, bytes.Compare)
		w.listed = keys
	}
}

// countsAreZero uses the counts of the head, if that needs no waiting.
func (w *walker) countsAreZero() bool {
	s := w.db.store
	if !w.locked {
		if !s.mu.TryLock() {
			return false
		}
		defer s.mu.Unlock()
	}
	return w.filter.Namespace == "" && s.db() == w.db && s.state.head == w.view.revision() &&
		len(s.state.counts) <= w.gaps*gapWork && w.filter.countKinds(s.state.counts) == 0
}

// firstEdge returns the least bound of the cursors after a key, whose parts are at.
func (w *walker) firstEdge(key []byte, at *[6]string) []byte {
	first := endOfIndex
	for i, c := range w.cursors {
		if bytes.Compare(w.next[i], key) <= 0 {
			w.next[i] = w.nextEdge(c, at)
		}
		if bytes.Compare(w.next[i], first) < 0 {
			first = w.next[i]
		}
	}
	return first
}

func (w *walker) nextEdge(c *graph.Cursor, at *[6]string) []byte {
	p := [6]string{c.Type, "", c.Relation, c.SubjectType, c.SubjectRelation}
	if w.plan.direction == graph.Up {
		p = [6]string{c.SubjectType, "", c.SubjectRelation, c.Type, c.Relation}
	}
	if p[0] < at[0] {
		return endOfIndex
	} else if p[0] == at[0] { // the kind's row of this object precedes the key, contains it, or follows it
		p[1] = at[1]
		p[5] = [...]string{graph.AfterAll, at[5], ""}[1+slices.Compare(p[2:5], at[2:5])]
	}
	var ok bool
	if p[1], p[5], ok = c.After(p[1], p[5]); !ok {
		return endOfIndex
	}
	return w.plan.join(p[:]...)
}
