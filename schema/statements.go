package schema

import (
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/schema/syntax"
)

// Statement is a comment that states a property or an assumption. The compiler only collects them,
// so that a stored schema always compiles, whatever they say.
type Statement struct {
	Type string // in whose definition it stands; "" outside all definitions
	Text string // without the comment's marker, on one line

	File string     // the path of the import that has it; "" for the compiled text
	Pos  syntax.Pos // of the first character of Text

	within *place // nil unless the compiler has found it
	inDoc  bool   // Canonical prints it as part of a Doc
}

// Statements returns the properties and assumptions in source order. One in a partial is repeated for
// each definition that includes it. The caller must not change the slice.
func (s *Schema) Statements() []Statement { return s.statements }

// Error returns an error about the text from an offset on. As in the compiler's errors, one in an
// imported file stands at the import.
func (s *Statement) Error(offset int, message string) *syntax.Error {
	pos := s.Pos.After(s.Text[:offset])
	if s.within == nil {
		return &syntax.Error{Pos: pos, Kind: syntax.TypeError, Msg: message}
	}
	return place{s.within.u, pos}.note(syntax.TypeError, message)
}

// collectStatements gives each statement to the definition around it.
func (c *compiler) collectStatements() {
	inside := map[*syntax.Definition][]Statement{}
	for _, u := range c.units {
		decls := u.file.Decls
		for _, comment := range u.file.Comments {
			for len(decls) > 1 && decls[1].Position().Offset < comment.Pos.Offset {
				decls = decls[1:]
			}
			for _, span := range comment.Statements() {
				statement := Statement{Text: comment.Text[span.Start:span.End], File: u.path, Pos: comment.Pos.After(comment.Text[:span.Start]), within: &place{u: u}}
				d := definitionAround(decls, comment)
				if d == nil {
					c.s.statements = append(c.s.statements, statement)
					continue
				}
				statement.inDoc = documentsMember(d, comment)
				inside[d] = append(inside[d], statement)
			}
		}
	}
	if len(inside) == 0 {
		return
	}
	for _, u := range c.units {
		for _, decl := range u.file.Decls {
			if d, ok := decl.(*syntax.Definition); ok && !d.Partial {
				c.addStatements(d.Name.Name, d, inside, map[*syntax.Definition]bool{})
			}
		}
	}
}

// definitionAround examines the first of the declarations.
func definitionAround(decls []syntax.Decl, c *syntax.Comment) *syntax.Definition {
	if len(decls) == 0 {
		return nil
	}
	d, ok := decls[0].(*syntax.Definition)
	if !ok || c.Pos.Offset < d.Pos.Offset || c.Pos.Offset > d.Close.Offset {
		return nil
	}
	return d
}

func documentsMember(d *syntax.Definition, c *syntax.Comment) bool {
	return slices.ContainsFunc(d.Members, func(member syntax.Member) bool {
		switch m := member.(type) {
		case *syntax.Relation:
			return slices.Contains(m.Doc, c)
		case *syntax.Permission:
			return slices.Contains(m.Doc, c)
		case *syntax.Constraint:
			return slices.Contains(m.Doc, c)
		}
		return false
	})
}

func (c *compiler) addStatements(typeName string, d *syntax.Definition, inside map[*syntax.Definition][]Statement, seen map[*syntax.Definition]bool) {
	if seen[d] {
		return
	}
	seen[d] = true
	for _, member := range d.Members {
		if spread, ok := member.(*syntax.Spread); ok && c.partials[spread.Name.Name] != nil {
			c.addStatements(typeName, c.partials[spread.Name.Name].decl, inside, seen)
		}
	}
	for _, statement := range inside[d] {
		statement.Type = typeName
		c.s.statements = append(c.s.statements, statement)
	}
}

// withoutStatements returns the Doc of a declaration. A statement above it concerns all types.
func withoutStatements(doc []*syntax.Comment) (rest []*syntax.Comment) {
	for _, c := range doc {
		spans := c.Statements()
		prose := *c
		for _, span := range slices.Backward(spans) {
			prose.Text = prose.Text[:span.Start] + prose.Text[span.End:]
		}
		if spans == nil || strings.Trim(prose.Text, "/* \t\r\n") != "" {
			rest = append(rest, &prose)
		}
	}
	return rest
}

// statementLines returns by type the statements that Canonical would otherwise lose.
func (s *Schema) statementLines() map[string][]string {
	lines := map[string][]string{}
	for _, statement := range s.statements {
		if !statement.inDoc {
			lines[statement.Type] = append(lines[statement.Type], "// "+statement.Text)
		}
	}
	return lines
}
