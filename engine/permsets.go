package engine

import "context"

// SetRef names one set.
type SetRef struct {
	Object   Object
	Relation string
}

// String returns the set as "type:id#relation".
func (s SetRef) String() string { return s.Object.String() + "#" + s.Relation }

// MemberRow says that a subject is in a set. The subject "*" stands for all of its
// type that have no row of their own in the set. Only beside it are there rows that
// say No.
type MemberRow struct {
	Set    SetRef
	Member Object
}

// LinkRow says that everybody in Child is in Parent.
type LinkRow struct{ Parent, Child SetRef }

// SetRows are rows of permission sets, and what each says.
type SetRows struct {
	Members map[MemberRow]State
	Links   map[LinkRow]State
}

// NewSetRows returns no rows.
func NewSetRows() SetRows {
	return SetRows{Members: map[MemberRow]State{}, Links: map[LinkRow]State{}}
}

// SetReader computes the rows of permission sets at one revision. It is for one
// goroutine.
type SetReader struct {
	Plan   *SetPlan
	Engine *Engine

	// Mentioned reports whether any relationship names an object, as its resource or
	// its subject. Only sets of such objects have rows.
	Mentioned func(Object) (bool, error)

	// Resolved, unless nil, is what DiffSets keeps of the newest revision for the next.
	Resolved *Resolved

	// Search, unless nil, has FindResolved look at about so many more objects. DiffSets
	// calls it while Resolved is incomplete.
	Search func(ctx context.Context, objects int) error

	// Unanswered counts the sets that have no answer because of their data. They have no
	// members.
	Unanswered int

	ctx      context.Context
	checkers map[Subject]*Checker
	setCache
}

// setCache has what a SetReader needs repeatedly, because documents share folders and groups.
type setCache struct {
	shapes      map[node]*shape
	steps       map[node]*steps
	derivations map[node]derivation
	derived     map[node]map[rowSet]bool

	listedMembers map[listedKey]map[string]certainty
	namedTargets  map[node]bool
	siblings      map[holding]int // up to one more than maxSiblings

	entries int
}

// maxCachedEntries take about 25 MB.
const maxCachedEntries = 1 << 17

// keep makes room for more entries.
func (c *setCache) keep(entries int) {
	if c.steps == nil || c.entries >= maxCachedEntries {
		*c = setCache{
			shapes: map[node]*shape{}, steps: map[node]*steps{}, derivations: map[node]derivation{}, derived: map[node]map[rowSet]bool{},
			listedMembers: map[listedKey]map[string]certainty{}, namedTargets: map[node]bool{}, siblings: map[holding]int{},
		}
	}
	c.entries += entries
}

// Rows adds the rows of all sets of one object.
func (r *SetReader) Rows(ctx context.Context, o Object, to SetRows) error {
	t := r.Plan.schema.Type(o.Type)
	if t == nil {
		return nil
	}
	r.ctx = ctx
	for _, q := range t.Members {
		kind := &r.Plan.kinds[q.Index]
		n := node{q, o.ID}
		if kind.listed() {
			if err := r.addMemberRows(n, to); err != nil {
				return err
			}
		}
		if kind.followed {
			links, err := r.links(n)
			if err != nil {
				return err
			}
			for child, s := range links {
				to.Links[LinkRow{n.ref(), child.ref()}] = s
			}
		}
	}
	return nil
}

// addMemberRows adds those of a set, and of the sets that are derived from it.
func (r *SetReader) addMemberRows(n node, to SetRows) error {
	add := func(set SetRef, members map[Object]State) {
		for m, state := range members {
			to.Members[MemberRow{set, m}] = state
		}
	}
	members, derived, err := r.membersAndDerived(n)
	if err != nil {
		return err
	}
	add(n.ref(), members)
	for _, s := range derived {
		if members, err = r.members(s); err != nil {
			return err
		}
		add(s.ref(), members)
	}
	return nil
}

// membersAndDerived returns the members of a set, and the sets derived from it that may have any.
func (r *SetReader) membersAndDerived(n node) (members map[Object]State, derived []rowSet, err error) {
	members, err = r.members(rowSet{node: n})
	if len(members) == 0 || !r.Plan.Linked(n.relation) {
		return members, nil, err
	}
	all, err := r.derivedFrom(n)
	for s := range all {
		if s.node == n {
			derived = append(derived, s)
		}
	}
	return members, derived, err
}

// Members returns the members of one set, as Rows does.
func (r *SetReader) Members(ctx context.Context, set SetRef) (map[Object]State, error) {
	r.ctx = ctx
	s, err := r.find(set)
	if s.relation == nil || !r.Plan.kinds[s.relation.Index].listed() {
		return nil, err
	}
	return r.members(s)
}

func (n node) ref() SetRef { return SetRef{n.object(), n.relation.Name} }

// maxCheckers bounds the subjects whose checkers are kept.
const maxCheckers = 256

// checker returns a Checker that keeps what it finds for other questions about the subject.
func (r *SetReader) checker(s Subject) *Checker {
	c := r.checkers[s]
	if c == nil {
		if r.checkers == nil || len(r.checkers) >= maxCheckers {
			r.checkers = map[Subject]*Checker{}
		}
		c = r.Engine.Checker(r.ctx, s)
		c.chained = true
		r.checkers[s] = c
	}
	c.ctx = r.ctx
	return c
}

// walk returns the walk of the subject's checker, to read relationships.
func (r *SetReader) walk(s Subject) *walk {
	w := r.checker(s).generalWalk()
	w.reads = 0
	w.deepest = 0
	return w
}

// done ends the questions about a subject, so that the memory of its checker serves the next.
func (r *SetReader) done(s Subject) {
	if c := r.checkers[s]; c != nil {
		delete(r.checkers, s)
		c.Release()
	}
}

// anyone returns a walk for what is asked of an object's relationships themselves,
// for any subject.
func (r *SetReader) anyone() *walk {
	return r.walk(Subject{Object: Object{Type: r.Plan.subjects[0].Name}})
}

// noAnswer reports whether an error says that a set has no answer because of its
// data, and counts it: such a set has no members.
func (r *SetReader) noAnswer(err error) bool {
	if Unanswerable(err) {
		r.Unanswered++
		return true
	}
	return false
}
