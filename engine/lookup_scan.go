package engine

import (
	"errors"
	"math"
	"slices"

	"github.com/pemba-authz/pemba/internal/idprefix"
	"github.com/pemba-authz/pemba/schema"
)

// Results are sorted, so collecting them reads every set that contributes before the first
// one is known. If many ids of the type are results, a page is found sooner by checking the
// ids in order. So a paginated lookup samples that plan while it collects, and switches once the
// collection has cost as much as the sample predicts for the page.

const (
	scanAfter     = 512  // reads of the collection before the scan starts
	scanShare     = 16   // to sample, the scan gets one read in this many
	boundsShare   = 2    // and the search for its bounds, one in this many
	scanDiscount  = 2    // reads of checks that cost as much as one of the collection, which merges
	scanHeadStart = 4096 // reads that the scan may need beyond those of the collection
	stepsPerPause = 16
	scanBatch     = 64 // ids in one read
)

// errPageFound ends a collection that the scan has overtaken.
var errPageFound = errors.New("the page was found by a scan")

// The checks of a scan know which side is wide: the one that the lookup starts from.
var (
	subjectFirst  = pacing{fanOut: 1, initial: 256, perVisit: 4, probes: 16, maxFound: defaultPacing.maxFound}
	resourceFirst = pacing{fanOut: 32, initial: 16, perVisit: 1, probes: 16, maxFound: defaultPacing.maxFound}
)

var everyID = idprefix.Set{""}

// orderedScan checks the ids of one type in ascending order.
type orderedScan struct {
	walk  *walk // of the checks
	list  func(after string) ([]string, error)
	check func(id string) (Answer, error)
	own   string // the id in the question, which can be a result without being stored

	objectType string
	newBounds  func(idprefix.Index) *bounds // nil once it was called
	bounds     *bounds                      // nil unless its search is in progress
	within     idprefix.Set                 // matches all results

	// survivors is nil if it does not apply; see lookup_exclusion.go.
	survivors   func(maxReads int) (ids []string, reads int, err error)
	survivorsAt int // reads of the collection at which it is called next

	idRange            // what has been checked
	pending   []string // listed, but not yet checked
	exhausted bool     // no id follows pending
	abandoned bool
	found     []listed

	collected, spent int // reads of the two plans
	bounding         int // reads until the bounds were known
	lastFoundAt      int // reads of the scan at its last result
	retryAt          int // reads of the collection at which a check that was cut short is repeated
}

// canScan returns the Reader if a lookup of r may scan it.
func (e *Engine) canScan(r *schema.Relation) (Enumerator, bool) {
	index, ok := e.Reader.(Enumerator)
	return index, ok && e.Page.Size > 0 && !e.Strict && !e.TopDown && !r.Unstratified
}

func (w *walk) startScan(index Enumerator, objectType string, asSubject bool, own Object) *orderedScan {
	s := &orderedScan{walk: w.engine.walk(w.ctx, w.subject), objectType: objectType, within: everyID}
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
	s.walk.pacing = &resourceFirst
	s.check = func(id string) (Answer, error) { return s.walk.next(r, id) }
	s.newBounds = func(index idprefix.Index) *bounds { return upwardBounds(index, w.engine.Schema, r, w.subject) }
}

