package largechange

import (
	"context"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// A cascade deletes only the relationships that its objects still have. An undo must not restore
// the others either, so the cascade records its objects as filters, as DeleteObject does. Without
// labels, those would conflict with the undo of the cascade itself.

// coverageBytes bounds the filters of one transaction, which may also have a part of the deletes.
const coverageBytes = 512 << 10

// filterBytes is the size of a filter without its namespace, type and id.
const filterBytes = 16

// cover records the objects of the round once. It returns the last filters, for the next transaction.
func (r *cascadeRound) cover(ctx context.Context) (filters []store.Deletion, _ error) {
	if r.covered {
		return nil, nil
	}
	r.covered = true
	add := func(f store.Filter) { filters = append(filters, store.Deletion{Filter: f, More: true}) }
	for _, f := range r.plan.rootFilters {
		add(f)
	}
	objectFilters := r.plan.objectFilters
	if r.plan.member != nil {
		subtracted := r.plan.subtracted()
		filters = append(filters, r.plan.memberCoverage(subtracted)...)
		objectFilters = func(o engine.Object, _ bool) []store.Filter {
			return r.plan.someMemberFilters(o, func(r *schema.Relation) bool { return subtracted(r.Type.Name, r.Name) })
		}
	}
	size := 0
	for o, isSubject := range r.plan.Descendants {
		if size >= coverageBytes {
			if err := r.recordFilters(ctx, filters, false); err != nil {
				return nil, err
			}
			filters = nil
			size = 0
		}
		bytes := filterBytes + len(r.plan.Store.Filter().Namespace) + len(o.Type) + len(o.ID)
		for _, f := range objectFilters(o, isSubject) {
			add(f)
			size += bytes + len(f.Relation) + len(r.cascade.Member.Type) + len(r.cascade.Member.ID)
		}
	}
	return filters, r.plan.Err()
}

// memberCoverage has filters by type, because a mistake may have detached an object from the tenant,
// and so that the record does not grow with it. An undo thus also skips the member's grants on
// other tenants' objects of these types. That must lift no ban, so the subtracted relations are
// recorded for each object instead.
func (t *cascadeTarget) memberCoverage(subtracted func(typeName, relation string) bool) (filters []store.Deletion) {
	for _, of := range distinctTypes(t.childTypes(), t.ownedTypes()) {
		for _, f := range t.someMemberFilters(engine.Object{Type: of.Name}, func(r *schema.Relation) bool { return !subtracted(r.Type.Name, r.Name) }) {
			filters = append(filters, store.Deletion{Filter: f, More: true})
		}
	}
	return filters
}

// objectFilters select what a cascade deletes of one of its objects.
func (t *cascadeTarget) objectFilters(o engine.Object, isSubject bool) []store.Filter {
	if isSubject {
		return []store.Filter{t.filter(o, false), t.filter(o, true)}
	}
	return []store.Filter{t.filter(o, false)}
}

// coverOnly is for a round that has nothing to delete.
func (r *cascadeRound) coverOnly(ctx context.Context) error {
	if r.covered {
		return nil
	}
	filters, err := r.cover(ctx)
	if err != nil || !r.covered {
		return err
	}
	return r.recordFilters(ctx, filters, !r.plan.Resumed && !hasIdempotencyKey(ctx))
}

func (r *cascadeRound) recordFilters(ctx context.Context, filters []store.Deletion, last bool) error {
	if err := r.plan.Err(); err != nil {
		return err
	}
	_, err := r.commit(ctx, nil, store.Transaction{PartOf: filters, Label: r.labels.Next(last), Bulk: true})
	return err
}
