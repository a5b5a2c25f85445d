package property

import (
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

// key identifies a claim in any version of a schema.
func (c claim) key() [2]string { return [2]string{c.typ.Name, c.match} }

// gap is a claim that cannot be made, because its type lacks names.
type gap struct {
	claim
	faults []*fault
}

// resolved is a statement with at least one claim.
type resolved struct {
	*statement
	subjectTypes []string // as stored; nil for all
	exceptions   []exception
	claims       []claim

	// gaps are where a type with permissions escapes a property outside all definitions.
	gaps []gap
}

// resolve parses a statement, and lists its claims.
func (m *Model) resolve(source *schema.Statement) (*resolved, *fault) {
	s, f := parse(source.Text, m.isOpenFGA())
	if f != nil {
		f.message += "; if this comment is prose, double its marker"
		return nil, f
	}
	types := m.Schema.Types()
	if source.Type != "" {
		t := m.Schema.Type(m.Prefix + source.Type)
		if t == nil {
			return nil, faultAt(s.name, "the type %s is not defined", syntax.Quote(source.Type))
		}
		types = []*schema.Type{t}
	}
	if f := checkAtMostOne(s); f != nil {
		return nil, f
	}
	r := &resolved{statement: s}
	var faults []*fault
	for _, subject := range s.subjects {
		if m.Schema.Type(m.Prefix+subject.text) == nil {
			faults = append(faults, faultAt(subject, "the type %s is not defined", syntax.Quote(subject.text)))
		}
		r.subjectTypes = append(r.subjectTypes, m.Prefix+subject.text)
	}
	for _, w := range s.except {
		e, f := m.exceptionOf(s, w, types, source.Type == "")
		if f != nil {
			faults = append(faults, f)
			continue
		}
		r.exceptions = append(r.exceptions, e)
	}
	gaps := m.addClaims(r, types, source.Type == "")
	switch {
	case gaps != nil && source.Type != "":
		faults = append(faults, faultsOf(gaps)...)
	case gaps != nil && len(r.claims) == 0:
		nearest := m.join(nearestOf(gaps).faults)
		nearest.message = "no type has all names of the statement: " + nearest.message
		faults = append(faults, nearest)
	case len(r.claims) == 0 && s.pattern.text != "":
		faults = append(faults, faultAt(s.pattern, "%s leaves no permission, so the statement says nothing", s.pattern.text))
	case len(r.claims) == 0:
		faults = append(faults, faultAt(s.name, "the statement concerns no type, so it says nothing"))
	}
	if faults != nil {
		return nil, m.join(faults)
	}
	if !s.assumed { // an assumption that skips a type only takes less for granted
		r.gaps = slices.DeleteFunc(gaps, func(g gap) bool { return !slices.ContainsFunc(g.typ.Members, (*schema.Relation).IsPermission) })
	}
	return r, nil
}

func checkAtMostOne(s *statement) *fault {
	if s.function.text != atMostOne {
		return nil
	}
	for i, operand := range s.operands {
		if len(operand.path) != 1 || s.pattern.text != "" || s.subjects != nil {
			return faultAt(s.function, "at_most_one takes names of relations, and no type of subjects")
		}
		name := operand.path[0].word
		if slices.ContainsFunc(s.operands[:i], func(earlier *expr) bool { return earlier.path[0].text == name.text }) {
			return faultAt(name, "at_most_one names %s twice", syntax.Quote(name.text))
		}
	}
	return nil
}

// addClaims adds those for which a type has all names, and returns the others.
func (m *Model) addClaims(r *resolved, types []*schema.Type, isGeneral bool) (gaps []gap) {
	for _, t := range types {
		for _, match := range matchesOf(r.statement, t) {
			if slices.ContainsFunc(r.exceptions, func(e exception) bool { return e.covers(m.typeName(t), match) }) {
				continue
			}
			c := claim{t, match}
			faults := m.checkClaim(r.statement, c)
			if faults == nil && isGeneral {
				faults = m.checkRepetitions(r.statement, t)
			}
			if faults != nil {
				gaps = append(gaps, gap{c, faults})
			} else {
				r.claims = append(r.claims, c)
			}
		}
	}
	return gaps
}

func matchesOf(s *statement, t *schema.Type) (names []string) {
	if s.pattern.text == "" {
		return []string{""}
	}
	for _, r := range t.Members {
		if r.IsPermission() && matches(s.pattern.text, r.Name) {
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

// checkClaim returns a fault for each path of a statement that does not exist.
func (m *Model) checkClaim(s *statement, c claim) (faults []*fault) {
	for _, operand := range s.operands {
		operand.eachPath(func(steps []step) {
			f := m.checkPath(c.typ, steps, c.match)
			if f == nil && s.function.text == atMostOne {
				_, f = m.stored(c.typ, steps[0].word, steps[0].text)
			}
			if f != nil {
				faults = append(faults, f)
			}
		})
	}
	return faults
}

func (x *expr) eachPath(visit func([]step)) {
	if x.path != nil {
		visit(x.path)
		return
	}
	x.x.eachPath(visit)
	x.y.eachPath(visit)
}

// checkPath accepts an arrow if one of the types that it leads to has the rest, as the compiler does.
func (m *Model) checkPath(t *schema.Type, steps []step, match string) *fault {
	types := []*schema.Type{t}
	for i, s := range steps {
		var f *fault
		if s.links != nil {
			types, f = m.repeat(types, s.links)
		} else {
			types, f = m.follow(types, s.word, s.resolve(match), i == len(steps)-1)
		}
		if f != nil {
			return f
		}
	}
	return nil
}

// follow returns the types to which a step leads.
func (m *Model) follow(from []*schema.Type, at word, name string, isLast bool) (targets []*schema.Type, lacking *fault) {
	found := false
	for _, t := range from {
		if m.renamed != nil && m.renamed(t, name) {
			return nil, faultAt(at, "%s#%s is renamed, so the statement needs the new name too", m.typeName(t), name)
		}
		var f *fault
		if !isLast {
			var left *schema.Relation
			left, f = m.stored(t, at, name)
			targets = appendTargets(targets, left)
		} else if t.Relation(name) == nil && !m.isKeyword(name) {
			f = undefined(t, at, name)
		}
		found = found || f == nil
		if lacking == nil {
			lacking = f
		}
	}
	if found {
		return targets, nil
	}
	return nil, lacking
}

// appendTargets adds the types that a relation allows. It accepts nil.
func appendTargets(types []*schema.Type, r *schema.Relation) []*schema.Type {
	if r == nil {
		return types
	}
	for _, a := range r.Allowed {
		if !slices.Contains(types, a.Type) {
			types = append(types, a.Type)
		}
	}
	return types
}

// repeat adds the types to which any number of links lead. A type at the top needs no link.
func (m *Model) repeat(types []*schema.Type, links []word) ([]*schema.Type, *fault) {
	for _, link := range links {
		if !slices.ContainsFunc(m.Schema.Types(), func(t *schema.Type) bool { return t.Relation(link.text) != nil }) {
			return nil, undefined(types[0], link, link.text)
		}
	}
	for i := 0; i < len(types); i++ {
		for _, link := range links {
			targets, f := m.follow(types[i:i+1], link, link.text, false)
			if f != nil && f.typ == nil { // it is computed or renamed
				return nil, f
			}
			types = append(types, slices.DeleteFunc(targets, func(t *schema.Type) bool { return slices.Contains(types, t) })...)
		}
	}
	return types, nil
}

func (m *Model) isKeyword(name string) bool {
	return !m.isOpenFGA() && (name == "nil" || name == "self")
}

// stored returns the relation that has the relationships of a name.
func (m *Model) stored(t *schema.Type, at word, name string) (*schema.Relation, *fault) {
	r := t.Relation(name)
	if r == nil {
		return nil, undefined(t, at, name)
	}
	if ref, isAlias := r.Expr.(*schema.Ref); isAlias && m.isOpenFGA() && ref.Relation.Name == name+directMark {
		r = ref.Relation
	}
	if r.IsPermission() {
		return nil, faultAt(at, "%s of %s is computed, but a relation with relationships is needed here", syntax.Quote(name), m.typeName(t))
	}
	return r, nil
}

func undefined(t *schema.Type, at word, name string) *fault {
	return &fault{offset: at.offset, typ: t, name: name}
}
