package accessdiff

import (
	"context"
	"errors"
	"iter"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/graph"
)

// Only the data tells how the subjects of one resource are found most cheaply. Lookups read the
// smaller side of a tenant guard, but start anew for each permission and side, and may check each
// subject. Sets read both sides of a guard, but share what they have read. So the two race: the
// lookups are a coroutine that has a head start, and then continues for a share of what the sets
// have cost. The total is at most about 1.5 times that of the sets, or 3 times that of the lookups.
//
// Invariants:
//   - Only one of the two runs at a time. The lookups change nothing of the run, except that they
//     number subjects and make sets.
//   - The sets are abandoned only when all lookups have ended, because later targets reuse them.
//   - A target fails only if neither way has an answer.

// Costs are in entries of a list.
const (
	readCost  = 16  // a question to the Reader, or another step of the sets
	pauseCost = 128 // the work on the graph between two pauses of the engine

	lookupShare     = 2 // the lookups get one unit for this many of the sets
	resultsPerPause = 256
)

var (
	errLookupsWon = errors.New("the lookups have found the subjects")
	errNotNeeded  = errors.New("the lookup is no longer needed")
)

// race looks up the subjects of one resource for each target in order, beside the sets.
type race struct {
	run       *run
	resource  engine.Object
	targets   []target
	headStart int

	current    int  // the target that is being compared
	evaluating bool // its sets are under way
	setsFailed bool // so its lookups have no budget

	next    int             // the target that is being looked up
	spent   int             // by the lookups
	answers []*[2]partition // nil if the lookups of a target have failed, or not ended

	resume  func() (struct{}, bool)
	suspend func(struct{}) bool
	stop    func()
}

// newRace returns a race that the caller must close.
func (r *run) newRace(resource engine.Object, targets []target) *race {
	c := &race{run: r, resource: resource, targets: targets, headStart: r.thresholds().Expensive, answers: make([]*[2]partition, len(targets))}
	c.resume, c.stop = iter.Pull(c.lookUpAll)
	return c
}

func (c *race) close() {
	c.current = len(c.targets)
	c.stop()
}

// compare answers the question about the target with an index, by the way that ends first.
func (c *race) compare(q *question, o *object, index int) {
	empty := q.Change
	c.current = index
	c.advance()
	sides, ok := c.outcomes(q, o)
	if ok && q.err == nil {
		q.classifyAll(sides)
	}
	if !isFailureOfSets(q.err) {
		return
	}
	c.setsFailed = true
	c.advance()
	c.setsFailed = false
	if answer := c.answers[index]; answer != nil {
		q.Change = empty
		q.discard(o)
		q.classifyAll(*answer)
	}
}

// outcomes is evaluateSets, unless the lookups already have the answer.
func (c *race) outcomes(q *question, o *object) (sides [2]partition, ok bool) {
	if answer := c.answers[c.current]; answer != nil {
		return *answer, true
	}
	c.evaluating = true
	sides, ok = q.evaluateSets(o)
	c.evaluating = false
	return sides, ok
}

// isFailureOfSets reports whether an error may not occur with lookups, which read and keep less.
func isFailureOfSets(err error) bool {
	_, limited := errors.AsType[*engine.LimitError](err)
	_, undefined := errors.AsType[*CaveatError](err)
	return limited || undefined || errors.Is(err, errLookupsWon)
}

// keepUp is called at each step of the run. It returns errLookupsWon to abandon the sets.
func (c *race) keepUp() error {
	if !c.evaluating {
		return nil
	}
	c.advance()
	if c.next == len(c.targets) && c.answers[c.current] != nil {
		return errLookupsWon
	}
	return nil
}

// advance continues the lookups until they end or have used up their budget.
func (c *race) advance() {
	if c.next < len(c.targets) && c.hasBudget() {
		c.resume()
	}
}

func (c *race) hasBudget() bool {
	if c.setsFailed {
		return c.next <= c.current
	}
	return c.spent <= c.headStart+(c.run.work+readCost*c.run.steps)/lookupShare
}

