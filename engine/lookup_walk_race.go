package engine

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"

	"github.com/pemba-authz/pemba/schema"
)

// Without the graph, the operands of intersections race too (graph_race.go). A walk cannot be
// resumed, so the one that enters by the schema's operands runs without interruption. Whenever its
// cost has doubled, a new walk for each choice of operands gets a share of that cost, and the first
// that finishes is used. With n choices, a lookup costs at most about 12n times the cheapest, and at
// most half as much again as without the race.

// operandChoice has the operand by which a walk enters each intersection.
type operandChoice map[*schema.Intersection]schema.Expr

// maxChoices bounds the combinations. Above it, all intersections take their nth operand together.
const maxChoices = 32

var (
	errOperandWon = errors.New("another operand has found the candidates")
	errTurnEnded  = errors.New("the operand has used up its share")
)

// walkRace tries other operands beside a walk.
type walkRace struct {
	ctx     context.Context
	engine  *Engine
	query   *query
	share   int
	next    int             // the walk's cost at which the next round begins
	choices []operandChoice // nil before the first round

	spent  int
	winner *candidates
}

func (e *Engine) newWalkRace(ctx context.Context, q *query) *walkRace {
	r := &walkRace{ctx: ctx, engine: e, query: q, next: math.MaxInt}
	if source := e.graphSource(); source != nil && !e.rejectsCycles(q.op.of) {
		r.next = e.tuningFor(source).Expensive
		r.share = e.tuningFor(source).RaceShare
	}
	return r
}

// keepUp returns errOperandWon once there is a winner.
func (r *walkRace) keepUp(cost int) error {
	if r.winner != nil {
		return errOperandWon
	}
	if cost < r.next {
		return nil
	}
	r.next = 2*cost + 1
	if r.choices == nil {
		r.choices = operandChoices(r.query)
	}
	if len(r.choices) == 0 {
		r.next = math.MaxInt
	}
	for _, choice := range r.choices {
		budget := math.MaxInt
		if r.share > 0 {
			budget = cost / (r.share * len(r.choices))
		}
		r.winner = r.try(choice, budget)
		if r.winner != nil {
			return errOperandWon
		}
	}
	return nil
}

// finish continues the race after the walk has ended, because its candidates must still be checked.
func (r *walkRace) finish(cost int, c *candidates) {
	total := cost + checkingCost(c)
	for r.winner == nil && r.next <= total {
		_ = r.keepUp(r.next) // the caller looks at winner
	}
}

// checkingCost estimates the checks of candidates, at three questions each.
func checkingCost(c *candidates) (cost int) {
	for _, m := range c.list {
		if m.level == candidate {
			cost += 3 * databaseReadCost
		}
	}
	return cost
}

// try returns nil after any error, because the lookup does not need this walk.
func (r *walkRace) try(choice operandChoice, budget int) *candidates {
	trying, meter := r.engine.metered()
	trying.Cost = nil
	meter.before = func() error {
		if meter.cost >= budget {
			return errTurnEnded
		}
		return nil
	}
	w := trying.collectingWalk(r.ctx, r.query)
	defer w.release()
	w.limits.CandidateBytes /= 4
	c, err := w.collect(r.query, choice)
	r.spent += meter.cost
	if err != nil || meter.cost+checkingCost(c) > budget {
		return nil
	}
	return c
}

// operandChoices returns none if the lookup has no intersection, or if its results depend on the
// operand: beside a wildcard, they are all subjects that the walk names.
func operandChoices(q *query) []operandChoice {
	if q.kind == findsSubjects && wildcards(q.op.of, q.subject.Type, q.subject.Relation)[q.op.of] {
		return nil
	}
	all := intersectionsBelow(q.op.of)
	if len(all) == 0 {
		return nil
	}
	choices := []operandChoice{{}}
	for _, x := range all {
		if len(choices)*len(x.Of) > maxChoices {
			return uniformChoices(all)
		}
		var extended []operandChoice
		for _, choice := range choices {
			for _, operand := range x.Of {
				next := maps.Clone(choice)
				next[x] = operand
				extended = append(extended, next)
			}
		}
		choices = extended
	}
	return choices
}