// scanSubjects lets the reads of the walk pay for a scan of the subjects of its type.
func (w *walk) scanSubjects(root node, mayHoldWildcard bool) {
	index, ok := w.engine.canScan(root.relation)
	if !ok {
		return
	}
	s := w.startScan(index, w.subject.Type, true, root.object())
	s.walk.pacing = &subjectFirst
	s.newBounds = func(index idprefix.Index) *bounds { return downwardBounds(index, root, w.subject) }
	s.check = func(id string) (Answer, error) {
		if id == Wildcard {
			return Answer{}, nil
		}
		return s.walk.nextSubject(root, id)
	}
	s.survivors = func(maxReads int) ([]string, int, error) { return w.survivors(root, maxReads) }
	if !w.engine.smallPages {
		s.survivorsAt = survivorsAfter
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

// charge counts work of the collection besides its reads.
func (s *orderedScan) charge(reads int) {
	if s != nil {
		s.collected += reads
	}
}

// advance counts a read of the collection, and gives the scan its turn.
func (s *orderedScan) advance() error {
	e := s.walk.engine
	if s.collected++; s.collected < scanAfter && !e.smallPages {
		return nil
	}
	if s.newBounds != nil {
		if index, ok := e.Reader.(idprefix.Index); ok {
			s.bounds = s.newBounds(index)
		}
		s.newBounds = nil
	}
	for steps := 1; !s.abandoned; steps++ {
		switch {
		case steps%stepsPerPause == 0:
			if err := e.pause(s.walk.ctx); err != nil {
				return err
			}
		case len(s.found) == e.Page.Size:
			return errPageFound
		case s.exhausted && len(s.pending) == 0:
			s.to = ""
			return errPageFound
		case s.survivors != nil && s.collected >= s.survivorsAt && s.spent >= 2*s.lastFoundAt:
			s.listSurvivors()
		case (e.smallPages || s.bounding < s.collected/boundsShare) && s.maySkipNext():
			s.narrow()
		case e.smallPages || s.spent < s.allowance():
			// The collection decides how a lookup fails, and meets errors of the Reader itself.
			s.abandoned = s.step() != nil
		default:
			return nil
		}
	}
	return nil
}

// maySkipNext reports whether finishing the search for bounds could exclude the next id.
func (s *orderedScan) maySkipNext() bool {
	return s.bounds != nil && len(s.pending) > 0 && !s.bounds.reached[s.objectType].Matches(s.pending[0])
}

// narrow continues the search for bounds. The Reader keeps the summaries of large ranges, so
// later lookups benefit even if this one ends first.
func (s *orderedScan) narrow() {
	if s.bounds.done() {
		s.within, s.bounds, s.retryAt = s.bounds.reached[s.objectType], nil, 0
		if len(s.found) == 0 { // the sample says nothing about the ids within the bounds
			s.bounding, s.spent = s.bounding+s.spent, 0
		}
		return
	}
	reads, err := s.bounds.step()
	if s.bounding += reads; err != nil {
		s.bounds = nil
	}
}

// allowance returns the number of reads below which the scan takes another step.
func (s *orderedScan) allowance() int {
	if s.collected < s.retryAt {
		return 0
	}
	if budget := scanDiscount*s.collected + scanHeadStart; len(s.found) > 0 && s.spent*s.walk.engine.Page.Size/len(s.found) <= budget {
		return math.MaxInt
	}
	return scanAfter/4 + s.collected/scanShare
}

func (s *orderedScan) step() error {
	s.walk.limits.Reads = max(s.collected, scanAfter) // one wide check must not outlast the collection
	if len(s.pending) == 0 {
		return s.listMore()
	}
	id := s.pending[0]
	if !s.within.Matches(id) {
		s.to, s.pending = id, s.pending[1:]
		return nil
	}
	a, err := s.check(id)
	s.spent += 1 + s.walk.reads
	if s.walk.reads > s.walk.limits.Reads && !s.walk.engine.smallPages {
		s.retryAt = 4 * s.collected
		return nil
	}
	switch a.State {
	case Yes:
		s.found, s.lastFoundAt = append(s.found, listed{id: id}), s.spent
	case Conditional:
		s.found, s.lastFoundAt = append(s.found, listed{id, &verdict{a.Missing}}), s.spent
	case No:
	}
	s.to, s.pending = id, s.pending[1:]
	return err
}

func (s *orderedScan) listMore() (err error) {
	after, more := s.within.Skip(s.to)
	if s.exhausted = !more; s.exhausted {
		return nil
	}
	s.spent += scanBatch / idsPerRead
	s.pending, err = s.list(after)
	s.exhausted = len(s.pending) < scanBatch
	if at, stored := slices.BinarySearch(s.pending, s.own); !stored && s.own > s.to && (at < len(s.pending) || s.exhausted) {
		s.pending = slices.Insert(s.pending, at, s.own)
	}
	return err
}

// page returns what the scan has found, and the range for which that is complete.
func (s *orderedScan) page(collectionReads int) (*idSet, idRange) {
	s.walk.engine.Cost.collected(len(s.found), collectionReads)
	return &idSet{rest: outside, list: s.found}, s.idRange
}

// release ends the scan, and adds its reads to the cost of the lookup.
func (s *orderedScan) release() {
	if cost := s.walk.engine.Cost; cost != nil {
		cost.Finding += s.spent + s.bounding
	}
	s.walk.release()
}
