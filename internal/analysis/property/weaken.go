package property

import (
	"fmt"
	"slices"

	"github.com/pemba-authz/pemba/schema"
)

// Weakening is an edit after which a proof promises less.
type Weakening struct {
	Statement schema.Statement
	IsAdded   bool // it is an assumption of the later model, and otherwise a property of the earlier one
	Message   string
}

// Weakenings returns the properties that a later model no longer states in full, and the assumptions
// that the earlier one did not make. It compares their text, apart from names and layout, so an operand
// that is rewritten counts too. Invalid statements state nothing.
func Weakenings(before, after *Model) (all []Weakening) {
	earlier := before.valid()
	later := after.valid()
	for _, s := range earlier {
		if s.assumed {
			continue
		}
		// The properties of a type that is removed have nothing left to protect.
		if slices.ContainsFunc(s.claims, after.has) && !s.isCovered(later, after.has) {
			all = append(all, Weakening{Statement: s.source, Message: fmt.Sprintf("the property %s is removed, weakened or rewritten", s.title())})
		}
	}
	for _, s := range later {
		// One that only extends to a new type or permission was made before.
		if s.assumed && !s.isCovered(earlier, before.has) {
			all = append(all, Weakening{Statement: s.source, IsAdded: true, Message: fmt.Sprintf("the assumption %s is added or widened", s.title())})
		}
	}
	return all
}

// has reports whether a model has the type and the permission of another's claim.
func (m *Model) has(c claim) bool {
	t := m.Schema.Type(c.typ.Name)
	return t != nil && (c.match == "" || t.Relation(c.match) != nil)
}

// stated is a valid statement.
type stated struct {
	*resolved
	source schema.Statement
	prefix string // of its model
}

func (m *Model) valid() (all []stated) {
	for _, source := range m.Statements {
		if r, f := m.resolve(&source); f == nil {
			all = append(all, stated{r, source, m.Prefix})
		}
	}
	return all
}

func (s stated) title() string {
	if s.source.Type == "" {
		return s.name.text
	}
	return s.source.Type + "#" + s.name.text
}

// isCovered reports whether one of some statements says at least as much, for the claims that count, and
// also for the types and permissions that may be added later.
func (s stated) isCovered(others []stated, counts func(claim) bool) bool {
	return slices.ContainsFunc(others, func(other stated) bool {
		sameScope := other.source.Type == "" || other.source.Type == s.source.Type
		if !sameScope || other.assumed != s.assumed || !other.hasOperandsOf(s.statement) || !other.concernsSubjectsOf(s) || !other.exceptsNoMoreThan(s) {
			return false
		}
		claimed := map[[2]string]bool{}
		for _, c := range other.claims {
			claimed[c.key()] = true
		}
		return !slices.ContainsFunc(s.claims, func(c claim) bool { return counts(c) && !claimed[c.key()] })
	})
}

func (s *statement) hasOperandsOf(other *statement) bool {
	placeholder := "*"
	if s.isPaired || other.isPaired { // then the patterns must be the same
		placeholder = ""
	}
	same := func(a, b *expr) bool { return a.format(placeholder) == b.format(placeholder) }
	return s.function.text == other.function.text && slices.EqualFunc(s.operands, other.operands, same) && matches(s.pattern.text, other.pattern.text)
}

func (s stated) concernsSubjectsOf(other stated) bool {
	if s.subjectTypes == nil {
		return true
	}
	return other.subjectTypes != nil && !slices.ContainsFunc(other.subjectTypes, func(t string) bool { return !slices.Contains(s.subjectTypes, t) })
}

// exceptsNoMoreThan accepts an exception for what the other statement could not apply to.
func (s stated) exceptsNoMoreThan(other stated) bool {
	return !slices.ContainsFunc(s.exceptions, func(e exception) bool {
		wasExcepted := slices.ContainsFunc(other.exceptions, func(earlier exception) bool { return earlier.covers(e.typ, e.permission) })
		wasSkipped := slices.ContainsFunc(other.gaps, func(g gap) bool { return g.typ.Name == other.prefix+e.typ && matches(e.permission, g.match) })
		return !wasExcepted && !wasSkipped
	})
}
