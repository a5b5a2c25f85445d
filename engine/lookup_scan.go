package engine

import (
	"errors"
	"math"
	"slices"

	"github.com/pemba-authz/pemba/schema"
)

// Results are sorted, so collecting them reads every set that contributes before the first
// one is known. If many ids of the type are results, a page is found sooner by checking the
// ids in order. So a paginated lookup samples that plan while it collects, and switches once the
// collection has cost as much as the sample predicts for the page.

const (
	scanAfter     = 512  // reads of the collection before the scan starts
	scanShare     = 16   // to sample, the scan gets one read in this many
	scanHeadStart = 4096 // reads that it may need beyond those of the collection
	scanBatch     = 64   // ids in one read
)

// errPageFound ends a collection that the scan has overtaken.
var errPageFound = errors.New("the page was found by a scan")

// subjectFirst is the pacing of checks whose resource is known to be the wide side.
var subjectFirst = pacing{initial: 256, perVisit: 4, probes: 16, maxFound: defaultPacing.maxFound}

// orderedScan checks the ids of one type in ascending order.
type orderedScan struct {
	walk  *walk // of the checks
	list  func(after string) ([]string, error)
	check func(id string) (Answer, error)
	own   string // the id in the question, which can be a result without being stored

	idRange            // what has been checked
	pending   []string // listed, but not yet checked
	exhausted bool     // no id follows pending
	abandoned bool
	found     []listed

	collected, spent int // reads of the two plans
	retryAt          int // reads of the collection at which a check that was cut short is repeated
}

// canScan returns the Reader if a lookup of r may scan it.
func (e *Engine) canScan(r *schema.Relation) (Enumerator, bool) {
	index, ok := e.Reader.(Enumerator)
	return index, ok && e.Page.Size > 0 && !e.Strict && !e.TopDown && !r.Unstratified
}

func (w *walk) startScan(index Enumerator, objectType string, asSubject bool, own Object) *orderedScan {
	s := &orderedScan{walk: w.engine.walk(w.ctx, w.subject)}
	s.list = func(after string) ([]string, error) { return index.IDs(objectType, asSubject, after, scanBatch) }
	s.from, _ = resumeAt(w.engine.Page.After)
	if s.to = s.from; own.Type == objectType && own.ID != Wildcard {
		s.own = own.ID
	}
	w.scan = s
	return s
}

// scanResources lets the reads of the walk pay for a scan of the resources that have r.
func (w *walk) scanResources(r *schema.Relation) {
	index, ok := w.engine.canScan(r)
	if !ok {
		return
	}
	s := w.startScan(index, r.Type.Name, false, w.subject.Object)
	s.check = func(id string) (Answer, error) { return s.walk.next(r, id) }
}

// scanSubjects lets the reads of the walk pay for a scan of the subjects of its type.
func (w *walk) scanSubjects(root node, mayHoldWildcard bool) {
	index, ok := w.engine.canScan(root.relation)
	if !ok {
		return
	}
	s := w.startScan(index, w.subject.Type, true, root.object())
	s.walk.pacing = &subjectFirst
	s.check = func(id string) (Answer, error) {
		if id == Wildcard {
			return Answer{}, nil
		}
		return s.walk.nextSubject(root, id)
	}
	if !mayHoldWildcard {
		return
	}
	list := s.list
	s.list = func(after string) ([]string, error) {
		if a, err := s.walk.nextSubject(root, Wildcard); err != nil || a.State != No {
			return nil, errUnclear // every id would pass, whether the set names it or not
		}
		s.list = list
		return list(after)
	}
}

// charge counts the entries of a page that the collection has read.
func (s *orderedScan) charge(entries int) {
	if s != nil {
		s.collected += entries / idsPerRead
	}
}

// advance counts a read of the collection, and gives the scan its turn.
func (s *orderedScan) advance() error {
	e := s.walk.engine
	for s.collected++; !s.abandoned && (e.smallPages || s.spent < s.allowance()); {
		if len(s.found) == e.Page.Size {
			return errPageFound
		}
		if s.exhausted && len(s.pending) == 0 {
			s.to = ""
			return errPageFound
		}
		// The collection decides how a lookup fails, and meets errors of the Reader itself.
		s.abandoned = s.step() != nil
	}
	return nil
}

// allowance returns the number of reads below which the scan takes another step.
func (s *orderedScan) allowance() int {
	if s.collected < max(scanAfter, s.retryAt) {
		return 0
	}
	if budget := s.collected + scanHeadStart; len(s.found) > 0 && s.spent*s.walk.engine.Page.Size/len(s.found) <= budget {
		return math.MaxInt
	}
	return scanAfter/4 + s.collected/scanShare
}

func (s *orderedScan) step() (err error) {
	s.walk.limits.Reads = max(s.collected, scanAfter) // one wide check must not outlast the collection
	if len(s.pending) == 0 {
		s.spent += scanBatch / idsPerRead
		s.pending, err = s.list(s.to)
		s.exhausted = len(s.pending) < scanBatch
		if at, stored := slices.BinarySearch(s.pending, s.own); !stored && s.own > s.to && (at < len(s.pending) || s.exhausted) {
			s.pending = slices.Insert(s.pending, at, s.own)
		}
		return err
	}
	id := s.pending[0]
	a, err := s.check(id)
	s.spent += 1 + s.walk.reads
	if s.walk.reads > s.walk.limits.Reads && !s.walk.engine.smallPages {
		s.retryAt = 4 * s.collected
		return nil
	}
	switch a.State {
	case Yes:
		s.found = append(s.found, listed{id: id})
	case Conditional:
		s.found = append(s.found, listed{id, &verdict{a.Missing}})
	case No:
	}
	s.to, s.pending = id, s.pending[1:]
	return err
}

// page returns what the scan has found, and the range for which that is complete.
func (s *orderedScan) page() (*idSet, idRange) {
	s.walk.engine.Cost.collected(len(s.found), s.collected)
	return &idSet{rest: outside, list: s.found}, s.idRange
}

// release ends the scan, and adds its reads to the cost of the lookup.
func (s *orderedScan) release() {
	if cost := s.walk.engine.Cost; cost != nil {
		cost.Finding += s.spent
	}
	s.walk.release()
}
