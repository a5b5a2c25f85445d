package engine

import (
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/schema"
)

// restriction is a condition on a subject that names only sets of other objects, so that many objects
// share it. It is a conjunction of clauses, in a canonical encoding. The empty restriction always holds.
//
// A clause is a sign and a union of sets: "+tenant#member#acme". No name or id has a zero byte.
type restriction string

const (
	setSeparator    = "\x00"
	clauseSeparator = "\x00\x00"

	requires = "+"
	excludes = "-"

	// The signs of split sets. The last two name relations without an id, and sort before all
	// others, so that they are evaluated first.
	excludesNested   = "~"
	requiresListed   = "&"
	requiresUnlisted = "!"
)

func newClause(sign string, sets ...node) restriction {
	names := make([]string, len(sets))
	for i, n := range sets {
		names[i] = n.relation.Type.Name + "#" + n.relation.Name + "#" + n.id
	}
	slices.Sort(names)
	return restriction(sign + strings.Join(slices.Compact(names), setSeparator))
}

// allOf returns the conjunction of restrictions.
func allOf(restrictions ...restriction) restriction {
	var clauses []string
	for _, g := range restrictions {
		if g != "" {
			clauses = append(clauses, strings.Split(string(g), clauseSeparator)...)
		}
	}
	slices.Sort(clauses)
	return restriction(strings.Join(slices.Compact(clauses), clauseSeparator))
}

func (g restriction) and(other restriction) restriction {
	if g == other || other == "" {
		return g
	}
	return allOf(g, other)
}

// sets returns the sets that a restriction names.
func (g restriction) sets(s *schema.Schema) (all []node) {
	for clause := range strings.SplitSeq(string(g), clauseSeparator) {
		if !strings.HasPrefix(clause, requiresListed) && !strings.HasPrefix(clause, requiresUnlisted) {
			all = append(all, operandsOf(clause, s)...)
		}
	}
	return all
}

// clauses returns those with one sign.
func (g restriction) clauses(sign string) (all []string) {
	for clause := range strings.SplitSeq(string(g), clauseSeparator) {
		if strings.HasPrefix(clause, sign) {
			all = append(all, clause)
		}
	}
	return all
}

func operandsOf(clause string, s *schema.Schema) (all []node) {
	if len(clause) <= len(requires) {
		return nil
	}
	for name := range strings.SplitSeq(clause[len(requires):], setSeparator) {
		typeName, rest, _ := strings.Cut(name, "#")
		relation, id, _ := strings.Cut(rest, "#")
		all = append(all, node{s.Relation(typeName, relation), id})
	}
	return all
}

// passes evaluates a restriction. A set without an answer counts against the subject.
func (r *SetReader) passes(g restriction, subject Subject) (State, error) {
	result := Yes
	for clause := range strings.SplitSeq(string(g), clauseSeparator) {
		sign := clause[:len(requires)]
		negated := sign != requires && sign != requiresListed
		state := No
		for _, n := range operandsOf(clause, r.Plan.schema) {
			unanswered := r.Unanswered
			in, err := r.inOperand(sign, n, subject)
			if err != nil || (negated && r.Unanswered > unanswered) {
				return No, err
			}
			state = max(state, in)
		}
		if negated {
			state = Yes - state
		}
		if state == No {
			return No, nil
		}
		result = min(result, state)
	}
	return result, nil
}

func (r *SetReader) inOperand(sign string, n node, subject Subject) (State, error) {
	if sign == requiresListed || sign == requiresUnlisted {
		return r.listed(n.relation, subject)
	}
	return r.check(operation{nil, n.relation}, n.id, subject)
}

// restrictionBuilder turns the operands of an operator on one object into a restriction.
type restrictionBuilder struct {
	*SetReader
	id      string
	clauses []restriction
	seen    map[*schema.Relation]bool
	failed  bool // an operand is no restriction on this object
	err     error
}

// ok records an error, and reports whether to continue.
func (b *restrictionBuilder) ok(err error) bool {
	if err != nil {
		b.err = err
		b.failed = true
	}
	return !b.failed
}

func (b *restrictionBuilder) require(x schema.Expr, of *schema.Relation) {
	switch x := x.(type) {
	case *schema.Intersection:
		for _, y := range x.Of {
			b.require(y, of)
		}
		return
	case *schema.Exclusion:
		b.require(x.Base, of)
		b.exclude(x.Minus, of)
		return
	case *schema.Ref:
		if q := x.Relation; q.IsPermission() && !q.Recursive {
			if !b.seen[q] {
				b.seen[q] = true
				b.require(q.Plan, q)
			}
			return
		}
	}
	top, nested := b.union(x, of, b.Plan.required)
	b.clauses = append(b.clauses, newClause(requires, append(top, nested...)...))
}

func (b *restrictionBuilder) exclude(x schema.Expr, of *schema.Relation) {
	top, nested := b.union(x, of, byRelation)
	for _, n := range nested {
		sign := excludes
		if b.isDirect(n) {
			sign = excludesNested
		}
		b.clauses = append(b.clauses, newClause(sign, n))
	}
	for _, n := range top {
		b.clauses = append(b.clauses, newClause(excludes, n))
	}
}

// union returns the sets of other objects whose union is an operand. The nested ones are those of
// objects that inherit from another.
func (b *restrictionBuilder) union(x schema.Expr, of *schema.Relation, how naming) (top, nested []node) {
	own := shapes{SetReader: b.SetReader, id: b.id, seen: map[*schema.Relation]bool{}}
	if b.failed || !b.ok(own.expr(x, of)) {
		return nil, nil
	}
	if own.self || len(own.resolved) > 0 || len(b.occupied(&own.shape, b.id)) > 0 {
		b.failed = true
		return nil, nil
	}
	seen := map[node]bool{}
	for todo := b.targets(&own.shape, b.id); len(todo) > 0 && !b.failed; todo = todo[1:] {
		n := todo[0]
		if seen[n] {
			continue
		}
		seen[n] = true
		if !b.Plan.kinds[n.relation.Index].expands {
			top = append(top, n)
		} else if s, err := b.ownShape(n); b.ok(err) {
			parents := b.targets(&s, n.id)
			if len(parents) == 0 {
				top = append(top, b.ownSets(n, &s, how)...)
			} else {
				nested = append(nested, b.ownSets(n, &s, how)...)
			}
			todo = append(todo, parents...)
		}
	}
	return top, nested
}

// occupied returns the flattened sets of a shape, and its relations that are not empty.
func (b *restrictionBuilder) occupied(s *shape, id string) (sets []node) {
	for _, q := range s.flattened {
		sets = append(sets, node{q, id})
	}
	for _, q := range s.relations {
		if n, err := b.count(q, id, 1); b.ok(err) && n > 0 {
			sets = append(sets, node{q, id})
		}
	}
	return sets
}

// targets returns the sets to which the arrows of a shape lead. A restriction cannot express a caveat.
func (b *restrictionBuilder) targets(s *shape, id string) (sets []node) {
	for _, x := range s.arrows {
		for i, t := range x.Targets {
			if t == nil || !firstOfKind(x.Left.Allowed, i) || !b.Plan.reachable(t) {
				continue
			}
			b.ok(b.anyone().each(x.Left, id, x.Left.Allowed[i], func(held value, target string) (bool, error) {
				b.failed = b.failed || held.truth != yes
				sets = append(sets, node{t, target})
				return b.failed, nil
			}))
		}
	}
	return sets
}
