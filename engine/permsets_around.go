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
	reader *SetReader // nil: the walk leaves out nothing
	begun  bool
	ways   [tiers]wayUp
}

// tier says how far the way up has to go to decide about a set. The sets of a tier are made only
// of sets of the same tier and of lower ones.
type tier uint8

const (
	noTier    tier = iota // never left out, like all sets whose answer data can take away
	groupTier             // wholes and what they are made of
	partTier              // parts that resolved sets are made of, and what they are made of
	tiers
)

// wayUp is the way up to the sets of one tier.
type wayUp struct {
	found   map[node]bool // nil before it has begun, and after it was given up
	todo    []holderList
	entered int // how often the walk has come to such a set
	credit  int // steps that may still be taken; a step is a read or a relationship
}

// holderList is what is left of the objects that have a holding.
type holderList struct {
	holding
	set   *schema.Relation // of these objects, which the holding leads to
	page  []Entry          // read, but not visited
	after string           // the last id that was visited
	more  bool
}

// pace says how many steps a walk takes on the way up to a tier.
type pace struct {
	after, credit       int // when it has come to the tier's sets so often, it takes so many, once
	steadyAfter, steady int // and when it has come so often, so many more each time
	mostFound           int // it gives up beyond so many sets
}

// The walk waits longer before it goes up to parts, and counts them anew for each question: most
// people see many folders, and most questions end after a few. The way to groups is never given
// up, because that to parts depends on it.
var paces = [tiers]pace{
	groupTier: {after: 16, credit: 64, steadyAfter: 64, steady: 1, mostFound: math.MaxInt},
	partTier:  {after: 64, credit: 16, steadyAfter: 512, steady: 4, mostFound: 2 * mostKept},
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
		if !a.begun {
			a.begin(subject)
		}
		if way.entered > pace.steadyAfter {
			way.credit += pace.steady
		}
		for ; way.credit > 0 && way.found != nil && a.unfinished(t) != nil; way.credit-- {
			if err := a.step(a.unfinished(t)); err != nil {
				return false, err
			}
			if len(way.found) > pace.mostFound {
				*way = wayUp{}
			}
		}
	}
	return way.found != nil && a.unfinished(t) == nil && !way.found[n], nil
}

// unfinished returns the lowest way up to a tier that has steps left, or nil.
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
	a.begun = true
	for t := groupTier; t < tiers; t++ {
		a.ways[t].found, a.ways[t].credit = map[node]bool{}, plan.paces[t].credit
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
			a.wayTo(q).add(holding{q, named}, q)
		}
	}
}

func (a *around) wayTo(r *schema.Relation) *wayUp { return &a.ways[a.reader.Plan.kinds[r.Index].tier] }

// visit notes that the subject may be in a set, and so in all that are made of it, whatever the
// caveats and the operators on the way say.
func (a *around) visit(n node) {
	found := a.wayTo(n.relation).found
	if found[n] {
		return
	}
	found[n] = true
	for _, u := range a.reader.Plan.above[n.relation.Index] {
		switch way := a.wayTo(u.Relation); {
		case way.found == nil:
		case u.kind == schema.Computed:
			a.visit(node{u.Relation, n.id})
		default:
			for h := range u.holdings(n) {
				way.add(h, u.Relation)
			}
		}
	}
}

// add notes that the subject may be in a set of every object that has a holding.
func (way *wayUp) add(h holding, set *schema.Relation) {
	way.todo = append(way.todo, holderList{holding: h, set: set, more: true})
}

// step visits the next holder, or reads the next page of them. An error changes nothing.
func (a *around) step(way *wayUp) error {
	last := len(way.todo) - 1
	list := way.todo[last]
	visits := len(list.page) > 0
	if visits {
		list.after, list.page = list.page[0].ID, list.page[1:]
	} else {
		e := a.reader.Engine
		err := e.pause(a.reader.ctx)
		if err == nil {
			list.page, list.more, err = e.Reader.Resources(list.subject, list.relation.Type.Name, list.relation.Name, list.after)
		}
		if err != nil {
			return err
		}
	}
	if way.todo[last] = list; len(list.page) == 0 && !list.more {
		way.todo = way.todo[:last]
	}
	if visits {
		a.visit(node{list.set, list.after})
	}
	return nil
}
