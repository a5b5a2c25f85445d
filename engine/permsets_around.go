package engine

import (
	"math"

	"github.com/pemba-authz/pemba/schema"
)

// around finds the sets that a subject may be in, by going up from the subject. To refuse
// somebody, a walk has to go down through every group within a group and every parent of a
// folder. There may be thousands, while the way up often has a dozen. So a walk that takes long
// also goes up, step by step, and once it has found all sets of a tier it leaves out the others.
type around struct {
	reader *SetReader    // nil: the walk leaves out nothing
	found  map[node]bool // nil until the way up has begun
	ways   [tiers]wayUp
}

// tier says how far the way up has to go to decide about a set. The sets of a tier are made only
// of sets of the same tier and of lower ones.
type tier uint8

const (
	noTier    tier = iota // never left out
	groupTier             // wholes and what they are made of
	partTier              // parts that resolved sets are made of, and what they are made of
	tiers
)

// wayUp is the way up to the sets of one tier.
type wayUp struct {
	todo    []unreadHolders
	entered int // how often the walk has come to such a set
	credit  int // reads and relationships that may still be spent
}

// unreadHolders are the objects after an id that have a holding, and their set that it leads to.
type unreadHolders struct {
	holding
	after string
	set   *schema.Relation
}

// pace says how many reads and relationships a walk spends on the way up.
type pace struct {
	after, credit       int // once it has come to the tier's sets so often, it spends so much
	steadyAfter, steady int // and once it has come so often, so much more each time
	mostFound           int // it gives up when it has found so many sets
}

// Parts are counted for each question, and the walk waits longer for them: most people see many
// folders, and most questions end after a few.
var paces = [tiers]pace{
	groupTier: {after: 16, credit: 64, steadyAfter: 64, steady: 1, mostFound: math.MaxInt},
	partTier:  {after: 64, credit: 64, steadyAfter: 512, steady: 4, mostFound: 20_000},
}

// nextQuestion tells a that the walk is asked about another set.
func (a *around) nextQuestion() { a.ways[partTier].entered = 0 }

// excludes reports whether it is known that a subject is not in a set.
func (a *around) excludes(subject Object, n node) (bool, error) {
	plan := a.reader.Plan
	t := plan.kinds[n.relation.Index].tier
	if t == noTier {
		return false, nil
	}
	way, pace := &a.ways[t], &plan.paces[t]
	if way.entered++; way.entered > pace.after {
		if a.found == nil {
			a.begin(subject)
		}
		if way.entered > pace.steadyAfter {
			way.credit += pace.steady
		}
		for way.credit > 0 && len(a.found) < pace.mostFound && a.unfinished(t) != nil {
			cost, err := a.read(a.unfinished(t))
			if err != nil {
				return false, err
			}
			way.credit -= cost
		}
	}
	return a.found != nil && a.unfinished(t) == nil && !a.found[n], nil
}

// unfinished returns the lowest way up to a tier that has something left to read, or nil.
func (a *around) unfinished(to tier) *wayUp {
	for t := groupTier; t <= to; t++ {
		if len(a.ways[t].todo) > 0 {
			return &a.ways[t]
		}
	}
	return nil
}

// begin starts with the sets that may hold a subject or its wildcard without another set between.
func (a *around) begin(subject Object) {
	plan := a.reader.Plan
	a.found = map[node]bool{}
	for t := range a.ways {
		a.ways[t].credit = plan.paces[t].credit
	}
	for _, q := range plan.tiered {
		if q.IsPermission() && q.Type.Name == subject.Type { // by "self"
			a.visit(node{q, subject.ID})
		}
		for i, allowed := range q.Allowed {
			if allowed.Type.Name != subject.Type || allowed.Relation != nil || !firstOfKind(q.Allowed, i) {
				continue
			}
			named := Subject{Object: subject}
			if allowed.Wildcard {
				named.ID = Wildcard
			}
			a.later(holding{q, named}, q)
		}
	}
}

// visit notes that the subject may be in a set, and so in all that are made of it, whatever the
// caveats and the operators on the way say.
func (a *around) visit(n node) {
	if a.found[n] {
		return
	}
	a.found[n] = true
	plan := a.reader.Plan
	for _, u := range plan.above[n.relation.Index] {
		switch {
		case plan.kinds[u.Index].tier == noTier:
		case u.kind == schema.Computed:
			a.visit(node{u.Relation, n.id})
		default:
			for h := range u.holdings(n) {
				a.later(h, u.Relation)
			}
		}
	}
}

// later notes that the subject may be in a set of every object that has a holding.
func (a *around) later(h holding, set *schema.Relation) {
	way := &a.ways[a.reader.Plan.kinds[set.Index].tier]
	way.todo = append(way.todo, unreadHolders{holding: h, set: set})
}

// read reads the next page of a way up, and returns what that cost. After an error, the page is
// still to be read.
func (a *around) read(way *wayUp) (cost int, err error) {
	e, last := a.reader.Engine, len(way.todo)-1
	next := way.todo[last]
	if err := e.pause(a.reader.ctx); err != nil {
		return 0, err
	}
	page, more, err := e.Reader.Resources(next.subject, next.relation.Type.Name, next.relation.Name, next.after)
	if err != nil {
		return 0, err
	}
	if more && len(page) > 0 {
		way.todo[last].after = page[len(page)-1].ID
	} else {
		way.todo = way.todo[:last]
	}
	for _, holder := range page {
		a.visit(node{next.set, holder.ID})
	}
	return 1 + len(page), nil
}
