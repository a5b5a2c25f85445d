package openfgaapi

import (
	"cmp"
	"context"
	"slices"

	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/openfga"
)

// Expand returns the definition of a relation, filled with the tuples of one object. It does
// not follow them, and evaluates no conditions.
func (a *API) Expand(ctx context.Context, r *fga.ExpandRequest) (*fga.ExpandResponse, error) {
	v, err := a.stores.OpenQuery(ctx, r)
	if err != nil {
		return nil, err
	}
	defer v.Close(ctx)
	key := r.GetTupleKey()
	if key.GetObject() == "" || key.GetRelation() == "" {
		return nil, openfga.Refuse(fga.ErrorCode_invalid_expand_input, "tuple_key needs both an object and a relation")
	}
	q, err := v.NewQuestion(key.GetRelation(), r.GetContextualTuples().GetTupleKeys(), nil)
	if err != nil {
		return nil, err
	}
	if q.Object, err = v.Model().Object(key.GetObject(), q.Relation); err != nil {
		return nil, openfga.Invalid("%v", err)
	}
	if err := v.CheckFresh(&q); err != nil {
		return nil, err
	}
	done, err := a.backend.Work(ctx, false)
	if err != nil {
		return nil, err
	}
	defer done()
	e := &expansion{View: v, Question: q, engine: v.Engine(&q), on: key.GetObject() + "#"}
	root, err := e.node(ctx, v.Model().Rewrite(openfga.SharedPrefix.Type(q.Object.Type), q.Relation))
	return &fga.ExpandResponse{Tree: &fga.UsersetTree{Root: root}}, err
}

type expansion struct {
	*openfga.View
	openfga.Question
	engine *engine.Engine
	on     string // "type:id#"
	read   int    // tuples so far
}

func (e *expansion) node(ctx context.Context, x *fga.Userset) (*fga.UsersetTree_Node, error) {
	var below []*fga.UsersetTree_Node
	for _, operand := range fgamodel.Operands(x) {
		n, err := e.node(ctx, operand)
		if err != nil {
			return nil, err
		}
		below = append(below, n)
	}
	n := &fga.UsersetTree_Node{Name: e.on + e.Relation}
	switch x.GetUserset().(type) {
	case *fga.Userset_Union:
		n.Value = &fga.UsersetTree_Node_Union{Union: &fga.UsersetTree_Nodes{Nodes: below}}
	case *fga.Userset_Intersection:
		n.Value = &fga.UsersetTree_Node_Intersection{Intersection: &fga.UsersetTree_Nodes{Nodes: below}}
	case *fga.Userset_Difference:
		n.Value = &fga.UsersetTree_Node_Difference{Difference: &fga.UsersetTree_Difference{Base: below[0], Subtract: below[1]}}
	default:
		leaf, err := e.leaf(ctx, x)
		n.Value = &fga.UsersetTree_Node_Leaf{Leaf: leaf}
		return n, err
	}
	return n, nil
}

func (e *expansion) leaf(ctx context.Context, x *fga.Userset) (*fga.UsersetTree_Leaf, error) {
	if other := x.GetComputedUserset(); other != nil {
		return &fga.UsersetTree_Leaf{Value: &fga.UsersetTree_Leaf_Computed{Computed: &fga.UsersetTree_Computed{Userset: e.on + other.GetRelation()}}}, nil
	}
	from := x.GetTupleToUserset()
	if from == nil {
		users, err := e.users(ctx, e.Relation)
		return &fga.UsersetTree_Leaf{Value: &fga.UsersetTree_Leaf_Users{Users: &fga.UsersetTree_Users{Users: users}}}, err
	}
	parents, err := e.users(ctx, from.GetTupleset().GetRelation())
	tree := &fga.UsersetTree_TupleToUserset{Tupleset: e.on + from.GetTupleset().GetRelation()}
	for _, parent := range parents {
		tree.Computed = append(tree.Computed, &fga.UsersetTree_Computed{Userset: parent + "#" + from.GetComputedUserset().GetRelation()})
	}
	return &fga.UsersetTree_Leaf{Value: &fga.UsersetTree_Leaf_TupleToUserset{TupleToUserset: tree}}, err
}

// users returns the sorted users of those tuples of a relation that the model allows.
func (e *expansion) users(ctx context.Context, relation string) (users []string, err error) {
	direct := e.Model().Direct(openfga.SharedPrefix.Type(e.Object.Type), relation)
	most := cmp.Or(e.engine.Limits.Candidates, engine.DefaultCandidates)
	seen := map[engine.Subject]bool{}
	for _, a := range direct.Allowed {
		user := engine.Subject{Object: engine.Object{Type: a.Type.Name}}
		if a.Relation != nil {
			user.Relation = a.Relation.Name
		}
		more := !seen[user]
		for seen[user] = true; more; {
			var page []engine.Entry
			page, more, err = e.engine.Reader.Subjects(e.Object, direct.Name, user.Type, user.Relation, user.ID)
			if err = cmp.Or(err, e.engine.Pause(ctx)); err != nil {
				return nil, err
			}
			e.read += len(page)
			if e.read > most {
				return nil, openfga.Unanswered(&engine.LimitError{What: "tuples", Limit: int64(most), Setting: e.engine.Limits.CandidatesSetting})
			}
			for _, entry := range page {
				user.ID = entry.ID
				if engine.Conforms(direct, &user, entry.Trait) {
					users = append(users, openfga.SharedPrefix.Type(user.String()))
				}
			}
		}
	}
	slices.Sort(users)
	return users, nil
}
