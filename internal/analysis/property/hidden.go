package property

import (
	"slices"
	"strconv"

	"github.com/pemba-authz/pemba/internal/analysis/witness"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// extension is a copy of a schema with hidden permissions. The compiler and the engine treat those as
// any other, so a statement has exactly the meaning that its expressions have in a permission.
type extension struct {
	*Model
	definitions map[*schema.Type]*syntax.Definition
	file        *syntax.File

	line  int               // of new permissions: that of a compiler's error is the number of their statement
	count int               // of hidden names
	tails map[string]string // the hidden name for the rest of a path, by its text
	added map[witness.Set]bool
}

// extend copies the schema into a tree. A model has no text that could be parsed again.
func (m *Model) extend() *extension {
	e := &extension{Model: m, definitions: map[*schema.Type]*syntax.Definition{}, file: &syntax.File{}, tails: map[string]string{}, added: map[witness.Set]bool{}}
	for _, c := range m.Schema.Caveats() {
		caveat := &syntax.Caveat{Name: ident(c.Name), BodyPos: syntax.Pos{Line: 1, Column: 1}}
		for _, p := range c.Params {
			caveat.Params = append(caveat.Params, &syntax.Param{Name: ident(p.Name), Type: typeRef(p.Type)})
		}
		e.file.Decls = append(e.file.Decls, caveat)
	}
	for _, t := range m.Schema.Types() {
		d := &syntax.Definition{Name: ident(t.Name)}
		for _, r := range t.Members {
			d.Members = append(d.Members, memberOf(r))
		}
		for _, c := range t.Constraints {
			constraint := &syntax.Constraint{Name: ident(c.Name), Kind: ident(c.Kind.String())}
			for _, r := range c.Relations {
				constraint.Relations = append(constraint.Relations, ident(r.Name))
			}
			d.Members = append(d.Members, constraint)
		}
		e.definitions[t] = d
		e.file.Decls = append(e.file.Decls, d)
	}
	return e
}

func ident(name string) syntax.Ident { return syntax.Ident{Name: name} }

func typeRef(t schema.ParamType) *syntax.TypeRef {
	ref := &syntax.TypeRef{Name: ident(t.Name)}
	if t.Arg != nil {
		ref.Args = []*syntax.TypeRef{typeRef(*t.Arg)}
	}
	return ref
}

func memberOf(r *schema.Relation) syntax.Member {
	if r.IsPermission() {
		return &syntax.Permission{Name: ident(r.Name), Expr: treeOf(r.Expr)}
	}
	relation := &syntax.Relation{Name: ident(r.Name)}
	for _, a := range r.Allowed {
		allowed := &syntax.Allowed{Type: ident(a.Type.Name), Wildcard: a.Wildcard, Expiration: a.Expiration}
		if a.Relation != nil {
			allowed.Relation = new(ident(a.Relation.Name))
		}
		if a.Caveat != nil {
			allowed.Caveat = new(ident(a.Caveat.Name))
		}
		relation.Allowed = append(relation.Allowed, allowed)
	}
	return relation
}

func treeOf(x schema.Expr) syntax.Expr {
	switch x := x.(type) {
	case *schema.Ref:
		return &syntax.Name{Ident: ident(x.Relation.Name)}
	case *schema.ArrowExpr:
		return arrow(ident(x.Left.Name), x.All, ident(x.Right))
	case *schema.Union:
		return joinTrees('+', x.Of...)
	case *schema.Intersection:
		return joinTrees('&', x.Of...)
	case *schema.Exclusion:
		return joinTrees('-', x.Base, x.Minus)
	case *schema.Self:
		return &syntax.Self{}
	}
	return &syntax.Nil{}
}

func joinTrees(op byte, operands ...schema.Expr) syntax.Expr {
	joined := treeOf(operands[0])
	for _, operand := range operands[1:] {
		joined = &syntax.Binary{X: joined, Op: op, Y: treeOf(operand)}
	}
	return &syntax.Paren{X: joined}
}

func arrow(left syntax.Ident, all bool, right syntax.Ident) syntax.Expr {
	if all {
		return &syntax.Arrow{Left: left, Op: syntax.ArrowAll, Right: right}
	}
	return &syntax.Arrow{Left: left, Right: right}
}

// CompileCaveat returns the program that the schema already has.
func (e *extension) CompileCaveat(name string, _ []schema.Param, _ string) (schema.Program, []schema.CaveatFault) {
	return e.Schema.Caveat(name).Program, nil
}

func (e *extension) compile() (*schema.Schema, error) {
	return schema.CompileTree(e.file, schema.Options{Caveats: e})
}

func (e *extension) ident(name string) syntax.Ident {
	return syntax.Ident{Name: name, Pos: syntax.Pos{Line: e.line, Column: 1}}
}

// newName returns one that neither a schema nor a model can have.
func (e *extension) newName() string {
	e.count++
	return "property:" + strconv.Itoa(e.count)
}

func (e *extension) declare(t *schema.Type, name string, x syntax.Expr) {
	d := e.definitions[t]
	d.Members = append(d.Members, &syntax.Permission{Name: e.ident(name), Expr: x})
}

// add returns a set that is equal to an expression whose names exist.
func (e *extension) add(c claim, x *expr) witness.Set {
	tree := e.tree(c, x)
	if name, ok := tree.(*syntax.Name); ok {
		return witness.Set{Type: c.typ.Name, Name: name.Name}
	}
	set := witness.Set{Type: c.typ.Name, Name: e.newName()}
	e.declare(c.typ, set.Name, tree)
	return set
}

func (e *extension) tree(c claim, x *expr) syntax.Expr {
	if x.path != nil {
		return e.pathTree(c.typ, x.path, c.match)
	}
	return &syntax.Paren{X: &syntax.Binary{X: e.tree(c, x.x), Op: x.op, Y: e.tree(c, x.y)}}
}

// pathTree gives the rest of a chain of arrows a name, on each type that has its names.
func (e *extension) pathTree(t *schema.Type, steps []step, match string) syntax.Expr {
	name := steps[0].resolve(match)
	switch {
	case steps[0].links != nil:
		return &syntax.Name{Ident: e.tail([]*schema.Type{t}, steps, match)}
	case len(steps) > 1:
	case t.Relation(name) != nil:
		return &syntax.Name{Ident: e.ident(name)}
	case name == "self":
		return &syntax.Self{}
	default:
		return &syntax.Nil{}
	}
	left, _ := e.stored(t, steps[0].word, name)
	rest := steps[1:]
	if last := rest[0].resolve(match); len(rest) == 1 && !e.isKeyword(last) {
		return arrow(e.ident(left.Name), steps[0].all, e.ident(last))
	}
	return arrow(e.ident(left.Name), steps[0].all, e.tail(appendTargets(nil, left), rest, match))
}

// tail returns the name of a path, and declares it on those of some types that have the path.
func (e *extension) tail(types []*schema.Type, steps []step, match string) syntax.Ident {
	text := formatPath(steps, match)
	if e.tails[text] == "" {
		e.tails[text] = e.newName()
	}
	name := e.tails[text]
	for _, t := range types {
		set := witness.Set{Type: t.Name, Name: name}
		if e.added[set] || e.checkPath(t, steps, match) != nil {
			continue
		}
		e.added[set] = true
		if steps[0].links != nil {
			e.declare(t, name, e.repetitionTree(t, steps, match))
		} else {
			e.declare(t, name, e.pathTree(t, steps, match))
		}
	}
	return e.ident(name)
}

// repetitionTree makes (parent)*->rest a recursive permission: above = rest + parent->above.
func (e *extension) repetitionTree(t *schema.Type, steps []step, match string) syntax.Expr {
	var union syntax.Expr = &syntax.Nil{}
	if e.checkPath(t, steps[1:], match) == nil {
		union = e.pathTree(t, steps[1:], match)
	}
	for _, link := range steps[0].links {
		left, _ := e.stored(t, link, link.text)
		targets := appendTargets(nil, left)
		above := e.tail(targets, steps, match)
		if slices.ContainsFunc(targets, func(t *schema.Type) bool { return e.added[witness.Set{Type: t.Name, Name: above.Name}] }) {
			union = &syntax.Binary{X: union, Op: '+', Y: arrow(e.ident(left.Name), false, above)}
		}
	}
	return union
}
