package engine

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/pemba-authz/pemba/internal/graph"
)

// databaseReadCost is the cost of a question to the Reader, in reads of the graph. Each entry of
// its answer costs one more.
const databaseReadCost = 16

// errGraphReady ends a walk's collection when its Reader has obtained a graph.
var errGraphReady = errors.New("the graph index has become available")

// walkCandidates collects the candidates of a lookup, or those of its page, without the graph. If
// awaited is not nil, it ends once that has a view.
func (e *Engine) walkCandidates(ctx context.Context, q *query, earlier pageHistory, awaited graph.Source) (*candidates, error) {
	var scan *orderedScan
	if ids := e.newWalkScanner(ctx, q); ids != nil {
		defer ids.release()
		scan = e.newScan(ids, e.thresholds(), databaseReadCost, earlier)
	}
	race := e.newWalkRace(ctx, q)
	collecting, meter := e.metered()
	meter.before = func() error {
		if awaited != nil && awaited.View() != nil {
			return errGraphReady
		}
		if err := race.keepUp(meter.cost); err != nil || scan == nil {
			return err
		}
		return scan.keepUp(meter.cost)
	}
	w := collecting.collectingWalk(ctx, q)
	defer w.release()
	c, err := w.collect(q, nil)
	if err == nil {
		race.finish(meter.cost, c)
	}
	if race.winner != nil {
		race.winner.reads = meter.cost + race.spent
		e.Cost.collected(race.winner.len(), race.winner.reads/databaseReadCost)
		return race.winner, nil
	}
	if scan == nil {
		return c, err
	}
	if _, limited := errors.AsType[*LimitError](err); limited {
		scan.finish(w.limits.Reads)
		err = cmp.Or(ctx.Err(), err)
	}
	if scan.full {
		c = scan.page(meter.cost)
		e.Cost.collected(c.len(), (meter.cost+scan.spent)/databaseReadCost)
	} else if err != nil {
		return nil, err
	}
	c.reads = meter.cost + scan.spent
	return c, nil
}

func (e *Engine) collectingWalk(ctx context.Context, q *query) *walk {
	w := e.walk(ctx, q.subject)
	if e.Page.Size > 0 {
		w.limits.Candidates = max(w.limits.Candidates, MostSets) // as on the graph, it limits only the results
	}
	return w
}

func (w *walk) collect(q *query, choice operandChoice) (*candidates, error) {
	if q.kind == findsSubjects {
		return w.descend(q, choice)
	}
	return w.climb(q, choice)
}

// meteredReader adds up the cost of reads.
type meteredReader struct {
	Reader
	cost   int
	before func() error // called before each read
}

// metered returns a copy of the engine that reads through a meter.
func (e *Engine) metered() (*Engine, *meteredReader) {
	meter := &meteredReader{Reader: e.Reader, before: func() error { return nil }}
	copied := *e
	copied.Reader = meter
	return &copied, meter
}

// GraphSource implements graph.Provider.
func (m *meteredReader) GraphSource(any) graph.Source { return graph.SourceOf(m.Reader) }

// Find implements Reader.
func (m *meteredReader) Find(resource Object, relation string, subject Subject) (*Trait, bool, error) {
	if err := m.before(); err != nil {
		return nil, false, err
	}
	m.cost += databaseReadCost
	return m.Reader.Find(resource, relation, subject)
}

// Subjects implements Reader.
func (m *meteredReader) Subjects(resource Object, relation, subjectType, subjectRelation, after string) ([]Entry, bool, error) {
	if err := m.before(); err != nil {
		return nil, false, err
	}
	page, more, err := m.Reader.Subjects(resource, relation, subjectType, subjectRelation, after)
	m.cost += databaseReadCost + len(page)
	return page, more, err
}

// Resources implements Reader.
func (m *meteredReader) Resources(subject Subject, resourceType, relation, after string) ([]Entry, bool, error) {
	if err := m.before(); err != nil {
		return nil, false, err
	}
	page, more, err := m.Reader.Resources(subject, resourceType, relation, after)
	m.cost += databaseReadCost + len(page)
	return page, more, err
}

// walkScanner lists ids from the Reader, and checks them with the walk.
type walkScanner struct {
	ctx    context.Context
	query  *query
	engine *Engine
	meter  *meteredReader
	walk   *walk // nil before the first check

	stored   Enumerator
	unlisted []string // sorted ids that may be results, although stored may lack them
	listed   string   // the last id of the batches so far
	pending  []string
	ended    bool // pending has the last ids

	wildcard bool // it has still to be ruled out
}

