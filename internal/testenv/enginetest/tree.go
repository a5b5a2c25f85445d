package enginetest

import "github.com/pemba-authz/pemba/engine"

// Tree answers whether a subject is in the set that an expansion shows, by
// evaluating the tree. It accepts recursive trees, and others, whose usersets it
// looks up.
//
// A repeated set counts as empty: whatever is in a set can be derived without going
// through the set again.
func (r *Reference) Tree(t *engine.Tree, recursive bool, subject engine.Subject) Outcome {
	return r.treeSet(t, nil, recursive, subject).outcome()
}

// treeSet evaluates a tree, with the caveat of the relationship that leads to it.
func (r *Reference) treeSet(t, above *engine.Tree, recursive bool, subject engine.Subject) possible {
	v := r.treeExpr(t, recursive, subject)
	root := above == nil || above.Resource != t.Resource || above.Relation != t.Relation
	if n := (node{t.Resource, t.Relation}); root && r.has(n) && subject.Object == t.Resource && subject.Relation == t.Relation {
		v = only(Yes)
	}
	if t.Via != nil {
		v = both(v, r.caveatOf(*t.Via))
	}
	return v
}

func (r *Reference) treeExpr(t *engine.Tree, recursive bool, subject engine.Subject) possible {
	v := only(No)
	if t.Op == engine.TreeLeaf {
		for _, s := range t.Subjects {
			v = either(v, both(r.caveatOf(engine.Relationship{Resource: t.Resource, Relation: t.Relation, Subject: s.Subject, Trait: s.Trait}),
				r.leaf(s.Subject, recursive, subject)))
		}
		return v
	}
	for i, child := range t.Children {
		c := r.treeSet(child, t, recursive, subject)
		switch {
		case i == 0:
			v = c
		case t.Op == engine.TreeUnion:
			v = either(v, c)
		case t.Op == engine.TreeIntersection:
			v = both(v, c)
		default:
			v = without(v, c)
		}
	}
	return v
}

// leaf answers whether a stored subject is the subject or contains it.
func (r *Reference) leaf(stored engine.Subject, recursive bool, subject engine.Subject) possible {
	switch {
	case stored.IsWildcard():
		return truth(subject.Relation == "" && subject.Type == stored.Type)
	case stored.Relation != "" && !recursive:
		return r.possible(stored.Object, stored.Relation, subject)
	}
	return truth(stored == subject)
}

// caveatOf returns the result of a relationship's caveat.
func (r *Reference) caveatOf(rel engine.Relationship) possible {
	if rel.Trait == nil || rel.Trait.Caveat == "" {
		return only(Yes)
	}
	for _, f := range r.facts[node{rel.Resource, rel.Relation}] {
		if f.subject == rel.Subject {
			return f.caveat
		}
	}
	return only(No)
}
