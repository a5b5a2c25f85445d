package property

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// maxClaims bounds what patterns can make of the statements of one schema.
const maxClaims = 100_000

// claim is a statement for one type, and for one permission of its pattern.
type claim struct {
	typ   *schema.Type
	match string // "" without a pattern
}

// resolved is a statement whose names all exist.
type resolved struct {
	*statement
	subjectTypes []string // as stored; nil for all
	claims       []claim  // at least one
	skipped      []string // the types with permissions that lack one of its names
}

// resolve parses a statement, and lists its claims.
func (m *Model) resolve(source *schema.Statement) (*resolved, *fault) {
	s, f := parse(source.Text, m.isOpenFGA())
	if f != nil {
		f.message += "; if this comment is prose, double its marker"
		return nil, f
	}
	r := &resolved{statement: s}
	for _, subject := range s.subjects {
		if m.Schema.Type(m.Prefix+subject.text) == nil {
			return nil, faultAt(subject, "the type %s is not defined", syntax.Quote(subject.text))
		}
		r.subjectTypes = append(r.subjectTypes, m.Prefix+subject.text)
	}
	types := m.Schema.Types()
	if source.Type != "" {
		t := m.Schema.Type(m.Prefix + source.Type)
		if t == nil {
			return nil, faultAt(s.name, "the type %s is not defined", syntax.Quote(source.Type))
		}
		types = []*schema.Type{t}
	}
	var lacking *fault // of the type that has the most of its names
	for _, t := range types {
		claims, f := m.claimsOf(s, t)
		r.claims = append(r.claims, claims...)
		if f != nil && slices.ContainsFunc(t.Members, (*schema.Relation).IsPermission) {
			r.skipped = append(r.skipped, m.typeName(t))
		}
		if f != nil && (lacking == nil || f.offset > lacking.offset) {
			lacking = f
		}
	}
	switch {
	case lacking != nil && source.Type != "":
		return nil, lacking
	case lacking != nil && len(r.claims) == 0:
		return nil, &fault{lacking.offset, "no type has all names of the statement: " + lacking.message}
	case len(r.claims) == 0:
		return nil, faultAt(s.pattern, "%s leaves no permission, so the statement says nothing", s.pattern.text)
	}
	return r, checkExceptions(s, types)
}

// claimsOf returns the claims for which a type has all names, and a fault if it lacks one.
func (m *Model) claimsOf(s *statement, t *schema.Type) (claims []claim, lacking *fault) {
	if s.function.text == atMostOne {
		only := s.operands[0].path
		if len(only) != 1 || s.pattern.text != "" || s.subjects != nil {
			return nil, faultAt(s.function, "at_most_one takes the name of one relation, and no type of subjects")
		}
		if _, f := m.stored(t, only[0].word, only[0].text); f != nil {
			return nil, f
		}
		return []claim{{typ: t}}, nil
	}
	for _, match := range matchesOf(s, t) {
		var f *fault
		for _, operand := range s.operands {
			if f == nil {
				f = m.checkNames(t, operand, match)
			}
		}
		if f == nil {
			claims = append(claims, claim{t, match})
		} else if lacking == nil {
			lacking = f
		}
	}
	return claims, lacking
}

func matchesOf(s *statement, t *schema.Type) (names []string) {
	if s.pattern.text == "" {
		return []string{""}
	}
	for _, r := range t.Members {
		isExcepted := slices.ContainsFunc(s.except, func(w word) bool { return matches(w.text, r.Name) })
		if r.IsPermission() && matches(s.pattern.text, r.Name) && !isExcepted {
			names = append(names, r.Name)
		}
	}
	return names
}

// matches lets a star stand for any text, also for a slash in the name of an OpenFGA relation.
func matches(pattern, name string) bool {
	found, _ := path.Match(strings.ReplaceAll(pattern, "/", " "), strings.ReplaceAll(name, "/", " ")) // a token is a valid pattern
	return found
}

// checkExceptions refuses one that is misspelled, or that would exempt a later permission of its name.
func checkExceptions(s *statement, types []*schema.Type) *fault {
	for _, exception := range s.except {
		isMatch := func(r *schema.Relation) bool { return matches(exception.text, r.Name) }
		if !slices.ContainsFunc(types, func(t *schema.Type) bool { return slices.ContainsFunc(t.Members, isMatch) }) {
			return faultAt(exception, "the exception %s matches no permission: correct or remove it", syntax.Quote(exception.text))
		}
	}
	return nil
}

func (m *Model) checkNames(t *schema.Type, x *expr, match string) *fault {
	if x.path != nil {
		return m.checkPath(t, x.path, match)
	}
	if f := m.checkNames(t, x.x, match); f != nil {
		return f
	}
	return m.checkNames(t, x.y, match)
}

// checkPath accepts an arrow if one of the types that it leads to has the rest, as the compiler does.
func (m *Model) checkPath(t *schema.Type, steps []step, match string) *fault {
	types := []*schema.Type{t}
	for i, s := range steps {
		name := s.resolve(match)
		var next []*schema.Type
		var lacking *fault
		found := false
		for _, t := range types {
			targets, f := m.follow(t, s.word, name, i == len(steps)-1)
			found = found || f == nil
			if lacking == nil {
				lacking = f
			}
			for _, target := range targets {
				if !slices.Contains(next, target) {
					next = append(next, target)
				}
			}
		}
		if !found {
			return lacking
		}
		types = next
	}
	return nil
}

// follow returns the types to which a step leads.
func (m *Model) follow(t *schema.Type, at word, name string, isLast bool) (targets []*schema.Type, _ *fault) {
	if isLast {
		if t.Relation(name) == nil && !m.isKeyword(name) {
			return nil, m.undefined(t, at, name)
		}
		return nil, nil
	}
	left, f := m.stored(t, at, name)
	if f != nil {
		return nil, f
	}
	for _, a := range left.Allowed {
		targets = append(targets, a.Type)
	}
	return targets, nil
}

func (m *Model) isKeyword(name string) bool {
	return !m.isOpenFGA() && (name == "nil" || name == "self")
}

// stored returns the relation that has the relationships of a name.
func (m *Model) stored(t *schema.Type, at word, name string) (*schema.Relation, *fault) {
	r := t.Relation(name)
	if r == nil {
		return nil, m.undefined(t, at, name)
	}
	if ref, isAlias := r.Expr.(*schema.Ref); isAlias && m.isOpenFGA() && ref.Relation.Name == name+directMark {
		r = ref.Relation
	}
	if r.IsPermission() {
		return nil, faultAt(at, "%s of %s is computed, but a relation with relationships is needed here", syntax.Quote(name), m.typeName(t))
	}
	return r, nil
}

func (m *Model) undefined(t *schema.Type, at word, name string) *fault {
	var known []string
	for _, r := range t.Members {
		known = append(known, strings.TrimSuffix(r.Name, directMark))
	}
	message := fmt.Sprintf("%s has no relation or permission %s", m.typeName(t), syntax.Quote(name))
	if near := syntax.Nearest(name, known); near != "" {
		message += fmt.Sprintf("; did you mean %s?", syntax.Quote(near))
	}
	return &fault{at.offset, message}
}