// newWalkScanner returns nil unless the lookup is for a page that a scan may find.
func (e *Engine) newWalkScanner(ctx context.Context, q *query) *walkScanner {
	if e.Page.Size <= 0 || e.graphSource() == nil || e.rejectsCycles(q.op.of) {
		return nil
	}
	s := &walkScanner{ctx: ctx, query: q}
	s.listed, _ = resumeAt(e.Page.After)
	if !s.listFrom(e.Reader) {
		return nil
	}
	if q.op.of.Type.Name == q.subject.Type { // an object can hold itself without any relationship
		s.unlisted = append(s.unlisted, cmp.Or(q.resource, q.subject.ID))
	}
	s.unlisted = slices.DeleteFunc(s.unlisted, func(id string) bool { return id <= s.listed })
	slices.Sort(s.unlisted)
	s.wildcard = q.kind == findsSubjects && wildcards(q.op.of, q.subject.Type, q.subject.Relation)[q.op.of]
	s.engine, s.meter = e.metered()
	return s
}

// listFrom finds the ids of a Reader, and reports whether they can be listed.
func (s *walkScanner) listFrom(r Reader) bool {
	switch layer := r.(type) {
	case *deleting:
		return s.listFrom(layer.stored)
	case *overlay:
		for _, added := range layer.top().All() {
			object := added.Resource
			if s.query.kind == findsSubjects {
				object = added.Subject.Object
			}
			if object.Type == s.query.resultType() {
				s.unlisted = append(s.unlisted, object.ID)
			}
		}
		return s.listFrom(layer.stored)
	case Enumerator:
		s.stored = layer
		return graph.SourceOf(r) != nil // otherwise it may embed the Enumerator, and override the reads
	}
	return false
}

func (s *walkScanner) release() {
	if s.walk != nil {
		s.walk.release()
		s.walk = nil
	}
}

// errWildcardHolds stops a scan: nearly every subject passes a check, so the results are exactly
// those that the collection names.
var errWildcardHolds = errors.New("the wildcard is a result")

// checkNext implements scanner.
func (s *walkScanner) checkNext(maxReads int) (listed, int, error) {
	before := s.meter.cost
	m, err := s.next(maxReads)
	return m, s.meter.cost - before + scanOverhead, err
}

func (s *walkScanner) next(maxReads int) (listed, error) {
	if s.wildcard {
		s.wildcard = false
		m, err := s.check(Wildcard, maxReads)
		if m.level != absent {
			err = errWildcardHolds
		}
		return listed{}, err
	}
	for len(s.pending) == 0 {
		if s.ended {
			return listed{}, errNoMoreIDs
		}
		if err := s.list(); err != nil {
			return listed{}, err
		}
	}
	id := s.pending[0]
	s.pending = s.pending[1:]
	if id == Wildcard {
		return listed{}, nil
	}
	return s.check(id, maxReads)
}

// list reads the next batch of ids.
func (s *walkScanner) list() error {
	const batch = 32
	ids, err := s.stored.IDs(s.query.resultType(), s.query.kind == findsSubjects, s.listed, batch)
	if err != nil {
		return err
	}
	s.meter.cost += databaseReadCost + len(ids)
	s.ended = len(ids) < batch
	if !s.ended {
		s.listed = ids[batch-1]
	}
	for len(s.unlisted) > 0 && (s.ended || s.unlisted[0] <= s.listed) {
		ids = append(ids, s.unlisted[0])
		s.unlisted = s.unlisted[1:]
	}
	slices.Sort(ids)
	s.pending = slices.Compact(ids)
	return nil
}

func (s *walkScanner) check(id string, maxReads int) (listed, error) {
	if err := s.engine.pause(s.ctx); err != nil {
		return listed{}, err
	}
	subject := s.query.subject
	resource := id
	if s.query.kind == findsSubjects {
		s.release()
		subject.ID = id
		resource = s.query.resource
	}
	if s.walk == nil {
		s.walk = s.engine.walk(s.ctx, subject)
		s.walk.independent = true
	}
	s.walk.limits.Reads = min(s.engine.Limits.withDefaults().Reads, max(maxReads/databaseReadCost, minCheckReads))
	a, err := s.walk.next(s.query.op, resource)
	switch {
	case err != nil || a.State == No:
		return listed{}, err
	case a.State == Yes:
		return listed{id, certain}, nil
	}
	return listed{id, candidate}, nil
}
