package schema

import (
	"slices"
	"strings"
)

// ReplacePrefix returns a copy of the schema in which every type begins with to instead of from,
// which must begin every type. That is much cheaper than compiling the renamed schema. The copy has
// no source, warnings or statements, because they name the former types, and it shares the caveats.
func (s *Schema) ReplacePrefix(from, to string) *Schema {
	next := *s
	next.source = ""
	next.warnings = nil
	next.statements = nil
	next.types = make(map[string]*Type, len(s.types))
	next.entries = make(map[string][]Entry, len(s.entries))
	c := &copier{
		schema:    &next,
		types:     make([]Type, len(s.sorted)),
		relations: make([]Relation, len(s.relations)),
		exprs:     map[Expr]Expr{},
		reaches:   map[*reach]*reach{},
		cycles:    map[*Relation][]*Relation{},
	}
	next.sorted = mapped(s.sorted, c.typ)
	next.relations = mapped(s.relations, c.relation)
	for _, t := range s.sorted {
		c.fillType(t, to+strings.TrimPrefix(t.Name, from), s.entries[t.Name])
	}
	for _, r := range s.relations {
		c.fillRelation(r)
	}
	return &next
}

// copier maps the parts of a schema to their copies. What the original shares, the copy shares too.
type copier struct {
	schema    *Schema
	types     []Type     // by Type.index
	relations []Relation // by Relation.Index
	exprs     map[Expr]Expr
	reaches   map[*reach]*reach
	cycles    map[*Relation][]*Relation // by the first member
}

func mapped[T any](items []T, copyOf func(T) T) []T {
	copies := slices.Clone(items)
	for i, item := range items {
		copies[i] = copyOf(item)
	}
	return copies
}

func (c *copier) typ(t *Type) *Type { return &c.types[t.index] }

func (c *copier) relation(r *Relation) *Relation {
	if r == nil {
		return nil
	}
	return &c.relations[r.Index]
}

func (c *copier) fillType(t *Type, name string, entries []Entry) {
	next := c.typ(t)
	*next = *t
	next.Name = name
	next.Members = mapped(t.Members, c.relation)
	next.Constraints = mapped(t.Constraints, func(constraint *Constraint) *Constraint {
		constraint = new(*constraint)
		constraint.Relations = mapped(constraint.Relations, c.relation)
		return constraint
	})
	next.byName = make(map[string]*Relation, len(t.byName))
	for member, r := range t.byName {
		next.byName[member] = c.relation(r)
	}
	c.schema.types[name] = next
	if entries != nil {
		c.schema.entries[name] = mapped(entries, func(e Entry) Entry {
			e.Relation = c.relation(e.Relation)
			return e
		})
	}
}

// fillRelation requires that all types are filled.
func (c *copier) fillRelation(r *Relation) {
	if c.reaches[r.reach] == nil {
		c.reaches[r.reach] = &reach{c.schema.types, r.reach.types}
	}
	*c.relation(r) = Relation{
		Type: c.typ(r.Type), Name: r.Name, Doc: r.Doc, Index: r.Index, Pos: r.Pos,
		Allowed:   mapped(r.Allowed, c.allowed),
		Expr:      c.expr(r.Expr),
		Plan:      c.expr(r.Plan),
		Annotated: mapped(r.Annotated, func(name string) string { return c.typ(r.reach.names[name]).Name }),
		Recursive: r.Recursive, JoinsItself: r.JoinsItself, Unstratified: r.Unstratified,
		Cycle: c.cycle(r.Cycle),
		Up:    mapped(r.Up, c.edge),
		reach: c.reaches[r.reach],
	}
}

func (c *copier) allowed(a *Allowed) *Allowed {
	next := *a
	next.Type = c.typ(a.Type)
	next.Relation = c.relation(a.Relation)
	return &next
}

func (c *copier) edge(e Edge) Edge {
	e.Via = c.relation(e.Via)
	e.To = c.relation(e.To)
	return e
}

func (c *copier) cycle(members []*Relation) []*Relation {
	if len(members) == 0 {
		return nil
	}
	if c.cycles[members[0]] == nil {
		c.cycles[members[0]] = mapped(members, c.relation)
	}
	return c.cycles[members[0]]
}

func (c *copier) expr(x Expr) Expr {
	if known, ok := c.exprs[x]; ok {
		return known
	}
	var next Expr
	switch x := x.(type) {
	case *Ref:
		next = &Ref{c.relation(x.Relation)}
	case *ArrowExpr:
		arrow := *x
		arrow.Left = c.relation(x.Left)
		arrow.Targets = mapped(x.Targets, c.relation)
		next = &arrow
	case *Union:
		next = &Union{mapped(x.Of, c.expr)}
	case *Intersection:
		next = &Intersection{mapped(x.Of, c.expr)}
	case *Exclusion:
		next = &Exclusion{c.expr(x.Base), c.expr(x.Minus)}
	default: // nil, or it refers to nothing
		return x
	}
	c.exprs[x] = next
	return next
}
