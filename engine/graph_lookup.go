package engine

import (
	"cmp"
	"errors"
	"math"
	"strings"

	"github.com/pemba-authz/pemba/internal/graph"
)

// candidates collects the candidates of a lookup, or those of its page.
func (e *evaluator) candidates(q *query, earlier pageHistory) (*candidates, error) {
	checks := e.engine.evaluatorOn(e.ctx, e.source, e.view, q.subject)
	defer checks.release()
	e.verifier = checks
	ids := &graphScanner{query: q, checks: checks}
	scan := e.engine.newScan(ids, e.tuning, 1, earlier)
	ids.listed = scan.from
	if scan.size > 0 {
		e.observer = scan
	}
	if scan.from != "" {
		e.nextPause = 0 // the scan may go first
	}
	c := &candidates{view: e.view.Identity()}
	err := e.run(func() {
		e.setSubject(q.subject.ID)
		checks.subject = e.subject
		checks.wildcard = e.wildcard
		if q.kind == findsSubjects {
			ids.resource = e.view.Find(q.op.of.Type.Name, q.resource)
			e.subjectCandidates(c, q.op, ids.resource)
		} else {
			c.nodes = e.resourceCandidates(q)
		}
		if !c.nodes.dense {
			c.sorted = make([]graph.Node, 0, c.nodes.len)
			for n := range c.nodes.all {
				c.sorted = append(c.sorted, n)
			}
			e.view.Sort(c.sorted)
		}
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
	c.until = min(e.nextExpiry, checks.nextExpiry)
	return c, err
}

func (e *evaluator) resourceCandidates(q *query) nodeSet {
	if e.subject == graph.None && q.subject.Type == q.op.of.Type.Name {
		abort(errNeedsWalk) // the subject itself may be a result, and has no node
	}
	target := e.plan.setOf(q.op.of)
	if !q.op.of.Recursive {
		e.search.unqueued = target
	}
	e.ascend(target, math.MaxInt)
	found := target.found
	target.found = nodeSet{}
	return found
}

func (e *evaluator) subjectCandidates(to *candidates, op operation, resource graph.Node) {
	if resource == graph.None {
		abort(errNeedsWalk)
	}
	all := &collection{evaluator: e}
	wildcard := absent
	if e.wildcard != graph.None && e.plan.wildcardsBelow(op.of)[op.of] {
		wildcard = candidate
		if v, err := e.verifier.check(e.verifier.rootOf(op), resource); err == nil {
			wildcard = certaintyOf(v)
		}
	}
	if wildcard != absent {
		// Nearly every subject passes a check, so the results are exactly those that descent names.
		all.exhaustive = true
		e.observer = nil
	}
	c := all.newCollector(nil, []pendingSet{{node: resource, level: certain}}, func(c *collector, at pendingSet) { c.add(e.rootOf(op), at) })
	c.resume(math.MaxInt)
	if wildcard != absent {
		to.exceptions = c.nameExceptions(wildcard)
	}
	to.nodes = c.found
	to.far = all.deepest+all.reusedAt > min(e.limits.Depth, math.MaxInt16)
}

// graphScanner lists and checks ids on the graph.
type graphScanner struct {
	query    *query
	resource graph.Node // of a lookup of subjects
	checks   *evaluator

	listed  string // the last id of the batches so far
	pending []graph.Node
}

const (
	scanBatch    = 256
	scanOverhead = 4 // reads that a check costs besides its own
)

// checkNext implements scanner.
func (s *graphScanner) checkNext(maxReads int) (listed, int, error) {
	if len(s.pending) == 0 && !s.list() {
		return listed{}, 0, errNoMoreIDs
	}
	e := s.checks
	n := s.pending[0]
	s.pending = s.pending[1:]
	if n == e.wildcard {
		return listed{}, 0, nil
	}
	resource := n
	if s.query.kind == findsSubjects {
		e.reset()
		e.subject = n
		resource = s.resource
	}
	before := e.reads
	v, err := e.checkWithin(maxReads, e.rootOf(s.query.op), resource)
	reads := e.reads - before + scanOverhead
	if err != nil || v.most == no {
		return listed{}, reads, err
	}
	return listed{strings.Clone(e.view.ID(n)), certaintyOf(v)}, reads, nil
}

// list reads the next batch of ids, and reports whether there is one.
func (s *graphScanner) list() bool {
	view := s.checks.view
	for span := range view.Spans(s.query.resultType(), s.listed) {
		for n := span.First; n < span.End && len(s.pending) < scanBatch; n++ {
			s.pending = append(s.pending, n)
		}
		if len(s.pending) == scanBatch {
			break
		}
	}
	if len(s.pending) == 0 {
		return false
	}
	s.listed = view.ID(s.pending[len(s.pending)-1])
	return true
}
