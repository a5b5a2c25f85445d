package schema

import (
	"strings"
	"unicode/utf8"

	"github.com/pemba-authz/pemba/schema/syntax"
)

// declared is a declaration of a name.
type declared struct {
	kind string
	at   place
}

// partial is a partial, with its members once it has been expanded.
type partial struct {
	u        *unit
	decl     *syntax.Definition
	members  []source
	expanded bool
	open     bool // being expanded: to meet it again is a cycle
	whole    bool // every partial that it spreads was found
}

// declare registers every name at file level and compiles the caveats.
func (c *compiler) declare() {
	for _, u := range c.units {
		for _, d := range u.file.Decls {
			switch d := d.(type) {
			case *syntax.Definition:
				c.declareDefinition(u, d)
			case *syntax.Caveat:
				if c.take("caveat", place{u, d.Name.Pos}, d.Name.Name) {
					c.declareCaveat(u, d)
				}
			}
		}
	}
	c.s.sorted = sortedByName(c.s.types)
	c.s.caveatSet = sortedByName(c.s.caveats)
}

func (c *compiler) declareDefinition(u *unit, d *syntax.Definition) {
	kind := "definition"
	if d.Partial {
		kind = "partial"
	}
	if !c.take(kind, place{u, d.Name.Pos}, d.Name.Name) {
		c.partly[d.Name.Name] = true
		return
	}
	if d.Partial {
		c.partials[d.Name.Name] = &partial{u: u, decl: d}
		return
	}
	c.s.types[d.Name.Name] = &Type{
		Name:   d.Name.Name,
		Doc:    docText(withoutStatements(d.Doc)),
		Pos:    d.Name.Pos,
		byName: map[string]*Relation{},
		index:  len(c.s.types),
	}
}

// take reserves a name at file level, and reports a name that is already taken. An
// empty name is one that the parser could not read, and has reported.
func (c *compiler) take(kind string, at place, name string) bool {
	if name == "" {
		return false
	}
	old, taken := c.decls[name]
	if !taken {
		c.decls[name] = declared{kind, at}
		return true
	}
	c.nameTaken(syntax.ParseError, name, declared{kind, at}, old)
	return false
}

// nameTaken reports a declaration whose name an earlier one has.
func (c *compiler) nameTaken(k syntax.Kind, name string, d, old declared) {
	if d.kind == old.kind {
		c.fault(d.at, k, "%s %s is declared twice: first %s", d.kind, syntax.Quote(name), old.at)
	} else {
		c.fault(d.at, k, "%s is the name of a %s and of a %s: the other one is declared %s", syntax.Quote(name), old.kind, d.kind, old.at)
	}
}

// String says where the place is, for messages: "at line 3, column 1".
func (p place) String() string {
	if p.u.from != nil {
		return "at " + p.pos.String() + " of " + syntax.Quote(p.u.path)
	}
	return "at " + p.pos.String()
}

// declareCaveat compiles one caveat.
func (c *compiler) declareCaveat(u *unit, d *syntax.Caveat) {
	cav := &Caveat{Name: d.Name.Name, Doc: docText(withoutStatements(d.Doc)), Body: d.Body, Pos: d.Name.Pos}
	c.s.caveats[cav.Name] = cav
	if len(d.Params) > maxParams {
		c.parseFault(place{u, cav.Pos}, "caveat %s has %d parameters, at most %d are allowed", syntax.Quote(cav.Name), len(d.Params), maxParams)
		return
	}
	sound := true
	named := make(map[string]bool, len(d.Params))
	for _, p := range d.Params {
		if p == nil || p.Name.Name == "" || p.Type == nil {
			sound = false
			continue
		}
		if named[p.Name.Name] {
			c.parseFault(place{u, p.Name.Pos}, "caveat %s has a duplicate parameter %s", syntax.Quote(cav.Name), syntax.Quote(p.Name.Name))
			sound = false
			continue
		}
		named[p.Name.Name] = true
		t, ok := c.paramType(u, p.Type)
		sound = sound && ok
		cav.Params = append(cav.Params, Param{Name: p.Name.Name, Type: t, Pos: p.Name.Pos})
	}
	switch {
	case !sound || !d.BodyPos.IsValid() || utf8.RuneCountInString(d.Body) > syntax.MaxCEL: // reported by the parser
	case c.o.Caveats == nil:
		c.parseFault(place{u, cav.Pos}, "caveat %s cannot be compiled here: caveats are not supported", syntax.Quote(cav.Name))
	default:
		c.compileBody(u, d, cav)
	}
}

func (c *compiler) compileBody(u *unit, d *syntax.Caveat, cav *Caveat) {
	body := d.CEL()
	c.s.caveatComments = c.s.caveatComments || body != d.Body
	program, faults := c.o.Caveats.CompileCaveat(cav.Name, cav.Params, body)
	for _, f := range faults {
		at := d.BodyPos.After(cav.Body[:min(max(f.Offset, 0), len(cav.Body))])
		c.parseFault(place{u, at}, "caveat %s: %s", syntax.Quote(cav.Name), f.Msg)
	}
	if len(faults) > 0 {
		return
	}
	cav.Program = program
	for _, p := range cav.Params {
		if !program.Uses(p.Name) {
			c.typeFault(place{u, p.Pos}, "parameter %s of caveat %s is not used in its body: remove it", syntax.Quote(p.Name), syntax.Quote(cav.Name))
		}
	}
}

// CaveatComments reports whether the body of a caveat has a block comment, which clusters
// before version 6 refuse.
func (s *Schema) CaveatComments() bool { return s.caveatComments }

// paramTypes are the types of caveat parameters, with the number of their
// arguments.
var paramTypes = []struct {
	name string
	args int
}{
	{"any", 0}, {"bool", 0}, {"bytes", 0}, {"double", 0}, {"duration", 0}, {"int", 0}, {"ipaddress", 0},
	{"list", 1}, {"map", 1}, {"string", 0}, {"timestamp", 0}, {"uint", 0},
}

func (c *compiler) paramType(u *unit, t *syntax.TypeRef) (ParamType, bool) {
	at := place{u, t.Name.Pos}
	known := make([]string, len(paramTypes))
	for i, k := range paramTypes {
		known[i] = k.name
		if k.name != t.Name.Name {
			continue
		}
		if len(t.Args) != k.args {
			if k.args == 1 {
				c.parseFault(at, "type %s takes one argument, the element type: %s<string>", k.name, k.name)
			} else {
				c.parseFault(at, "type %s takes no argument", k.name)
			}
			return ParamType{}, false
		}
		p := ParamType{Name: k.name}
		if k.args == 0 {
			return p, true
		}
		arg, ok := c.paramType(u, t.Args[0])
		p.Arg = &arg
		return p, ok
	}
	near := syntax.Nearest(t.Name.Name, known)
	defer c.fix(at, len(c.errs), near)
	if near == "" {
		c.parseFault(at, "unknown parameter type %s; the types are %s", syntax.Quote(t.Name.Name), strings.Join(known, ", "))
	} else if t.Name.Name != "" {
		c.parseFault(at, "unknown parameter type %s; did you mean %q?", syntax.Quote(t.Name.Name), near)
	}
	return ParamType{}, false
}
