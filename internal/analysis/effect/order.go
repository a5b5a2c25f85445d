package effect

import (
	"cmp"
	"maps"
	"reflect"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/scc"
	"github.com/pemba-authz/pemba/schema"
)

// Action is what an update does to the conditions under which its relationship holds.
type Action uint8

const (
	Add    Action = 1 << iota // also a later expiration, or a removed caveat
	Remove                    // also an earlier expiration, or an added caveat

	Replace = Add | Remove
)

// Replacing returns the action of replacing a trait; 0 if nothing changes.
func Replacing(before, after *engine.Trait) Action {
	return Add*exceeds(after, before) | Remove*exceeds(before, after)
}

// exceeds returns 1 if a can hold while b does not.
func exceeds(a, b *engine.Trait) Action {
	a = cmp.Or(a, &engine.Trait{})
	b = cmp.Or(b, &engine.Trait{})
	sameCaveat := a.Caveat == b.Caveat && (len(a.Context)+len(b.Context) == 0 || reflect.DeepEqual(a.Context, b.Context))
	if (b.Caveat != "" && !sameCaveat) || (!b.Expires.IsZero() && (a.Expires.IsZero() || a.Expires.After(b.Expires))) {
		return 1
	}
	return 0
}

// Class is a set of updates with the same effects.
type Class struct {
	Kind
	Action Action
	Apart  LinkSet // the links by which no object leads to their resources, even indirectly
}

func (c Class) use(adding map[Kind]use) (u use) {
	if c.Action&Add != 0 {
		u |= adding[c.Kind]
	}
	if c.Action&Remove != 0 {
		u |= adding[c.Kind].inverse()
	}
	return u
}

// Phase is a set of classes that are written together. Unless it is Free, it must be one
// transaction, or be split only in a way that it allows.
type Phase struct {
	Classes               []Class
	Free                  bool
	BySubject, ByResource bool
	Permissions           []string // that it both narrows and widens
}

// Order divides a change into phases. For each permission, the updates that narrow it come
// before those that widen it, so every intermediate state grants a subset of what the start
// grants or of what the end grants. Constraints that hold at both ends hold throughout.
// Classes that would each have to precede the other share a phase.
func (m Model) Order(classes []Class) []Phase {
	m.Stored = maps.Clone(m.Stored)
	o := &ordering{Model: m, roots: m.Roots(), links: m.Links(), pending: map[Kind]int{}}
	for _, c := range classes {
		o.pending[c.Kind]++
	}
	return o.order(classes)
}

// ordering is the state of Order. Its Stored are the kinds after the phases so far.
type ordering struct {
	Model
	roots   []*schema.Relation
	links   Links
	pending map[Kind]int // classes that are in no phase yet
}

func (m Model) add(classes []Class) {
	for _, c := range classes {
		if m.Stored != nil && c.Action&Add != 0 {
			m.Stored[c.Kind] = true
		}
	}
}

func (o *ordering) order(classes []Class) (phases []Phase) {
	during := o.Model
	during.Stored = maps.Clone(o.Stored)
	during.add(classes)
	for _, p := range during.newGraph(o.roots, o.links, classes).phases() {
		if !p.Free && len(p.Classes) < len(classes) {
			// A permission imposes no order before later phases populate it, or after earlier
			// ones have emptied it.
			phases = append(phases, o.order(p.Classes)...)
		} else {
			phases = append(phases, p)
			o.complete(p.Classes)
		}
	}
	return phases
}

func (o *ordering) complete(classes []Class) {
	o.add(classes)
	for _, c := range classes {
		o.pending[c.Kind]--
		if o.pending[c.Kind] == 0 && o.Emptied[c.Kind] {
			delete(o.Stored, c.Kind)
		}
	}
}

// graph has a node for each class, followed by one for each root: its lowest point.
type graph struct {
	classes []Class
	roots   []*schema.Relation
	uses    [][]use         // by root and class
	after   [][]int         // the nodes that each must follow
	counted map[[2]int]bool // edges of constraints that span subjects
}

