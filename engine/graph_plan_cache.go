package engine

import (
	"hash/maphash"
	"weak"

	"github.com/pemba-authz/pemba/internal/graph"
	"github.com/pemba-authz/pemba/schema"
)

// planKey selects a plan. The variant separates the stores that share a schema, and the requests
// whose contextual relationships add different kinds.
type planKey struct {
	schema                       *schema.Schema
	variant                      graph.Variant
	subjectType, subjectRelation string
	openFGA                      bool
}

// planCache has the earlier plans of an evaluator, by the hash of their key. A plan keeps its schema
// in memory, which may be megabytes that no other cache accounts for. So the references are weak:
// a plan that is not in use lasts until the next garbage collection.
type planCache map[uint64]weak.Pointer[graphPlan]

// maxPlans bounds the entries of a planCache, which remain when their plans are collected.
const maxPlans = 8192

// selectPlan sets the plan for the evaluator's schema and view, and a kind of subject.
func (e *evaluator) selectPlan(kind Subject) {
	layout := e.view.Layout()
	key := planKey{e.engine.Schema, layout.Variant, kind.Type, kind.Relation, e.engine.OpenFGA}
	if e.plan.adapt(&key, e.view, &layout) {
		return
	}
	hash := maphash.Comparable(hashSeed, key)
	e.plan = e.plans[hash].Value()
	if e.plan.adapt(&key, e.view, &layout) {
		return
	}
	if e.plans == nil || len(e.plans) == maxPlans {
		e.plans = planCache{}
	}
	e.plan = newGraphPlan(key, layout)
	e.plans[hash] = weak.Make(e.plan)
}

// boundKind is a kind that a plan has looked up.
type boundKind struct {
	relation *schema.Relation
	allowed  *schema.Allowed
	link     *link // nil if the view lacked it
}

func allowedKind(r *schema.Relation, a *schema.Allowed) graph.Kind {
	kind := graph.Kind{Type: r.Type.Name, Relation: r.Name, SubjectType: a.Type.Name}
	if a.Relation != nil {
		kind.SubjectRelation = a.Relation.Name
	}
	return kind
}

// adapt reports whether a plan, which may be nil, can serve a view with that layout. A plan omits
// the kinds that its view lacked, so it stays valid while each kind that it has looked up is still
// present or still absent. It then adopts their new numbers.
func (p *graphPlan) adapt(key *planKey, view *graph.View, layout *graph.Layout) bool {
	if p == nil || p.damaged || p.planKey != *key {
		return false
	}
	if p.layout == *layout {
		return true
	}
	p.layout = graph.Layout{} // its numbers match no layout until all are replaced
	for _, k := range p.kinds {
		number, present := view.Kind(allowedKind(k.relation, k.allowed))
		if present != (k.link != nil) {
			return false
		}
		if present {
			k.link.kind = number
		}
	}
	p.layout = *layout
	return true
}