func uniformChoices(all []*schema.Intersection) (choices []operandChoice) {
	widest := slices.MaxFunc(all, func(a, b *schema.Intersection) int { return len(a.Of) - len(b.Of) })
	for n := range min(len(widest.Of), maxChoices) {
		choice := operandChoice{}
		for _, x := range all {
			choice[x] = slices.SortedStableFunc(slices.Values(x.Of), compareAsRestrictions)[n%len(x.Of)]
		}
		choices = append(choices, choice)
	}
	return choices
}

// intersectionsBelow returns those by which a search for a set may be entered.
func intersectionsBelow(target *schema.Relation) (all []*schema.Intersection) {
	sets := setList{}
	sets.add(target)
	var visit func(x schema.Expr)
	visit = func(x schema.Expr) {
		switch x := x.(type) {
		case *schema.Ref:
			sets.add(x.Relation)
		case *schema.ArrowExpr:
			sets.add(x.Targets...)
		case *schema.Exclusion:
			visit(x.Base)
		case *schema.Union:
			for _, operand := range x.Of {
				visit(operand)
			}
		case *schema.Intersection:
			all = append(all, x)
			for _, operand := range x.Of {
				visit(operand)
			}
		}
	}
	for i := 0; i < len(sets.list); i++ {
		visit(sets.list[i].Plan)
		for _, a := range sets.list[i].Allowed {
			sets.add(a.Relation)
		}
	}
	return all
}

// setList is a work list of relations and permissions.
type setList struct {
	list   []*schema.Relation
	listed map[*schema.Relation]bool
}

// add ignores nil, and those that it has.
func (s *setList) add(sets ...*schema.Relation) {
	if s.listed == nil {
		s.listed = map[*schema.Relation]bool{}
	}
	for _, r := range sets {
		if r != nil && !s.listed[r] {
			s.listed[r] = true
			s.list = append(s.list, r)
		}
	}
}

// routes replace schema.Relation.Up and schema.Schema.Entries for a choice of operands.
type routes struct {
	up      map[*schema.Relation][]schema.Edge
	entries []schema.Entry

	choice      operandChoice
	subjectType string
	sets        setList
}

func newRoutes(s *schema.Schema, q *query, choice operandChoice) *routes {
	r := &routes{up: map[*schema.Relation][]schema.Edge{}, choice: choice, subjectType: q.subject.Type}
	r.sets.add(q.op.of)
	for i := 0; i < len(r.sets.list); i++ {
		to := r.sets.list[i]
		r.addExpr(to.Plan, to, false)
		for _, a := range to.Allowed {
			r.addEdge(a.Relation, schema.Edge{Kind: schema.Userset, Via: to, To: to})
		}
	}
	for _, entry := range s.Entries(q.subject.Type) {
		if r.sets.listed[entry.Relation] && !entry.Relation.IsPermission() {
			r.entries = append(r.entries, entry)
		}
	}
	return r
}

func (r *routes) addEdge(from *schema.Relation, edge schema.Edge) {
	if from != nil && !slices.Contains(r.up[from], edge) {
		r.sets.add(from)
		r.up[from] = append(r.up[from], edge)
	}
}

// addExpr adds the routes through an expression. check is that of schema.Edge.
func (r *routes) addExpr(x schema.Expr, to *schema.Relation, check bool) {
	switch x := x.(type) {
	case *schema.Ref:
		r.addEdge(x.Relation, schema.Edge{Kind: schema.Computed, To: to, Check: check})
	case *schema.ArrowExpr:
		for _, target := range x.Targets {
			r.addEdge(target, schema.Edge{Kind: schema.Arrow, Via: x.Left, To: to, Check: check || x.All})
		}
	case *schema.Self:
		if to.Type.Name == r.subjectType {
			r.entries = append(r.entries, schema.Entry{Relation: to, Self: true, Check: check})
		}
	case *schema.Union:
		for _, operand := range x.Of {
			r.addExpr(operand, to, check)
		}
	case *schema.Intersection:
		r.addExpr(r.choice[x], to, true)
	case *schema.Exclusion:
		r.addExpr(x.Base, to, true)
	}
}
