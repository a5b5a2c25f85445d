package engine

import (
	"cmp"
	"errors"
	"math"

	"github.com/pemba-authz/pemba/internal/graph"
)

// filteredCandidates is candidates for a filtered lookup. Each side has its own evaluators and
// limits; e adds up their reads for the scan, and holds the result.
func (e *evaluator) filteredCandidates(q *sides, earlier pageHistory) (*candidates, error) {
	filter := e.newSide(&q[filterSide])
	defer filter.release()
	filter.ascent.limits.CandidateBytes /= filterMemoryShare
	permission := e.newSide(&q[permissionSide])
	defer permission.release()

	ids := &graphScanner{query: filter.query, checks: filter.checks}
	scan := e.engine.newScan(&filteredScanner{ids, permission.checkScanned}, e.tuning, 1, earlier)
	ids.listed = scan.from
	if scan.size > 0 {
		e.observer = scan
	}
	if scan.from != "" {
		e.nextPause = 0 // the scan may go first
	}
	c := &candidates{view: e.view.Identity()}
	err := e.run(func() {
		e.maxReads = math.MaxInt
		filter.start()
		permission.start()
		e.intersectSides(c, filter, permission)
	})
	_, limited := errors.AsType[*LimitError](err)
	if limited && e.observer != nil {
		err = cmp.Or(e.run(func() { scan.finish(e.limits.Reads) }), e.ctx.Err(), err)
	}
	if scan.full && err != errNeedsWalk {
		c = scan.page(e.reads)
		err = nil
	}
	c.reads = e.reads + scan.spent
	c.until = min(filter.nextExpiry(), permission.nextExpiry())
	return c, err
}

func (e *evaluator) intersectSides(to *candidates, filter, permission *graphSide) {
	side, err := raceSides(e.tuning.FirstTurn, [2]sideSearch{filter, permission})
	if err != nil {
		abort(err)
	}
	winner, loser := filter, permission
	if side == permissionSide {
		winner, loser = loser, winner
	}
	to.nodes = e.newSet(winner.query.resultType())
	for n := range winner.target.found.all {
		level := loser.levelOf(n)
		if level != absent {
			level = min(level, winner.levelOf(n))
		}
		if level != absent {
			e.reserve(&to.nodes, 1)
			to.nodes.raise(n, level)
		}
	}
	if !to.nodes.dense {
		for n := range to.nodes.all {
			to.sorted = append(to.sorted, n)
		}
		e.view.Sort(to.sorted)
	}
}

// graphSide is one side of a filtered lookup on the graph. Its methods run within total.run.
type graphSide struct {
	query                 *query
	total, ascent, checks *evaluator
	target                *setPlan
	done                  bool // target has all candidates
}

func (e *evaluator) newSide(q *query) *graphSide {
	s := &graphSide{query: q, total: e}
	s.ascent = e.engine.evaluatorOn(e.ctx, e.source, e.view, q.subject)
	s.checks = e.engine.evaluatorOn(e.ctx, e.source, e.view, q.subject)
	s.ascent.verifier = s.checks
	return s
}

func (s *graphSide) release() {
	s.checks.release()
	s.ascent.release()
}

func (s *graphSide) nextExpiry() int64 { return min(s.ascent.nextExpiry, s.checks.nextExpiry) }

func (s *graphSide) start() {
	e := s.ascent
	err := e.run(func() {
		e.setSubject(s.query.subject.ID)
		s.target = e.plan.setOf(s.query.op.of)
	})
	if err != nil {
		abort(err)
	}
	if e.subject == graph.None && s.query.subject.Type == s.query.resultType() {
		abort(errNeedsWalk) // the subject itself may be a result, and has no node
	}
	s.checks.subject = e.subject
	s.checks.wildcard = e.wildcard
	if !s.query.op.of.Recursive {
		e.search.unqueued = s.target
	}
}

// search implements sideSearch. It continues where the last turn has stopped.
func (s *graphSide) search(reads int) (int, error) {
	if !s.done {
		before := s.ascent.reads
		err := s.ascent.run(func() { s.done = s.ascent.ascend(s.target, reads) })
		s.total.count(s.ascent.reads - before)
		if err != nil || !s.done {
			return 0, cmp.Or(err, errTurnEnded)
		}
	}
	return s.target.found.len, nil
}

// levelOf checks a resource, unless the search has the answer. One without an answer stays a
// candidate, so that its error is reported in the order of the results.
func (s *graphSide) levelOf(n graph.Node) certainty {
	if s.done && s.target.found.get(n) != candidate {
		return s.target.found.get(n)
	}
	level, reads, err := s.check(n, math.MaxInt)
	s.total.count(reads)
	if err == errNeedsWalk {
		return candidate
	}
	if err != nil {
		abort(err)
	}
	return level
}

func (s *graphSide) checkScanned(id string, maxReads int) (certainty, int, error) {
	return s.check(s.checks.view.Find(s.query.resultType(), id), maxReads)
}

func (s *graphSide) check(n graph.Node, maxReads int) (certainty, int, error) {
	e := s.checks
	before := e.reads
	v, err := e.checkWithin(maxReads, e.rootOf(s.query.op), n)
	return certaintyOf(v), e.reads - before + scanOverhead, err
}