func (m Model) newGraph(roots []*schema.Relation, links Links, classes []Class) *graph {
	g := &graph{classes: classes, roots: roots, after: make([][]int, len(classes)+len(roots)), counted: map[[2]int]bool{}}
	for r, root := range roots {
		node := len(classes) + r
		adding := map[LinkSet]map[Kind]use{}
		uses := make([]use, len(classes))
		for i, c := range classes {
			if adding[c.Apart] == nil {
				adding[c.Apart] = m.analyzeApart(links, c.Apart, root).kinds
			}
			uses[i] = c.use(adding[c.Apart])
			if uses[i]&narrows != 0 {
				g.after[node] = append(g.after[node], i)
			}
			if uses[i]&widens != 0 {
				g.after[i] = append(g.after[i], node)
			}
		}
		g.uses = append(g.uses, uses)
	}
	for _, s := range m.Schemas {
		for i, c := range classes {
			if t := s.Type(c.Type); t != nil {
				g.constrain(i, t.Constraints)
			}
		}
	}
	return g
}

func (g *graph) constrain(i int, constraints []*schema.Constraint) {
	for _, c := range constraints {
		for k, first := range g.classes {
			if first.Type == g.classes[i].Type && precedes(c, first, g.classes[i]) {
				g.after[i] = append(g.after[i], k)
				if c.Kind != schema.Exclusive {
					g.counted[[2]int{i, k}] = true
				}
			}
		}
	}
}

// precedes reports whether writing b before a could violate a constraint.
func precedes(c *schema.Constraint, a, b Class) bool {
	covers := func(x Class) bool {
		return slices.ContainsFunc(c.Relations, func(r *schema.Relation) bool { return r.Name == x.Relation })
	}
	if c.Kind != schema.AtLeastOne {
		return a.Action == Remove && b.Action == Add && covers(a) && covers(b)
	}
	if covers(b) {
		return b.Action == Remove && ((covers(a) && a.Action == Add) || (!covers(a) && a.Action == Remove))
	}
	return b.Action == Add && covers(a) && a.Action == Add
}

// phases merges the free classes of each depth, so that they keep the order of the input.
func (g *graph) phases() []Phase {
	end := make([]int, len(g.after)) // the first depth that may follow each node
	byDepth := make([][]Phase, len(g.classes))
	for _, nodes := range scc.Components(len(g.after), func(i int, visit func(int)) {
		for _, k := range g.after[i] {
			visit(k)
		}
	}) {
		slices.Sort(nodes)
		depth := 0
		p := g.phaseOf(nodes)
		for _, i := range nodes {
			for _, k := range g.after[i] {
				depth = max(depth, end[k])
			}
		}
		if len(p.Classes) > 0 {
			byDepth[depth] = insert(byDepth[depth], p)
			depth++
		}
		for _, i := range nodes {
			end[i] = depth
		}
	}
	return slices.Concat(byDepth...)
}

// insert keeps one free phase, at the end.
func insert(phases []Phase, p Phase) []Phase {
	switch last := len(phases) - 1; {
	case !p.Free:
		return slices.Insert(phases, 0, p)
	case last >= 0 && phases[last].Free:
		phases[last].Classes = append(phases[last].Classes, p.Classes...)
		return phases
	}
	return append(phases, p)
}

func (g *graph) phaseOf(nodes []int) Phase {
	n, _ := slices.BinarySearch(nodes, len(g.classes))
	p := Phase{Free: len(nodes) == 1}
	sum := use(0)
	for _, i := range nodes[:n] {
		p.Classes = append(p.Classes, g.classes[i])
		for _, k := range nodes {
			if k >= len(g.classes) {
				sum |= g.uses[k-len(g.classes)][i]
			} else if g.counted[[2]int{i, k}] {
				sum |= shared
			}
		}
	}
	for _, k := range nodes[n:] {
		p.Permissions = append(p.Permissions, g.roots[k-len(g.classes)].String())
	}
	p.BySubject = sum&shared == 0
	p.ByResource = sum&remote == 0
	return p
}
