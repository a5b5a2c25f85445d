package coverage

import (
	"fmt"
	"slices"

	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// mutation is the change that takes one rule out of a suite's syntax tree.
type mutation struct {
	rule   Rule
	source *source
	header syntax.Pos // of the declaration

	// Either a permission gets another expression, or a caveat is always true.
	permission *syntax.Permission
	expression func() syntax.Expr
	caveat     string

	// changed has the permissions that the mutation changes, which are several for a partial, or
	// the relations that allow its caveat.
	changed []*schema.Relation
}

// mutations lists the rules of a suite, in the order of its sources.
func (s *Suite) mutations() []*mutation {
	users := s.permissionUsers()
	allowing := relationsByCaveat(s.engine.Schema)
	excluded := effect.Subtracted(s.engine.Schema)
	var all []*mutation
	for _, src := range s.sources {
		for _, decl := range src.tree.Decls {
			switch d := decl.(type) {
			case *syntax.Caveat:
				all = append(all, s.caveatMutation(src, d, allowing[d.Name.Name]))
			case *syntax.Definition:
				for _, member := range d.Members {
					p, ok := member.(*syntax.Permission)
					if !ok || s.language.isRelation(p) {
						continue
					}
					w := &operandWalk{language: &s.language, source: src, typeName: d.Name.Name, permission: p, changed: users[p]}
					w.excluded = slices.ContainsFunc(w.changed, func(r *schema.Relation) bool { return excluded[r] })
					all = append(all, w.mutations()...)
				}
			}
		}
	}
	return all
}

func (s *Suite) caveatMutation(src *source, d *syntax.Caveat, allowing []*schema.Relation) *mutation {
	name := d.Name.Name
	change := fmt.Sprintf("the %s `%s` is always true", s.language.caveat, name)
	return &mutation{
		rule:   Rule{Start: d.Name.Pos, End: d.Name.Pos.After(name), Kind: Caveat, Owner: name, Text: name, Change: change},
		source: src, header: d.Pos, caveat: name, changed: allowing,
	}
}

// relationsByCaveat returns the relations that allow each caveat.
func relationsByCaveat(s *schema.Schema) map[string][]*schema.Relation {
	allowing := map[string][]*schema.Relation{}
	for _, r := range s.Relations() {
		seen := map[*schema.Caveat]bool{}
		for _, a := range r.Allowed {
			if a.Caveat != nil && !seen[a.Caveat] {
				seen[a.Caveat] = true
				allowing[a.Caveat.Name] = append(allowing[a.Caveat.Name], r)
			}
		}
	}
	return allowing
}

// permissionUsers returns the compiled permissions that each declaration stands for.
func (s *Suite) permissionUsers() map[*syntax.Permission][]*schema.Relation {
	definitions := map[string]*syntax.Definition{}
	for _, decl := range s.tree.Decls {
		if d, ok := decl.(*syntax.Definition); ok {
			definitions[d.Name.Name] = d
		}
	}
	users := map[*syntax.Permission][]*schema.Relation{}
	var expand func(t *schema.Type, d *syntax.Definition)
	expand = func(t *schema.Type, d *syntax.Definition) {
		for _, member := range d.Members {
			switch m := member.(type) {
			case *syntax.Permission:
				users[m] = append(users[m], t.Relation(m.Name.Name))
			case *syntax.Spread:
				expand(t, definitions[m.Name.Name])
			}
		}
	}
	for _, t := range s.engine.Schema.Types() {
		expand(t, definitions[t.Name])
	}
	return users
}

// operandWalk lists the mutations of one permission.
type operandWalk struct {
	language   *language
	source     *source
	typeName   string
	permission *syntax.Permission
	changed    []*schema.Relation
	excluded   bool // the right side of an exclusion depends on the permission

	found []*mutation
}

// rebuild returns the expression of the permission with one of its nodes replaced.
type rebuild func(replacement syntax.Expr) syntax.Expr

func (w *operandWalk) mutations() []*mutation {
	root := w.permission.Expr
	if _, compound := unparen(root).(*syntax.Binary); !compound && !isNil(root) {
		w.addRemoval(root, "%s", w.kind(false, false), func() syntax.Expr { return &syntax.Nil{} })
	}
	w.visit(root, false, func(x syntax.Expr) syntax.Expr { return x })
	return w.found
}

// visit adds the mutations inside x. negated is whether x is on the right side of an odd number of
// exclusions.
func (w *operandWalk) visit(x syntax.Expr, negated bool, with rebuild) {
	switch x := unparen(x).(type) {
	case *syntax.Arrow:
		if x.Op == syntax.ArrowAll {
			anyOf := &syntax.Arrow{Left: x.Left, Op: syntax.ArrowAny, Right: x.Right}
			change := fmt.Sprintf("`%s` becomes `%s` in %s", x, anyOf, w.owner())
			w.add(x, change, w.kind(true, negated), func() syntax.Expr { return with(anyOf) })
		}
	case *syntax.Binary:
		w.visitOperands(x, negated, with)
	}
}

func (w *operandWalk) visitOperands(x *syntax.Binary, negated bool, with rebuild) {
	operator := w.language.operators[x.Op]
	narrows := x.Op == '&'
	withLeft := func(left syntax.Expr) syntax.Expr { return with(&syntax.Binary{X: left, Op: x.Op, Y: x.Y}) }
	switch {
	case !isRule(x.X, x.Op):
	case x.Op == '-':
		w.addRemoval(x.X, "%s", w.kind(false, negated), func() syntax.Expr { return withLeft(&syntax.Nil{}) })
	default:
		w.addRemoval(x.X, "%s "+operator, w.kind(narrows, negated), func() syntax.Expr { return with(x.Y) })
	}
	w.visit(x.X, negated, withLeft)

	negated = negated != (x.Op == '-')
	if isRule(x.Y, x.Op) {
		w.addRemoval(x.Y, operator+" %s", w.kind(narrows, negated), func() syntax.Expr { return with(x.X) })
	}
	w.visit(x.Y, negated, func(right syntax.Expr) syntax.Expr { return with(&syntax.Binary{X: x.X, Op: x.Op, Y: right}) })
}

// isRule reports whether an operand has a mutant of its own. A group has one only where removing it
// has the opposite effect of removing its operands: "(a + b) & c" without the group is wider, and
// without a it is narrower.
func isRule(operand syntax.Expr, op byte) bool {
	if group, ok := unparen(operand).(*syntax.Binary); ok {
		return (group.Op == '&') != (op == '&')
	}
	return op == '&' || !isNil(operand)
}

// kind classifies an operand. narrows is whether it makes the expression around it smaller.
func (w *operandWalk) kind(narrows, negated bool) Kind {
	switch {
	case narrows && !negated:
		return Intersection
	case !narrows && negated, w.excluded:
		return Exclusion
	}
	return Grant
}

// addRemoval adds the removal of an operand. layout puts its operator beside it.
func (w *operandWalk) addRemoval(x syntax.Expr, layout string, kind Kind, expression func() syntax.Expr) {
	text := w.language.operand(w.typeName, x)
	w.add(x, fmt.Sprintf("`"+layout+"` is removed from %s", text, w.owner()), kind, expression)
}

func (w *operandWalk) add(x syntax.Expr, change string, kind Kind, expression func() syntax.Expr) {
	w.found = append(w.found, &mutation{
		rule:   Rule{Start: x.Position(), End: endOf(x), Kind: kind, Owner: w.owner(), Text: w.language.operand(w.typeName, x), Change: change},
		source: w.source, header: w.permission.Pos,
		permission: w.permission, expression: expression, changed: w.changed,
	})
}

func (w *operandWalk) owner() string {
	return w.language.typeName(w.typeName) + "#" + w.permission.Name.Name
}

func unparen(x syntax.Expr) syntax.Expr {
	for {
		p, ok := x.(*syntax.Paren)
		if !ok {
			return x
		}
		x = p.X
	}
}

func isNil(x syntax.Expr) bool {
	_, ok := unparen(x).(*syntax.Nil)
	return ok
}

// endOf returns the position after an expression.
func endOf(x syntax.Expr) syntax.Pos {
	switch x := x.(type) {
	case *syntax.Binary:
		return endOf(x.Y)
	case *syntax.Paren:
		return x.Close.After(")")
	case *syntax.Arrow:
		if x.Op == syntax.ArrowPlain {
			return x.Right.Pos.After(x.Right.Name)
		}
		return x.Right.Pos.After(x.Right.Name + ")")
	}
	return x.Position().After(syntax.ExprString(x))
}
