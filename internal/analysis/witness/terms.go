package witness

import (
	"encoding/binary"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
)

// Set names a relation or permission.
type Set struct{ Type, Name string }

func (s Set) String() string { return s.Type + "#" + s.Name }

func setOf(r *schema.Relation) Set { return Set{r.Type.Name, r.Name} }

type termKind uint8

const (
	termOr   termKind = iota // one of its operands holds
	termSet                  // a relation or permission
	termSelf                 // the object is the subject
	termSome                 // the operand for the form of some relationship holds on that relationship's subject
)

// term is a statement about an object and the subject. Equal terms are one term, so what the two
// schemas have in common contradicts its own negation at once.
type term struct {
	id       int
	kind     termKind
	operands []literal // of termSome, one for each form of the relation
	set      Set       // of termSet, and the relation of termSome

	// Of termSet, whose body is translated on first use.
	version *version
	body    literal
}

// literal is a term or its negation.
type literal struct {
	*term
	holds bool
}

func (l literal) not() literal { return literal{l.term, !l.holds} }

func (l literal) number() uint64 {
	if l.holds {
		return uint64(l.id)<<1 | 1
	}
	return uint64(l.id) << 1
}

// form is a kind of relationship, with the results of its caveat in the two schemas.
type form struct {
	subjectKind
	holdsBefore, holdsAfter bool
	inBoth                  bool // both schemas allow it
}

// subjectKind is a schema.Allowed by its names.
type subjectKind struct {
	typ, relation, caveat string
	wildcard, expires     bool
}

func kindOf(a *schema.Allowed) subjectKind {
	k := subjectKind{typ: a.Type.Name, wildcard: a.Wildcard, expires: a.Expiration}
	if a.Relation != nil {
		k.relation = a.Relation.Name
	}
	if a.Caveat != nil {
		k.caveat = a.Caveat.Name
	}
	return k
}

// allows accepts a nil relation.
func allows(r *schema.Relation, k subjectKind) bool {
	return r != nil && slices.ContainsFunc(r.Allowed, func(a *schema.Allowed) bool { return kindOf(a) == k })
}

// version is the later schema, with some of its sets as they were before.
type version struct {
	reverted     map[Set]bool
	affected     map[Set]bool // the reverted sets, and all that depend on them
	olderCaveats bool
	sets         map[Set]literal
}

// terms has the terms of all versions of a schema.
type terms struct {
	before, after  *schema.Schema
	changedCaveats map[string]bool
	users          map[Set][]Set // that refer to a set in the later schema, even if that lacks it

	earlier, later *version
	never, self    literal

	count    int
	interned map[string]*term
	forms    map[Set][]form
}

func newTerms(before, after *schema.Schema) *terms {
	t := &terms{
		before: before, after: after, changedCaveats: map[string]bool{}, users: map[Set][]Set{},
		interned: map[string]*term{}, forms: map[Set][]form{},
	}
	t.never = t.or()
	t.self = t.add(&term{kind: termSelf})
	for _, c := range before.Caveats() {
		if next := after.Caveat(c.Name); next != nil && !sameCaveat(c, next) {
			t.changedCaveats[c.Name] = true
		}
	}
	for _, r := range after.Relations() {
		eachReference(r, func(used Set) { t.users[used] = append(t.users[used], setOf(r)) })
	}
	var differing []Set
	for _, r := range slices.Concat(after.Relations(), before.Relations()) {
		if t.isEdited(setOf(r)) || t.changedCaveatOf(r) != "" {
			differing = append(differing, setOf(r))
		}
	}
	t.later = t.newVersion(nil)
	t.earlier = t.newVersion(differing)
	t.earlier.olderCaveats = true
	return t
}

func sameCaveat(a, b *schema.Caveat) bool {
	sameParam := func(p schema.Param) bool {
		other := b.Param(p.Name)
		return other != nil && other.Type.String() == p.Type.String()
	}
	return a.Program.Canonical() == b.Program.Canonical() && len(a.Params) == len(b.Params) &&
		!slices.ContainsFunc(a.Params, func(p schema.Param) bool { return !sameParam(p) })
}