// spend counts work of the lookups, and suspends them while they have no budget.
func (c *race) spend(cost int) error {
	c.spent += cost
	for c.next >= c.current {
		if c.hasBudget() {
			return nil
		}
		c.suspend(struct{}{}) // it returns false only after close, which also ends this loop
	}
	return errNotNeeded
}

// lookUpAll is the coroutine.
func (c *race) lookUpAll(suspend func(struct{}) bool) {
	c.suspend = suspend
	for ; c.next < len(c.targets); c.next++ {
		t := &c.targets[c.next]
		if t.kind.selected != everybody || c.spend(0) != nil {
			continue
		}
		sides, ok := c.run.askBothSides(t, c.lookupSubjects)
		if ok {
			c.answers[c.next] = &sides
		}
	}
}

func (c *race) lookupSubjects(t *target, side int) (p partition, ok bool) {
	r := c.run
	e := c.meteredEngine(side)
	e.WildcardExceptions = true
	wildcard := t.kind.subjectOn(side, engine.Wildcard)
	// Unlike the lookup, this check fails if denials reach the depth limit.
	others, err := e.Check(r.ctx, c.resource, t.names[side], CheckedAs(wildcard))
	if err != nil || c.spend(readCost) != nil {
		return p, false
	}
	var numbers [len(p)][]uint32
	add := func(s engine.SubjectResult) {
		if s.ID != engine.Wildcard && s.State != others.State {
			n, _ := t.kind.number(s.ID)
			numbers[s.State] = append(numbers[s.State], n)
		}
	}
	results := 0
	for found, err := range e.LookupSubjects(r.ctx, c.resource, t.names[side], wildcard.Type, wildcard.Relation, "") {
		results++
		if err == nil && results%resultsPerPause == 0 {
			err = r.pause()
		}
		if err != nil || c.spend(1+len(found.Excluded)) != nil {
			return p, false
		}
		add(found)
		for _, exception := range found.Excluded {
			add(exception)
		}
	}
	named := nobody
	for outcome := range p {
		p[outcome] = r.setOf(numbers[outcome]...)
		named = r.or(named, p[outcome])
	}
	p[others.State] = named.not()
	return p, true
}

// meteredEngine counts the work that yields no result: that on the graph by its pauses, and that
// of the walk by its reads.
func (c *race) meteredEngine(side int) engine.Engine {
	e := *c.run.sides[side]
	e.Reader = &meteredReader{e.Reader, c}
	e.Pause = func(context.Context) error {
		if err := c.spend(pauseCost); err != nil {
			return err
		}
		return c.run.pause()
	}
	return e
}

// meteredReader charges its reads to the lookups of a race.
type meteredReader struct {
	engine.Reader
	race *race
}

// GraphSource implements graph.Provider.
func (m *meteredReader) GraphSource(any) graph.Source { return graph.SourceOf(m.Reader) }

// Find implements engine.Reader.
func (m *meteredReader) Find(resource engine.Object, relation string, subject engine.Subject) (*engine.Trait, bool, error) {
	if err := m.race.spend(readCost); err != nil {
		return nil, false, err
	}
	return m.Reader.Find(resource, relation, subject)
}

// Subjects implements engine.Reader.
func (m *meteredReader) Subjects(resource engine.Object, relation, subjectType, subjectRelation, after string) ([]engine.Entry, bool, error) {
	return m.charge(m.Reader.Subjects(resource, relation, subjectType, subjectRelation, after))
}

// Resources implements engine.Reader.
func (m *meteredReader) Resources(subject engine.Subject, resourceType, relation, after string) ([]engine.Entry, bool, error) {
	return m.charge(m.Reader.Resources(subject, resourceType, relation, after))
}

func (m *meteredReader) charge(page []engine.Entry, more bool, err error) ([]engine.Entry, bool, error) {
	if err == nil {
		err = m.race.spend(readCost + len(page))
	}
	return page, more, err
}
