package engine

import (
	"context"

	"github.com/pemba-authz/pemba/schema"
)

// Resolved are the sets whose members are resolved at the moment. A change of who is in a
// group asks these few, instead of going up to everything that the group can see.
//
// A follower of changes has SetReader.FindResolved look at each object once, at the
// newest revision, and then calls Complete. From an object's turn on DiffSets keeps what
// was found true.
type Resolved struct {
	ids      map[*schema.Relation]map[string]bool
	many     map[*schema.Relation]bool // more than it is worth asking
	complete bool
}

// mostAsked bounds the questions that one change puts to resolved sets that it may have
// nothing to do with. Beyond it, going up from the change is cheaper.
const mostAsked = 1000

// NewResolved returns one that knows of no set.
func NewResolved() *Resolved {
	return &Resolved{ids: map[*schema.Relation]map[string]bool{}, many: map[*schema.Relation]bool{}}
}

// Complete says that every object was looked at.
func (r *Resolved) Complete() { r.complete = true }

func (r *Resolved) note(n node, resolved bool) {
	ids := r.ids[n.relation]
	switch {
	case r.many[n.relation] || r.complete && bugSetsKept:
	case !resolved:
		delete(ids, n.id)
	case len(ids) == mostAsked && !ids[n.id]:
		delete(r.ids, n.relation)
		r.many[n.relation] = true
	case ids == nil:
		r.ids[n.relation] = map[string]bool{n.id: true}
	default:
		ids[n.id] = true
	}
}

// few returns the resolved sets of some kinds; ok is false if they are not known, or too
// many to be asked about so many subjects.
func (r *Resolved) few(kinds []reader, subjects int) (sets []node, ok bool) {
	if !r.complete {
		return nil, false
	}
	for _, k := range kinds {
		if r.many[k.Relation] || len(r.ids[k.Relation])*subjects > mostAsked {
			return nil, false
		}
		for id := range r.ids[k.Relation] {
			sets = append(sets, node{k.Relation, id})
		}
	}
	return sets, true
}

// Resolves reports whether objects of a type can have resolved sets.
func (p *SetPlan) Resolves(t *schema.Type) bool {
	for _, r := range t.Members {
		if p.kinds[r.Index].resolves {
			return true
		}
	}
	return false
}

// FindResolved notes in r.Resolved which sets of an object are resolved.
func (r *SetReader) FindResolved(ctx context.Context, o Object) error {
	if err := r.Engine.pause(ctx); err != nil {
		return err
	}
	_, err := r.ResolvedSets(ctx, o)
	return err
}

// ResolvedSets returns the sets of an object that are resolved.
func (r *SetReader) ResolvedSets(ctx context.Context, o Object) (sets []SetRef, err error) {
	r.ctx = ctx
	for _, q := range r.Plan.schema.Type(o.Type).Members {
		if !r.Plan.kinds[q.Index].resolves {
			continue
		}
		s, _, err := r.makeup(node{q, o.ID})
		if err != nil {
			return nil, err
		}
		if len(s.resolved) > 0 {
			sets = append(sets, SetRef{o, q.Name})
		}
	}
	return sets, nil
}
