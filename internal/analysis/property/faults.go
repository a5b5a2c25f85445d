package property

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/schema/syntax"
)

func faultsOf(gaps []gap) (all []*fault) {
	for _, g := range gaps {
		all = append(all, g.faults...)
	}
	return all
}

// nearestOf returns the gap whose type has the most names of the statement.
func nearestOf(gaps []gap) gap {
	return slices.MinFunc(gaps, func(a, b gap) int {
		return cmp.Or(len(a.faults)-len(b.faults), b.faults[0].offset-a.faults[0].offset)
	})
}

// escaped describes the gaps of a property, with the exceptions that would close them.
func (m *Model) escaped(r *resolved, gaps []gap) *fault {
	f := m.join(faultsOf(gaps))
	remedy := "end it with: except"
	if r.except != nil {
		remedy = "add to its exceptions:"
	}
	f.message = fmt.Sprintf("it cannot apply to every type: %s. Use the same names everywhere, or %s %s",
		f.message, remedy, strings.Join(m.exceptionsFor(r, gaps), ", "))
	return f
}

// join returns one fault with the messages of several, at the place of the first. Types that lack the
// same names share a clause.
func (m *Model) join(faults []*fault) *fault {
	var clauses []string
	var types []*schema.Type
	lacks := map[*schema.Type][]string{}
	for _, f := range faults {
		switch {
		case f.typ == nil && !slices.Contains(clauses, f.message):
			clauses = append(clauses, f.message)
		case f.typ != nil && !slices.Contains(lacks[f.typ], f.name):
			if lacks[f.typ] == nil {
				types = append(types, f.typ)
			}
			lacks[f.typ] = append(lacks[f.typ], f.name)
		}
	}
	var lists []string
	lacking := map[string][]string{} // the names of the types, by their list
	for _, t := range types {
		list := describeLacking(t, lacks[t])
		if lacking[list] == nil {
			lists = append(lists, list)
		}
		lacking[list] = append(lacking[list], m.typeName(t))
	}
	for _, list := range lists {
		verb := "has"
		if len(lacking[list]) > 1 {
			verb = "have"
		}
		clauses = append(clauses, fmt.Sprintf("%s %s no relation or permission %s", firstOf(lacking[list]), verb, list))
	}
	return &fault{offset: faults[0].offset, message: strings.Join(clauses, "; ")}
}

// describeLacking quotes names. For a single one, it also suggests what may be meant.
func describeLacking(t *schema.Type, names []string) string {
	var quoted []string
	for _, name := range names {
		quoted = append(quoted, syntax.Quote(name))
	}
	if len(names) > 1 {
		return strings.Join(quoted, ", ")
	}
	var known []string
	for _, r := range t.Members {
		known = append(known, strings.TrimSuffix(r.Name, directMark))
	}
	if near := syntax.Nearest(names[0], known); near != "" {
		return fmt.Sprintf("%s (did you mean %s?)", quoted[0], syntax.Quote(near))
	}
	return quoted[0]
}
