package store

import (
	"context"
	"iter"
	"maps"
	"slices"

	"github.com/pemba-authz/pemba/engine"
)

// Expiring yields the relationships that have an expiration, past or future. An error ends it.
func (sn *Snapshot) Expiring(ctx context.Context) iter.Seq2[engine.Relationship, error] {
	return func(yield func(engine.Relationship, error) bool) {
		on := true
		for _, f := range sn.db.store.expiring() {
			err := sn.walk(ctx, &f, nil, func(r engine.Relationship, s *scan) (bool, error) {
				value, err := s.value()
				if err != nil {
					return false, err
				}
				r.Trait, err = decodeTrait(value)
				if err == nil && r.Trait != nil && !r.Trait.Expires.IsZero() {
					on = yield(r, nil)
				}
				return on && err == nil, err
			})
			if err != nil {
				yield(engine.Relationship{}, err)
			}
			if err != nil || !on {
				return
			}
		}
	}
}

// expiring returns a filter for each relation that has relationships with an
// expiration at the newest revision.
func (s *Store) expiring() []Filter {
	s.mu.Lock()
	defer s.mu.Unlock()
	var filters []Filter
	for _, k := range slices.SortedFunc(maps.Keys(withoutTuples(s.state.counts)), Kind.Compare) {
		f := Filter{ResourceType: k.Type, Relation: k.Relation}
		if k.Expires && !slices.Contains(filters, f) {
			filters = append(filters, f)
		}
	}
	return filters
}