// isEdited reports whether a set of either schema is added, removed or declared differently.
func (t *terms) isEdited(s Set) bool {
	before := t.before.Relation(s.Type, s.Name)
	after := t.after.Relation(s.Type, s.Name)
	return before == nil || after == nil || before.Declaration() != after.Declaration()
}

// changedCaveatOf returns a changed caveat that a relation allows, or "".
func (t *terms) changedCaveatOf(r *schema.Relation) string {
	for _, a := range r.Allowed {
		if a.Caveat != nil && t.changedCaveats[a.Caveat.Name] {
			return a.Caveat.Name
		}
	}
	return ""
}

// eachReference visits the sets that a declaration names. For an arrow, that includes the targets
// that do not exist, because the other schema may have them.
func eachReference(r *schema.Relation, visit func(Set)) {
	for _, a := range r.Allowed {
		if a.Relation != nil {
			visit(setOf(a.Relation))
		}
	}
	for _, x := range engine.Leaves(r) {
		switch x := x.(type) {
		case *schema.Ref:
			visit(setOf(x.Relation))
		case *schema.ArrowExpr:
			visit(setOf(x.Left))
			for _, a := range x.Left.Allowed {
				visit(Set{a.Type.Name, x.Right})
			}
		}
	}
}

// dependents returns some sets and all that depend on them in the later schema, the nearest first.
func (t *terms) dependents(of ...Set) []Set {
	var all []Set
	seen := map[Set]bool{}
	add := func(sets []Set) {
		for _, s := range sets {
			if !seen[s] {
				seen[s] = true
				all = append(all, s)
			}
		}
	}
	add(of)
	for i := 0; i < len(all); i++ {
		add(t.users[all[i]])
	}
	return all
}

func (t *terms) newVersion(reverted []Set) *version {
	v := &version{reverted: map[Set]bool{}, affected: map[Set]bool{}, sets: map[Set]literal{}}
	for _, s := range reverted {
		v.reverted[s] = true
	}
	for _, s := range t.dependents(reverted...) {
		v.affected[s] = true
	}
	return v
}

// declaration returns nil if the version lacks the set.
func (t *terms) declaration(v *version, s Set) *schema.Relation {
	if v.reverted[s] {
		return t.before.Relation(s.Type, s.Name)
	}
	return t.after.Relation(s.Type, s.Name)
}

func (t *terms) add(x *term) literal {
	x.id = t.count
	t.count++
	return literal{x, true}
}

func (t *terms) intern(kind termKind, set Set, operands []literal) literal {
	key := append([]byte{byte(kind)}, set.String()+"\x00"...)
	for _, operand := range operands {
		key = binary.AppendUvarint(key, operand.number())
	}
	if t.interned[string(key)] == nil {
		t.interned[string(key)] = t.add(&term{kind: kind, set: set, operands: operands}).term
	}
	return literal{t.interned[string(key)], true}
}

func (t *terms) or(operands ...literal) literal { return t.intern(termOr, Set{}, operands) }

func (t *terms) and(operands ...literal) literal {
	for i := range operands {
		operands[i] = operands[i].not()
	}
	return t.or(operands...).not()
}

// set returns the term of a set. Versions share it unless one of their differences can affect it.
func (t *terms) set(v *version, s Set) literal {
	if !v.affected[s] {
		v = t.later
	}
	if t.declaration(v, s) == nil {
		return t.never
	}
	if v.sets[s].term == nil {
		v.sets[s] = t.add(&term{kind: termSet, set: s, version: v})
	}
	return v.sets[s]
}

