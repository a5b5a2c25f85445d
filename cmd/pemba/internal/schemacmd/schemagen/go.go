package schemagen

import (
	"cmp"
	"fmt"
	"go/format"
	"regexp"
	"strings"

	"github.com/pemba-authz/pemba/schema"
)

// Go returns a source file of the package pkg, for use with package client.
// It fails if two declarations of the schema have the same Go name.
func Go(s *schema.Schema, pkg string) ([]byte, error) {
	g := &goFile{subjects: subjects(s), declared: map[string]string{}, interfaces: map[string]string{}}
	g.printf("%spackage %s\n\nimport %q\n", header, pkg, "github.com/pemba-authz/pemba/client")
	// Subject types claim their names before interfaces, which have an alternative.
	for _, sub := range g.subjects {
		g.declare(sub.goName(), sub.declaration())
	}
	for _, sub := range g.subjects {
		name, typ := sub.goName(), exported(sub.typ.Name)
		switch {
		case sub.wildcard:
			g.printf("\n// %s is the subject %s.\ntype %[1]s struct{}\n", name, sub)
		case sub.relation != nil:
			method := exported(sub.relation.Name) + "Set"
			g.declare(typ+"."+method, sub.declaration())
			g.printf("\n// %s is the userset %s of the object with this id.\ntype %[1]s string\n", name, sub)
			g.printf("\n// %s returns the userset %s.\nfunc (id %s) %[1]s() %[4]s { return %[4]s(id) }\n", method, sub, typ, name)
		default:
			g.definition(sub.typ)
		}
	}
	if g.err != nil {
		return nil, g.err
	}
	return format.Source(g.out)
}

type goFile struct {
	out        []byte
	subjects   []subject
	declared   map[string]string // Name or Type.Method, to its declaration in the schema
	interfaces map[string]string // list of subject types, to the name of its interface
	err        error             // the first collision
}

func (g *goFile) printf(format string, args ...any) { g.out = fmt.Appendf(g.out, format, args...) }

func (g *goFile) declare(name, declaration string) {
	if other, ok := g.declared[name]; ok && g.err == nil {
		g.err = fmt.Errorf("%s and %s both generate the Go name %s: rename one of them", other, declaration, name)
	}
	g.declared[name] = declaration
}

// comment starts a declaration with a summary, followed by the schema's comments.
func (g *goFile) comment(summary, doc string) {
	g.printf("\n// %s.\n", summary)
	for i, line := range commentLines(doc) {
		if i == 0 {
			g.printf("//\n")
		}
		// The space after // disables all directives except this one, which gofmt moves to the top.
		if strings.HasPrefix(line, "+build") {
			line = `\` + line
		}
		g.printf("// %s\n", line)
	}
}

func (g *goFile) definition(t *schema.Type) {
	typ := exported(t.Name)
	g.comment(typ+" is the id of an object of type "+t.Name, t.Doc)
	g.printf("type %s string\n", typ)
	g.comment("Object returns the object with this id", "")
	g.printf("func (id %s) Object() client.Object { return client.Object{Type: %q, ID: string(id)} }\n", typ, t.Name)
	for _, r := range t.Members {
		if !r.IsPermission() {
			g.relationship(typ, r)
		}
		g.queries(typ, r)
	}
}

func (g *goFile) relationship(typ string, r *schema.Relation) {
	method := exported(r.Name)
	if method == "Object" {
		method = "ObjectRelation"
	}
	g.declare(typ+"."+method, declaration(r))
	param := g.sealed(typ+method, r, writable(r))
	g.comment(method+" returns a relationship in "+r.String(), r.Doc)
	g.printf("func (id %s) %s(s %s) client.Relationship {\n", typ, method, param)
	g.printf("return client.Relationship{Resource: id.Object(), Relation: %q, Subject: s.%s()}\n}\n", r.Name, unexported(param))
}

func (g *goFile) queries(typ string, r *schema.Relation) {
	method := "Can" + exported(r.Name)
	lookup := plural(typ) + "With" + exported(r.Name)
	g.declare(typ+"."+method, declaration(r))
	g.declare(lookup, declaration(r))
	param := g.sealed(typ+method, r, checkable(r, g.subjects))
	g.comment(method+" returns a check of "+r.String(), r.Doc)
	g.printf("func (id %s) %s(s %s) client.Query {\n", typ, method, param)
	g.printf("return client.Query{Resource: id.Object(), Permission: %q, Subject: s.%s()}\n}\n", r.Name, unexported(param))
	g.comment(lookup+" returns a lookup of the resources on which s has "+r.String(), "")
	g.printf("func %s(s %s) client.Lookup[%s] {\n", lookup, param, typ)
	g.printf("return client.Lookup[%s]{Type: %q, Permission: %q, Subject: s.%s()}\n}\n", typ, r.Type.Name, r.Name, unexported(param))
}

// sealed returns the interface that exactly the types in set implement. The first use declares it.
func (g *goFile) sealed(name string, r *schema.Relation, set []subject) string {
	list := join(set, ", ", subject.goName)
	if known, ok := g.interfaces[list]; ok {
		return known
	}
	if g.declared[name] != "" { // typically by the userset of r
		name += "Subject"
	}
	g.declare(name, declaration(r))
	g.interfaces[list] = name
	g.comment(name+" is implemented by "+cmp.Or(list, "no type"), "")
	g.printf("type %s interface{ %s() client.Subject }\n", name, unexported(name))
	for _, s := range set {
		fields := "ID: string(id)"
		if s.wildcard {
			fields = "Wildcard: true"
		} else if s.relation != nil {
			fields += fmt.Sprintf(", Relation: %q", s.relation.Name)
		}
		g.printf("\nfunc (id %s) %s() client.Subject { return client.Subject{Type: %q, %s} }\n", s.goName(), unexported(name), s.typ.Name, fields)
	}
	return name
}

func (s subject) goName() string {
	if s.wildcard {
		return exported(s.typ.Name) + "Wildcard"
	}
	return exported(s.String())
}

func (s subject) declaration() string {
	switch {
	case s.wildcard:
		return "wildcard " + s.String()
	case s.relation != nil:
		return "userset " + s.String()
	}
	return "definition " + s.String()
}

func declaration(r *schema.Relation) string {
	if r.IsPermission() {
		return "permission " + r.String()
	}
	return "relation " + r.String()
}

// exported converts acme/user_group#member to AcmeUserGroupMember. Schema names are ASCII and
// begin with a letter, so the result is an identifier and never a keyword.
func exported(name string) string {
	var b strings.Builder
	for word := range strings.FieldsFuncSeq(name, func(r rune) bool { return strings.ContainsRune("_/#", r) }) {
		b.WriteString(strings.ToUpper(word[:1]) + word[1:])
	}
	return b.String()
}

func unexported(name string) string { return strings.ToLower(name[:1]) + name[1:] }

var (
	sibilantEnding   = regexp.MustCompile(`([sxz]|[cs]h)$`)
	consonantYEnding = regexp.MustCompile(`[^aeiou]y$`)
)

// plural applies only the regular English rules, so that names are predictable.
func plural(name string) string {
	switch {
	case sibilantEnding.MatchString(name):
		return name + "es"
	case consonantYEnding.MatchString(name):
		return strings.TrimSuffix(name, "y") + "ies"
	}
	return name + "s"
}
