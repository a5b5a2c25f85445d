package openfga

import (
	"context"

	"github.com/pemba-authz/pemba/engine"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// Expand returns the tree of a relation, in the names of the model.
func (s Queries) Expand(ctx context.Context, r *pembav1.StoreExpandRequest) (*engine.Tree, error) {
	object, err := s.v.model.Object(r.GetObject(), r.GetRelation())
	if err != nil {
		return nil, Invalid("%v", err)
	}
	tree, err := s.v.Engine(&Question{}).Expand(ctx, object, r.GetRelation(), r.GetRecursive())
	if err != nil {
		return nil, Unanswered(err)
	}
	return s.plainTree(tree), nil
}

// plainTree returns a tree in the names of the model, without the tuples that the model ignores.
func (s Queries) plainTree(t *engine.Tree) *engine.Tree {
	set := SharedPrefix.Plain(engine.Relationship{Resource: t.Resource, Relation: t.Relation})
	out := &engine.Tree{Resource: set.Resource, Relation: set.Relation, Op: t.Op, Repeated: t.Repeated}
	for _, stored := range t.Subjects {
		tuple := engine.Relationship{Resource: t.Resource, Relation: t.Relation, Subject: stored.Subject, Trait: stored.Trait}
		if s.inForce(tuple) {
			plain := SharedPrefix.Plain(tuple)
			out.Subjects = append(out.Subjects, engine.StoredSubject{Subject: plain.Subject, Trait: plain.Trait})
		}
	}
	for _, child := range t.Children {
		if child.Via == nil || s.inForce(*child.Via) {
			out.Children = append(out.Children, s.plainTree(child))
		}
	}
	if len(out.Children) == 1 && out.Children[0].Via == nil && out.Children[0].Relation == out.Relation {
		out = out.Children[0] // a relation that is nothing but […] needs one node, not two
	}
	if t.Via != nil {
		out.Via = new(SharedPrefix.Plain(*t.Via))
	}
	return out
}

func (s Queries) inForce(tuple engine.Relationship) bool {
	return engine.Conforms(s.v.model.Schema.Relation(tuple.Resource.Type, tuple.Relation), &tuple.Subject, tuple.Trait)
}
