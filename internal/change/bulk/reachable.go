package bulk

import (
	"context"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/store"
)

// reachable finds the kinds of relationships that checks of a unit's objects can read. Links between
// objects that grant nothing are then free, even if they form cycles and other objects do grant.
type reachable struct {
	plan    *Plan
	unit    int32
	kinds   map[string][]effect.Kind // of unitOrder.during, by type
	deleted map[digest]bool          // by the unit

	stored, remaining map[effect.Kind]bool // before the unit, and after it
	assumed           map[string]bool      // types whose kinds all count as stored
	seen              map[engine.Object]bool
	pending           []engine.Object
}

// reachableModel returns the model of a unit, whose updates are in part.
func (p *Plan) reachableModel(ctx context.Context, unit int32, part *Plan) (effect.Model, error) {
	r := &reachable{
		plan: p, unit: unit, kinds: map[string][]effect.Kind{}, deleted: map[digest]bool{},
		stored: map[effect.Kind]bool{}, remaining: map[effect.Kind]bool{}, assumed: map[string]bool{}, seen: map[engine.Object]bool{},
	}
	for k := range p.units.during { // the results are sets, so the order does not matter
		r.kinds[k.Type] = append(r.kinds[k.Type], k)
	}
	for _, k := range p.contextual {
		r.stored[k] = true
		r.remaining[k] = true
	}
	for _, n := range p.units.nodes {
		if n.unit == unit {
			r.reach(n.object)
		}
	}
	if err := part.updates.each(r.addUpdate); err != nil {
		return effect.Model{}, err
	}
	for i := 0; i < len(r.pending); i++ {
		if i%objectsPerCheck == objectsPerCheck-1 && p.lacksMemory() {
			return effect.Model{}, errTooManyObjects
		}
		if err := r.read(ctx, r.pending[i]); err != nil {
			return effect.Model{}, err
		}
	}
	p.units.watchedUntil = unit
	m := effect.Model{Schemas: p.Schemas, Suspended: p.Suspended, Stored: r.stored, Emptied: map[effect.Kind]bool{}}
	for k := range r.stored {
		m.Emptied[k] = !r.remaining[k]
	}
	return m, nil
}

func (r *reachable) addUpdate(encoded record) error {
	var u store.Update
	if err := encoded.decode(&u); err != nil {
		return err
	}
	if u.Op == store.Delete {
		r.deleted[digestOf(&u.Relationship)] = true
		return nil
	}
	k := effect.KindOf(&u.Relationship)
	r.remaining[k] = true
	if r.plan.units.links.Bit(k) != 0 {
		r.reach(u.Relationship.Subject.Object)
	}
	return nil
}

func (r *reachable) reach(o engine.Object) {
	units := r.plan.units
	if n, known := units.index[o]; known && units.nodes[n].unit != r.unit && units.nodes[n].unit != constantUnit {
		r.assume(o.Type) // another unit changes what it can reach
		return
	}
	if !r.seen[o] {
		r.seen[o] = true
		r.pending = append(r.pending, o)
		units.watched[o] = true
	}
}

// assume counts all kinds as stored that any object of a type can reach.
func (r *reachable) assume(typeName string) {
	if r.assumed[typeName] {
		return
	}
	r.assumed[typeName] = true
	for _, k := range r.kinds[typeName] {
		r.stored[k] = true
		r.remaining[k] = true
		if r.plan.units.links.Bit(k) != 0 {
			r.assume(k.SubjectType)
		}
	}
}

// read notes the kinds that an object has, and follows its links.
func (r *reachable) read(ctx context.Context, o engine.Object) error {
	for _, k := range r.kinds[o.Type] {
		isLink := r.plan.units.links.Bit(k) != 0
		wanted := func() bool { return isLink || !r.stored[k] || !r.remaining[k] }
		if !r.plan.Stored[k] || !wanted() {
			continue
		}
		err := eachStored(r.plan.Reader, o, k, func(stored *engine.Relationship) bool {
			r.stored[k] = true
			r.remaining[k] = r.remaining[k] || !r.deleted[digestOf(stored)]
			if isLink {
				r.reach(stored.Subject.Object)
			}
			return wanted()
		})
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

// eachStored visits the relationships of one kind that an object has, until visit returns false.
func eachStored(reader engine.Reader, o engine.Object, k effect.Kind, visit func(*engine.Relationship) bool) error {
	stored := engine.Relationship{Resource: o, Relation: k.Relation, Subject: engine.Subject{Object: engine.Object{Type: k.SubjectType}, Relation: k.SubjectRelation}}
	if k.Wildcard {
		stored.Subject.ID = engine.Wildcard
		_, found, err := reader.Find(o, k.Relation, stored.Subject)
		if found {
			visit(&stored)
		}
		return err
	}
	for {
		page, more, err := reader.Subjects(o, k.Relation, k.SubjectType, k.SubjectRelation, stored.Subject.ID)
		if err != nil {
			return err
		}
		for _, entry := range page {
			stored.Subject.ID = entry.ID
			if entry.ID != engine.Wildcard && !visit(&stored) {
				return nil
			}
		}
		if !more || len(page) == 0 {
			return nil
		}
	}
}
