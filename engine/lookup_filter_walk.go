package engine

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/graph"
)

// walkFiltered is walkCandidates for a filtered lookup.
func (e *Engine) walkFiltered(ctx context.Context, q *sides, earlier pageHistory, awaited graph.Source) (*candidates, error) {
	scan := &orderedScan{stopped: true}
	ids := e.newWalkScanner(ctx, &q[filterSide])
	checks := e.newWalkScanner(ctx, &q[permissionSide])
	if ids != nil && checks != nil {
		defer ids.release()
		defer checks.release()
		scan = e.newScan(&filteredScanner{ids, checks.checkScanned}, e.thresholds(), databaseReadCost, earlier)
	}
	collecting, meter := e.metered()
	meter.before = func() error {
		if awaited != nil && awaited.View() != nil {
			return errGraphReady
		}
		return scan.keepUp(meter.cost)
	}
	c, err := collecting.intersectWalks(ctx, q)
	if _, limited := errors.AsType[*LimitError](err); limited {
		scan.finish(e.Limits.withDefaults().Reads)
		err = cmp.Or(ctx.Err(), err)
	}
	if scan.full {
		c = scan.page(meter.cost)
	} else if err != nil {
		return nil, err
	}
	c.reads = meter.cost + scan.spent
	e.Cost.collected(c.len(), c.reads/databaseReadCost)
	return c, nil
}

func (s *walkScanner) checkScanned(id string, maxReads int) (certainty, int, error) {
	before := s.meter.cost
	m, err := s.check(id, maxReads)
	return m.level, s.meter.cost - before + scanOverhead, err
}

func (e *Engine) intersectWalks(ctx context.Context, q *sides) (*candidates, error) {
	var both [2]*walkSide
	for i := range q {
		both[i] = &walkSide{ctx: ctx, engine: e, query: &q[i], limits: e.Limits.withDefaults(), checks: e.walk(ctx, q[i].subject)}
		defer both[i].checks.release()
	}
	both[filterSide].limits.CandidateBytes /= filterMemoryShare
	winner, err := raceSides(e.thresholds().FirstTurn, [2]sideSearch{both[0], both[1]})
	if err != nil {
		return nil, err
	}
	c := &candidates{}
	for _, m := range both[winner].found.list {
		level, err := both[1-winner].levelOf(m.id)
		if err != nil {
			return nil, err
		}
		if level != absent {
			c.list = append(c.list, listed{m.id, min(m.level, level)})
		}
	}
	return c, nil
}

// walkSide is one side of a filtered lookup without the graph.
type walkSide struct {
	ctx    context.Context
	engine *Engine
	query  *query
	limits Limits // of the search
	checks *walk
	found  *candidates // nil until a search has finished
}

// search implements sideSearch. A walk cannot be resumed, so each turn starts again; because the
// budget doubles, all earlier turns together cost no more than the last.
func (s *walkSide) search(reads int) (int, error) {
	if s.found != nil {
		return s.found.len(), nil
	}
	trying, meter := s.engine.metered()
	trying.Cost = nil
	trying.Page = PageHint{}
	trying.Limits = s.limits
	trying.Limits.Candidates = max(s.limits.Candidates, MostSets) // it limits only the results of both sides together
	meter.before = func() error {
		if meter.cost/databaseReadCost >= reads {
			return errTurnEnded
		}
		return nil
	}
	found, err := trying.walkCandidates(s.ctx, s.query, pageHistory{}, nil)
	if err != nil {
		return 0, err
	}
	s.found = found
	return found.len(), nil
}

// levelOf is like that of graphSide.
func (s *walkSide) levelOf(id string) (certainty, error) {
	if s.found != nil {
		i, ok := slices.BinarySearchFunc(s.found.list, id, func(m listed, id string) int { return strings.Compare(m.id, id) })
		if !ok {
			return absent, nil
		}
		return s.found.list[i].level, nil
	}
	if err := s.engine.pause(s.ctx); err != nil { // many short walks never pause
		return absent, err
	}
	a, err := s.checks.next(s.query.op, id)
	switch {
	case err != nil && new(passed).over(id, err):
		return candidate, nil
	case err != nil || a.State == No:
		return absent, err
	case a.State == Yes:
		return certain, nil
	}
	return candidate, nil
}
