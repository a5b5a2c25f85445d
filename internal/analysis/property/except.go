package property

import (
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// exception leaves claims out of a statement. Both fields are patterns.
type exception struct{ typ, permission string }

func (e exception) covers(typ, permission string) bool {
	return matches(e.typ, typ) && matches(e.permission, permission)
}

// exceptionOf reads TYPE#NAME, NAME or TYPE. It refuses one that is misspelled, or that would exempt a
// later permission of its name. Only TYPE#NAME may name a type that a team has yet to add.
func (m *Model) exceptionOf(s *statement, w word, types []*schema.Type, isGeneral bool) (exception, *fault) {
	typ, permission, isQualified := strings.Cut(w.text, "#")
	named := func(t *schema.Type) bool { return matches(typ, m.typeName(t)) }
	switch {
	case isQualified:
		types = slices.DeleteFunc(slices.Clone(m.Schema.Types()), func(t *schema.Type) bool { return !named(t) })
	case isGeneral && slices.ContainsFunc(types, named) && !m.selects(s, w.text):
		return exception{typ, "*"}, nil
	default:
		typ = "*"
		permission = w.text
	}
	hasMatch := func(t *schema.Type) bool {
		return slices.ContainsFunc(t.Members, func(r *schema.Relation) bool { return matches(permission, r.Name) })
	}
	switch {
	case isQualified && permission == "*":
	case !isQualified && isGeneral && !slices.ContainsFunc(types, hasMatch):
		return exception{}, faultAt(w, "the exception %s matches no permission or type: correct or remove it, or write %s#* for a type that is added elsewhere", syntax.Quote(w.text), w.text)
	case s.pattern.text == "":
		return exception{}, faultAt(w, "the exception %s leaves out permissions of a pattern such as *, but the statement has none", syntax.Quote(w.text))
	case len(types) > 0 && !slices.ContainsFunc(types, hasMatch):
		return exception{}, faultAt(w, "the exception %s matches no permission: correct or remove it", syntax.Quote(w.text))
	}
	return exception{typ, permission}, nil
}

// selects reports whether a bare exception matches a permission of a statement's pattern. It then
// means that permission, even if a type has the same name.
func (m *Model) selects(s *statement, name string) bool {
	return s.pattern.text != "" && slices.ContainsFunc(m.Schema.Relations(), func(r *schema.Relation) bool {
		return r.IsPermission() && matches(name, r.Name) && matches(s.pattern.text, r.Name)
	})
}

// exceptionsFor returns what a statement must add to except, so that it has none of some gaps.
func (m *Model) exceptionsFor(r *resolved, gaps []gap) (texts []string) {
	isClaimed := map[*schema.Type]bool{}
	for _, c := range r.claims {
		isClaimed[c.typ] = true
	}
	for i, g := range gaps {
		name := m.typeName(g.typ)
		switch {
		case isClaimed[g.typ]:
			texts = append(texts, m.about(g.claim))
		case i > 0 && gaps[i-1].typ == g.typ:
		case m.selects(r.statement, name):
			texts = append(texts, name+"#*")
		default:
			texts = append(texts, name)
		}
	}
	return texts
}