func (t *terms) bodyOf(set *term) literal {
	if set.body.term != nil {
		return set.body
	}
	v := set.version
	if r := t.declaration(v, set.set); r.IsPermission() {
		set.body = t.expr(v, r.Expr) // not its Plan, which omits what is empty in only one schema
		return set.body
	}
	set.body = t.some(v, set.set, t.never, func(k subjectKind) literal {
		if k.relation == "" {
			return t.self
		}
		return t.set(v, Set{k.typ, k.relation})
	})
	return set.body
}

func (t *terms) expr(v *version, x schema.Expr) literal {
	switch x := x.(type) {
	case *schema.Self:
		return t.self
	case *schema.Ref:
		return t.set(v, setOf(x.Relation))
	case *schema.Union:
		return t.or(t.exprs(v, x.Of)...)
	case *schema.Intersection:
		return t.and(t.exprs(v, x.Of)...)
	case *schema.Exclusion:
		return t.and(t.expr(v, x.Base), t.expr(v, x.Minus).not())
	case *schema.ArrowExpr:
		return t.arrow(v, x)
	}
	return t.never
}

// exprs puts arrows last, so that the search tries the smaller examples first.
func (t *terms) exprs(v *version, all []schema.Expr) []literal {
	var local, arrows []literal
	for _, x := range all {
		if _, isArrow := x.(*schema.ArrowExpr); isArrow {
			arrows = append(arrows, t.expr(v, x))
		} else {
			local = append(local, t.expr(v, x))
		}
	}
	return append(local, arrows...)
}

func (t *terms) arrow(v *version, x *schema.ArrowExpr) literal {
	target := func(k subjectKind) literal { return t.set(v, Set{k.typ, x.Right}) }
	anyHolds := t.some(v, setOf(x.Left), t.never, target)
	if !x.All {
		return anyHolds
	}
	// A relationship whose caveat is false also makes an "all" arrow false.
	anyFails := t.some(v, setOf(x.Left), t.never.not(), func(k subjectKind) literal { return target(k).not() })
	return t.and(anyHolds, anyFails.not())
}

// some states that a relation has a relationship on whose subject target holds. ifFalse takes its
// place for a relationship whose caveat is false.
func (t *terms) some(v *version, relation Set, ifFalse literal, target func(subjectKind) literal) literal {
	declared := t.declaration(v, relation)
	var operands []literal
	for _, f := range t.formsOf(relation) {
		caveatHolds := f.holdsAfter
		if v.olderCaveats {
			caveatHolds = f.holdsBefore
		}
		switch {
		case !allows(declared, f.subjectKind):
			operands = append(operands, t.never)
		case caveatHolds:
			operands = append(operands, target(f.subjectKind))
		default:
			operands = append(operands, ifFalse)
		}
	}
	return t.intern(termSome, relation, operands)
}

// formsOf returns the forms that either schema allows in a relation, the simplest first. A caveat that is
// false in both needs no form: it has the effect of a true one that leads to an object without relationships.
func (t *terms) formsOf(relation Set) []form {
	if known, ok := t.forms[relation]; ok {
		return known
	}
	before := t.before.Relation(relation.Type, relation.Name)
	after := t.after.Relation(relation.Type, relation.Name)
	var forms []form
	for i, r := range []*schema.Relation{after, before} {
		if r == nil {
			continue
		}
		for _, a := range r.Allowed {
			k := kindOf(a)
			if i == 1 && allows(after, k) { // the two may be one relation
				continue
			}
			inBoth := allows(before, k) && allows(after, k)
			forms = append(forms, form{k, true, true, inBoth})
			if t.changedCaveats[k.caveat] {
				forms = append(forms, form{k, true, false, inBoth}, form{k, false, true, inBoth})
			}
		}
	}
	slices.SortStableFunc(forms, func(a, b form) int { return a.complexity() - b.complexity() })
	t.forms[relation] = forms
	return forms
}

func (f form) complexity() int {
	n := 0
	for _, complicated := range []bool{f.caveat != "", f.expires, f.wildcard} {
		if complicated {
			n++
		}
	}
	return n
}
