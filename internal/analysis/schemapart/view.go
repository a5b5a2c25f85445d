// Package schemapart reads and replaces one team's part of a shared schema. view.go selects
// what the team sees, join.go merges its text with the stored schema, complete.go compiles
// a part without the rest, and merge.go compiles several together.
package schemapart

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// Names selects definitions and caveats, which share one namespace.
type Names func(name string) bool

// Visible extends a selection by the caveats that its definitions use.
func Visible(s *schema.Schema, selected Names) Names {
	used := map[string]bool{}
	for _, r := range s.Relations() {
		for _, a := range r.Allowed {
			if a.Caveat != nil && selected(r.Type.Name) {
				used[a.Caveat.Name] = true
			}
		}
	}
	return func(name string) bool { return used[name] || selected(name) }
}

// Text returns the canonical text of the selected declarations, or "" if there are none. It
// omits the statements outside all definitions, which may name any other.
func Text(s *schema.Schema, selected Names) (string, error) {
	texts, err := declarations(s)
	if err != nil {
		return "", err
	}
	return assemble(s, selected, "", texts), nil
}

// declarations splits the canonical text by name.
func declarations(s *schema.Schema) (map[string]string, error) {
	text := s.Canonical()
	file, faults := syntax.Parse(text)
	if len(faults) > 0 { // the faults may quote any team's text
		return nil, tooLarge()
	}
	texts := map[string]string{}
	start := 0
	general := General(s) // precedes the first declaration
	for _, d := range file.Decls {
		if name := declared(d).Name; name != "" {
			texts[name] = strings.TrimSpace(strings.TrimPrefix(strings.TrimSpace(text[start:endOf(d)]), general))
			general = ""
		}
		start = endOf(d)
	}
	return texts, nil
}

// endOf returns the offset after a declaration, or 0 for an import.
func endOf(d syntax.Decl) int {
	switch d := d.(type) {
	case *syntax.Use:
		return d.Flag.Pos.Offset + len(d.Flag.Name)
	case *syntax.Definition:
		return d.Close.Offset + 1
	case *syntax.Caveat:
		return d.Close.Offset + 1
	}
	return 0
}

func tooLarge() error {
	return &ConflictError{fmt.Sprintf("the canonical form of the whole schema exceeds a limit, such as its size of %d bytes", syntax.MaxText)}
}

// assemble puts the selected texts in the canonical order of s, after the flags that they need and
// the general statements.
func assemble(s *schema.Schema, selected Names, general string, texts map[string]string) string {
	flags, blocks := collect(s, selected, texts)
	if general != "" {
		blocks = slices.Insert(blocks, 0, general)
	}
	if len(flags) > 0 {
		blocks = slices.Insert(blocks, 0, "use "+strings.Join(flags, "\nuse "))
	}
	return strings.Join(blocks, "\n\n")
}

func collect(s *schema.Schema, selected Names, texts map[string]string) (flags, blocks []string) {
	for _, c := range s.Caveats() {
		if selected(c.Name) {
			blocks = append(blocks, texts[c.Name])
		}
	}
	needed := map[string]bool{}
	for _, t := range s.Types() {
		if selected(t.Name) {
			blocks = append(blocks, texts[t.Name])
			addFlags(needed, t)
		}
	}
	return slices.DeleteFunc([]string{"self", "expiration", "constraint"}, func(f string) bool { return !needed[f] }), blocks
}

func addFlags(needed map[string]bool, t *schema.Type) {
	if len(t.Constraints) > 0 {
		needed["constraint"] = true
	}
	for _, r := range t.Members {
		if slices.ContainsFunc(r.Allowed, func(a *schema.Allowed) bool { return a.Expiration }) {
			needed["expiration"] = true
		}
		leaves(func(*schema.Self) { needed["self"] = true }, r.Expr)
	}
}

// leaves visits the operands of type T.
func leaves[T schema.Expr](visit func(T), exprs ...schema.Expr) {
	for _, x := range exprs {
		switch x := x.(type) {
		case *schema.Union:
			leaves(visit, x.Of...)
		case *schema.Intersection:
			leaves(visit, x.Of...)
		case *schema.Exclusion:
			leaves(visit, x.Base, x.Minus)
		case T:
			visit(x)
		}
	}
}

// declared returns the name of a definition or caveat, and an empty one for anything else.
func declared(d syntax.Decl) syntax.Ident {
	switch d := d.(type) {
	case *syntax.Definition:
		if !d.Partial {
			return d.Name
		}
	case *syntax.Caveat:
		return d.Name
	}
	return syntax.Ident{}
}

func defines(s *schema.Schema, name string) bool { return s.Type(name) != nil || s.Caveat(name) != nil }

// Changed returns the name of the definition or caveat that a change belongs to.
func Changed(c schema.Change) string {
	if c.Type != nil {
		return c.Type.Name
	}
	return c.Caveat.Name
}
