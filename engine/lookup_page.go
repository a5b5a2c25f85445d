package engine

import (
	"errors"
	"math"

	"github.com/pemba-authz/pemba/internal/lib/thresholds"
)

// A page has two plans. The collection finds all candidates, and its result is cached for the
// other pages. The scan checks ids in order until the page is full. Only the data tells which is
// cheaper, so they race, and the first that finishes is used: the collection runs, the scan samples
// with a small share of its reads, and takes over once the collection has cost as much as the sample
// predicts for the page. So a page costs a constant multiple of the cheaper plan, and it fails for
// a limit only if both plans exceed one.
//
// A whole listing costs a constant multiple of an unpaginated lookup, because of two more rules for
// the pages after the first:
//
//   - The scan goes first while it is efficient, that is, while it spends at most a constant for
//     each result. The pages of a dense list therefore all cost the same.
//   - The cost of all other pages becomes the collection's head start on a later one (pageHistory).

// PageHint says which results of a lookup the caller expects to read. It changes the cost of
// the lookup, never its results.
type PageHint struct {
	After string // the id or Place at which the page starts
	Size  int    // 0 if the caller reads all results
}

// pageAfter returns an engine whose hint is a page of the same size after an id.
func (e *Engine) pageAfter(id string) *Engine {
	next := *e
	next.Page.After = id
	return &next
}

// pageHistory is what the pages with inefficient scans have cost. Whenever that has grown by headStartFactor,
// the collection gets this multiple of it, so only logarithmically few pages pay for a head start.
type pageHistory struct {
	wasted   int  // reads
	lastTry  int  // the last head start
	hopeless bool // the collection exceeds a limit
}

const headStartFactor = 4

func (h pageHistory) headStart() int {
	if h.hopeless || h.wasted < h.lastTry {
		return 0
	}
	return min(h.wasted, math.MaxInt/headStartFactor) * headStartFactor
}

// idRange is the ids after from, up to and including to. The zero value has all ids.
type idRange struct{ from, to string }

var (
	// errPageFound ends a collection that the scan has overtaken.
	errPageFound = errors.New("the page was found by a scan")
	errNoMoreIDs = errors.New("the scan has checked all ids")
)

// scanner checks the ids that may be results, in order. All costs are in reads of the graph.
type scanner interface {
	// checkNext returns the next id with its level, and what that has cost. It may omit the id
	// if that is absent. It returns errNoMoreIDs at the end.
	checkNext(maxReads int) (m listed, reads int, err error)
}

// orderedScan decides how far a scanner runs beside a collection.
type orderedScan struct {
	scanner   scanner
	size      int
	tuning    *thresholds.Evaluator
	perResult int // reads of an efficient scan
	earlier   pageHistory
	headStart int

	idRange
	found   []listed
	spent   int
	full    bool // found is the page
	stopped bool // a check has failed; the collection decides whether the lookup does
}

const (
	// efficientReads is about what it costs to send a result.
	efficientReads = 32
	// minCheckReads is what a scan may always spend on one check.
	minCheckReads = 1024
)

// newScan returns the scan for the engine's page. readCost converts the scanner's own reads.
func (e *Engine) newScan(ids scanner, tuning *thresholds.Evaluator, readCost int, earlier pageHistory) *orderedScan {
	s := &orderedScan{scanner: ids, size: e.Page.Size, tuning: tuning, perResult: efficientReads * readCost, earlier: earlier}
	s.from, _ = resumeAt(e.Page.After)
	if s.from != "" {
		s.headStart = earlier.headStart()
	}
	return s
}

// keepUp lets the scan take its turn, given the reads of the collection so far. It returns
// errPageFound once the page is full.
func (s *orderedScan) keepUp(collected int) error {
	work := collected - s.headStart
	for !s.full && !s.stopped && s.hasTurn(work) {
		s.step(work)
	}
	if s.full {
		return errPageFound
	}
	return nil
}

func (s *orderedScan) hasTurn(work int) bool {
	if s.from != "" && s.headStart == 0 && s.spent < s.allowance() {
		return true
	}
	if work < s.tuning.Expensive {
		return false
	}
	promising := len(s.found) > 1 && s.spent/len(s.found) <= work/(s.size-len(s.found))
	return promising || s.spent*s.tuning.ScanShare < work
}

// allowance is what an efficient scan has spent at most. The first checks cost more, because
// nothing is memoized yet.
func (s *orderedScan) allowance() int {
	return s.tuning.Expensive/2 + len(s.found)*s.perResult
}

// finish tries to fill the page after the collection has exceeded a limit, which the page may not need.
func (s *orderedScan) finish(maxReads int) {
	s.earlier.hopeless = true
	for !s.full && !s.stopped && s.spent < maxReads {
		s.step(maxReads - s.spent)
	}
}

// step checks the next id. One wide check must not outlast the collection, so it is limited.
func (s *orderedScan) step(maxReads int) {
	m, reads, err := s.scanner.checkNext(max(maxReads, minCheckReads))
	s.spent += reads
	switch {
	case err == errNoMoreIDs:
		s.full = true
	case err != nil:
		s.stopped = true
	case m.level != absent:
		s.found = append(s.found, m)
		if len(s.found) == s.size {
			s.to = m.id
			s.full = true
		}
	}
}

// page returns the candidates of a scan that is full, given the reads of the collection.
func (s *orderedScan) page(collected int) *candidates {
	history := s.earlier
	if s.spent > s.allowance() {
		history.wasted += s.spent + max(collected-s.headStart, 0)
	}
	history.lastTry = max(history.lastTry, s.headStart)
	return &candidates{list: s.found, covers: s.idRange, history: history}
}
