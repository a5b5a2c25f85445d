package engine

import (
	"slices"

	"github.com/pemba-authz/pemba/schema"
)

// Relations that can depend on themselves, such as those of groups in groups and of
// folders in folders, are answered together in rounds. The first round answers them
// without one another; each further round adds what follows from the one before,
// until nothing is new. So each relationship is read once. This works unless an
// expression needs two of these relations at once, which is left to checks.

// growth is the state of the relations of one cycle.
type growth struct {
	*resourceSets
	cycle []*schema.Relation
	all   map[*schema.Relation]layers
	added map[*schema.Relation]*idSet // in the last round
}

// layers are sets whose union is one set. Each is much larger than the next, so
// that adding ids does not copy everything each time.
type layers []*idSet

func (l layers) of(id string) *verdict {
	v := outside
	for _, s := range l {
		v = eitherOf(v, s.of(id))
	}
	return v
}

func (l layers) with(s *idSet) layers {
	for n := len(l) - 1; n >= 0 && len(l[n].list) < 2*len(s.list); n-- {
		s, l = union.of(l[n], s), l[:n]
	}
	return append(l, s)
}

// cycle answers all relations that r depends on and that depend on r.
func (s *resourceSets) cycle(r *schema.Relation) error {
	g := &growth{s, r.Cycle, map[*schema.Relation]layers{}, map[*schema.Relation]*idSet{}}
	if slices.ContainsFunc(r.Cycle, func(x *schema.Relation) bool { return g.tangled(x.Plan) }) {
		return errUnclear
	}
	for _, x := range g.cycle {
		s.known[x] = nobody
	}
	err := g.grow(r.JoinsItself)
	clear(s.arrows) // some were answered without the relations of the cycle
	for _, x := range g.cycle {
		if s.known[x] = allOf(g.all[x]); err != nil {
			delete(s.known, x)
		}
	}
	return err
}

func (g *growth) grow(joins bool) error {
	first := map[*schema.Relation]*idSet{}
	for _, x := range g.cycle {
		if !g.reachable(x) {
			continue
		}
		found, err := g.whole(g.members(x))
		if err != nil {
			return err
		}
		first[x] = decided(found)
	}
	for round := 0; g.add(first); round++ {
		// The depth limit applies to checks on the way, not to the way itself.
		g.far = g.far || round > g.limits.Depth
		if g.far && !joins || g.size > MostSets {
			return errUnclear
		}
		first = map[*schema.Relation]*idSet{}
		for _, x := range g.cycle {
			if !g.reachable(x) {
				continue
			}
			found, err := g.whole(g.more(x))
			if err != nil {
				return err
			}
			first[x] = decided(found)
		}
	}
	return nil
}

// decided leaves ids that depend on caveats to checks. All ways to an id determine
// which parameters are missing, and in a cycle these are not seen together.
func decided(s *idSet) *idSet {
	if !slices.ContainsFunc(s.list, func(m listed) bool { return m.verdict != nil }) {
		return s
	}
	list := slices.Clone(s.list)
	for i := range list {
		if list[i].verdict != nil {
			list[i].verdict = unclear
		}
	}
	return &idSet{rest: s.rest, list: list}
}

// add adds the result of a round, and reports whether anything was new.
func (g *growth) add(found map[*schema.Relation]*idSet) bool {
	clear(g.added)
	for r, s := range found {
		known := g.all[r]
		fresh := &idSet{rest: outside}
		for _, m := range s.list {
			if was := known.of(m.id); was != m.verdict && was != nil {
				fresh.list = append(fresh.list, m)
			}
		}
		if len(fresh.list) > 0 {
			g.added[r], g.all[r] = fresh, known.with(fresh)
			g.size += len(fresh.list)
		}
	}
	return len(g.added) > 0
}

// news returns what the last round added to a relation.
func (g *growth) news(r *schema.Relation) (*idSet, error) {
	if found := g.added[r]; found != nil {
		return found, nil
	}
	return nobody, nil
}

// more returns what a relation gains from what the last round added.
func (g *growth) more(r *schema.Relation) (*idSet, error) {
	if r.IsPermission() {
		return g.moreOf(r.Plan, r)
	}
	usersets := make([]*schema.Relation, len(r.Allowed))
	for i, a := range r.Allowed {
		usersets[i] = a.Relation
	}
	return g.across(r, usersets, g.news)
}

func (g *growth) moreOf(x schema.Expr, r *schema.Relation) (*idSet, error) {
	switch x := x.(type) {
	case *schema.Ref:
		return g.news(x.Relation)
	case *schema.Union:
		found := nobody
		for _, operand := range x.Of {
			more, err := g.moreOf(operand, r)
			if err != nil {
				return nil, err
			}
			found = union.of(found, more)
		}
		return found, nil
	case *schema.Intersection:
		return g.moreOfAll(x, r)
	case *schema.Exclusion:
		base, err := g.moreOf(x.Base, r)
		if err != nil || base.empty() {
			return base, err
		}
		return g.narrow(exclusion, base, x.Minus, r)
	case *schema.ArrowExpr:
		found, err := g.across(x.Left, x.Targets, g.news)
		if err == nil && x.All {
			found = intersection.of(found, &idSet{rest: unclear})
		}
		return found, err
	}
	return nobody, nil
}

// moreOfAll is moreOf for an intersection, of which one operand needs the cycle.
func (g *growth) moreOfAll(x *schema.Intersection, r *schema.Relation) (*idSet, error) {
	inner := slices.IndexFunc(x.Of, g.within)
	if inner < 0 {
		return nobody, nil
	}
	found, err := g.moreOf(x.Of[inner], r)
	for i, operand := range x.Of {
		if err != nil || found.empty() {
			break
		}
		if i != inner {
			found, err = g.narrow(intersection, found, operand, r)
		}
	}
	return found, err
}

// tangled reports whether an expression needs two relations of the cycle at once.
func (g *growth) tangled(x schema.Expr) bool {
	switch x := x.(type) {
	case *schema.Union:
		return slices.ContainsFunc(x.Of, g.tangled)
	case *schema.Intersection:
		inner := slices.IndexFunc(x.Of, g.within)
		return slices.ContainsFunc(x.Of, g.tangled) || inner >= 0 && slices.ContainsFunc(x.Of[inner+1:], g.within)
	case *schema.Exclusion:
		return g.tangled(x.Base)
	}
	return false
}

// within reports whether an expression needs a relation of the cycle.
func (g *growth) within(x schema.Expr) bool {
	switch x := x.(type) {
	case *schema.Ref:
		return slices.Contains(g.cycle, x.Relation)
	case *schema.Union:
		return slices.ContainsFunc(x.Of, g.within)
	case *schema.Intersection:
		return slices.ContainsFunc(x.Of, g.within)
	case *schema.Exclusion:
		return g.within(x.Base)
	case *schema.ArrowExpr:
		return slices.ContainsFunc(x.Targets, func(t *schema.Relation) bool { return t != nil && slices.Contains(g.cycle, t) })
	}
	return false
}
