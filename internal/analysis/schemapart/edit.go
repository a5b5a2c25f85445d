package schemapart

import (
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// Only blanks the definitions and caveats that are not selected, so that the others keep their
// positions, and returns the names of those that remain. A text with syntax errors is unchanged.
func Only(text string, selected Names) (_ string, names []string) {
	file, faults := syntax.Parse(text)
	out := []byte(text)
	start := 0
	for _, d := range file.Decls {
		end := max(start, endOf(d))
		if name := declared(d).Name; name != "" && selected(name) {
			names = append(names, name)
		} else if name != "" && len(faults) == 0 {
			for i := start; i < end; i++ {
				if out[i] != '\n' {
					out[i] = ' '
				}
			}
		}
		start = end
		if len(faults) == 0 && strings.HasPrefix(text[end:], ";") {
			start++
		}
	}
	return string(out), names
}

// Rename replaces the name of a relation or permission throughout s, and drops the old name if
// it is an alias of the new one. Afterwards, s is valid only for schema.Diff.
func Rename(s *schema.Schema, typ, from, to string) {
	old := s.Relation(typ, from)
	if old == nil {
		return
	}
	if ref, ok := old.Expr.(*schema.Ref); ok && ref.Relation.Name == to {
		old.Type.Members = slices.DeleteFunc(slices.Clone(old.Type.Members), func(r *schema.Relation) bool { return r == old })
	}
	old.Name = to
	for _, r := range s.Relations() {
		leaves(func(x *schema.ArrowExpr) {
			if slices.Contains(x.Targets, old) {
				x.Right = to
			}
		}, r.Expr)
	}
}
