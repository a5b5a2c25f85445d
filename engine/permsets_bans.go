package engine

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/schema"
)

// Bans on nested folders give a group a different restriction in each subtree, and the group would be
// stored once for each. So its derived set is split in two. One has the members whom no ban
// anywhere lists, and is shared by all subtrees. The other has the few listed members who pass the
// whole restriction. This doubles the links, so a ban at the top of a hierarchy, which gives everything
// below it the same restriction, causes no split.
//
// Invariant: a set in an excludesNested clause names all its members directly. It therefore cannot
// exclude a subject that is not listed.

// split returns sets whose union is a derived set.
func (p *SetPlan) split(s rowSet) []rowSet {
	if k := &p.kinds[s.relation.Index]; !k.flattened || k.wild {
		return []rowSet{s}
	}
	var shared []restriction
	var relations []node
	for clause := range strings.SplitSeq(string(s.restriction), clauseSeparator) {
		if strings.HasPrefix(clause, excludesNested) {
			relations = append(relations, node{relation: operandsOf(clause, p.schema)[0].relation})
		} else {
			shared = append(shared, restriction(clause))
		}
	}
	if len(relations) == 0 {
		return []rowSet{s}
	}
	return []rowSet{
		{s.node, allOf(append(shared, newClause(requiresUnlisted, relations...))...)},
		{s.node, s.restriction.and(newClause(requiresListed, relations...))},
	}
}

// isDirect reports whether a set has neither usersets nor wildcards.
func (b *restrictionBuilder) isDirect(n node) bool {
	direct := !b.Plan.kinds[n.relation.Index].flattened
	for _, a := range n.relation.Allowed {
		switch {
		case a.Wildcard:
			v, err := b.wildcardIn(n.relation, n.id, a.Type)
			direct = b.ok(err) && direct && v.most == no
		case a.Relation != nil:
			b.ok(b.anyone().each(n.relation, n.id, a, func(value, string) (bool, error) {
				direct = false
				return true, nil
			}))
		}
	}
	return direct
}

// listed reports whether any object names a subject in a relation, whatever the caveat.
func (r *SetReader) listed(q *schema.Relation, subject Subject) (State, error) {
	err := r.eachHolder(holding{q, subject}, func(string) error { return errFound })
	if errors.Is(err, errFound) {
		return Yes, nil
	}
	return No, err
}

// noteListing handles a subject's first or last ban, which moves it between the halves of all its
// split sets, also in other subtrees.
func (d *differ) noteListing(rel *schema.Relation, subject Subject) error {
	if !d.plan.kinds[rel.Index].inExpansion || subject.Relation != "" || subject.IsWildcard() || !d.follows(subject.Type) {
		return nil
	}
	before, errBefore := d.before.listed(rel, subject)
	after, errAfter := d.after.listed(rel, subject)
	if err := cmp.Or(errBefore, errAfter); err != nil || before == after || d.relisted[subject.Object] {
		return err
	}
	d.relisted[subject.Object] = true
	return d.after.eachFlattenedOf(subject, func(n node) { d.noteInput(n, oneSubject(subject.Object)) })
}

// eachFlattenedOf calls f for every flattened set that may have a subject other than through a wildcard.
func (r *SetReader) eachFlattenedOf(subject Subject, f func(node)) error {
	var todo []node
	seen := map[node]bool{}
	visit := func(q *schema.Relation) func(string) error {
		return func(id string) error {
			if n := (node{q, id}); !seen[n] {
				seen[n] = true
				todo = append(todo, n)
			}
			return nil
		}
	}
	for _, q := range r.Plan.schema.Relations() {
		if !r.Plan.kinds[q.Index].inFlattened {
			continue
		}
		if q.Type.Name == subject.Type { // through "self"
			todo = append(todo, node{q, subject.ID})
		}
		if slices.ContainsFunc(q.Allowed, func(a *schema.Allowed) bool { return a.Relation == nil && a.Type.Name == subject.Type }) {
			if err := r.eachHolder(holding{q, subject}, visit(q)); err != nil {
				return err
			}
		}
	}
	for ; len(todo) > 0; todo = todo[1:] {
		n := todo[0]
		if r.Plan.kinds[n.relation.Index].flattened {
			f(n)
		}
		for _, u := range r.Plan.above[n.relation.Index] {
			if !r.Plan.kinds[u.Index].inFlattened {
				continue
			}
			if err := eachUser(n, &u, r.eachHolder, visit(u.Relation)); err != nil {
				return err
			}
		}
	}
	return nil
}
