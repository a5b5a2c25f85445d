package store

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
)

// maxSince is the largest number of changes between validating and applying a schema.
// The command log depends on it, so it must not change.
const maxSince = 10_000

// ValidateSchema checks whether the schema of a transaction may replace the one at the
// head, while other transactions continue. It returns the revision of that check,
// for ValidatedAt, or the error that Apply would return.
func (s *Store) ValidateSchema(tx *Transaction) (Revision, error) {
	if err := s.Flush(); err != nil {
		return 0, err
	}
	sn, err := s.Snapshot(0)
	if err != nil {
		return 0, err
	}
	defer sn.Close()
	alone := *tx // the log decides the conditions, and remembers the result under a retry key
	alone.Preconditions = nil
	alone.DocumentPreconditions = nil
	alone.Guards = nil
	alone.Documents = nil
	alone.Tuples = nil
	_, err = sn.Validate(context.Background(), alone)
	return sn.rev, err
}

// OnlySchema reports whether a transaction replaces the schema and changes no
// relationships except by Moves. Only then can ValidateSchema decide.
func (tx *Transaction) OnlySchema() bool {
	return tx.Schema != nil && len(tx.Deletes)+len(tx.Expired)+len(tx.Updates) == 0
}

// schemaValidator returns a validator for a schema on a snapshot of the head.
func (s *Store) schemaValidator(tx *Transaction) (*validator, *Snapshot, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.finishWriting(); err != nil {
		return nil, nil, err
	}
	sn, err := s.Snapshot(0)
	if err != nil {
		return nil, nil, err
	}
	return &validator{
		store: s, db: sn.db, tx: tx, view: sn.view, now: fromMillis(s.timeOf(tx)),
		byKey: map[string]*change{}, counts: maps.Clone(s.state.counts), record: ChangeRecord{Previous: sn.rev},
	}, sn, nil
}

// constraintsSince checks new constraints that held for everything stored at the
// revision validated, on what has changed since.
func (v *validator) constraintsSince(validated Revision, constraints []*schema.Constraint) error {
	if len(constraints) == 0 {
		return nil
	}
	moved := &SchemaMovedError{ValidatedAt: validated}
	_, written, err := v.db.schemas.at(v.record.Previous)
	if err != nil {
		return err
	}
	if written > validated || validated < v.store.state.floor || validated > v.record.Previous {
		return moved
	}
	resources, all, err := v.changedSince(validated, constraints)
	if err != nil {
		return err
	}
	if !all {
		return moved
	}
	refusal := &ConstraintsError{}
	for _, resource := range resources {
		if err := v.validateStored(resourcePrefix(nil, resource), ofType(constraints, resource.Type), refusal); err != nil {
			return err
		}
	}
	if len(refusal.Examples) > 0 {
		return refusal
	}
	return nil
}

// changedSince returns the resources with one of the constraints that have changed
// after a revision, in order; all is false if there are too many.
func (v *validator) changedSince(validated Revision, constraints []*schema.Constraint) (resources []engine.Object, all bool, err error) {
	n := 0
	see := func(r *engine.Relationship) {
		n++
		if len(ofType(constraints, r.Resource.Type)) > 0 {
			resources = append(resources, r.Resource)
		}
	}
	for r, err := range v.view.records(validated, v.record.Previous) {
		if err != nil {
			return nil, false, &StorageError{Op: "reading", Err: err} // not a refusal, because other nodes can read it
		}
		for c := range r.Changes(AllRelationships) {
			see(&c.Relationship)
			if n > maxSince {
				return nil, false, nil
			}
		}
	}
	for _, c := range v.changes {
		see(&c.Relationship)
	}
	slices.SortFunc(resources, func(a, b engine.Object) int { return strings.Compare(a.String(), b.String()) })
	return slices.Compact(resources), true, nil
}

func ofType(constraints []*schema.Constraint, name string) []*schema.Constraint {
	var found []*schema.Constraint
	for _, c := range constraints {
		if c.Relations[0].Type.Name == name {
			found = append(found, c)
		}
	}
	return found
}
