package engine

import (
	"context"
	"math/rand/v2"

	"github.com/pemba-authz/pemba/internal/lib/thresholds"
)

// OwnThresholds gives the engine a copy of its thresholds, which the caller may change.
func (e *Engine) OwnThresholds() *thresholds.Evaluator {
	e.tuning = new(*e.thresholds())
	return e.tuning
}

// PruneEarly makes checks search from the subject at the first list. With little credit,
// the search ends in the middle of a walk.
func (e *Engine) PruneEarly(variant uint64) {
	walk := []thresholds.Walk{{Credit: 1 << 20, Probes: 16}, {PerVisit: 12}, {Credit: 24, PerVisit: 4, Probes: 1}, {Credit: 1 << 20}}[variant%4]
	walk.MaxFound = thresholds.Default().Evaluator.Walk.MaxFound
	if variant%7 == 6 {
		walk.MaxFound = 3
	}
	e.OwnThresholds().Walk = walk
}

// Tune draws the thresholds of the evaluators, so that small worlds reach all of their paths.
func (e *Engine) Tune(random *rand.Rand) {
	e.tuning = new(thresholds.DrawEvaluator(random))
}

// Far reports whether some candidates were found beyond the depth limit.
func (c *SubjectCandidates) Far() bool { return c.candidates.far }

// PlanProbe returns a function that answers checks on one evaluator, and identifies the plan of each.
func PlanProbe(ctx context.Context, e *Engine) func(Object, string, Subject) (any, State) {
	g := evaluators.New().(*evaluator)
	return func(resource Object, relation string, subject Subject) (any, State) {
		source := e.graphSource()
		g.begin(ctx, e, source, source.View(), subject)
		c := e.Checker(ctx, subject)
		c.evaluator = g
		c.chained = true // so that it ignores the result cache
		answer, err := c.Check(resource, relation)
		if err != nil {
			panic(err)
		}
		g.reset()
		return g.plan, answer.State
	}
}
