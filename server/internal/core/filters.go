package core

import (
	"context"
	"errors"
	"fmt"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/server/internal/wire"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
)

// CheckFilter returns an error if a filter has names that the schema does not
// define, or a permission instead of a relation.
func CheckFilter(s *schema.Schema, f store.Filter) error {
	if f.ResourceType != "" {
		if err := checkFilterNames(s, f.ResourceType, f.Relation, true); err != nil {
			return err
		}
	}
	if sub := f.Subject; sub != nil {
		relation := ""
		if sub.Relation != nil {
			relation = *sub.Relation
		}
		return checkFilterNames(s, sub.Type, relation, false)
	}
	return nil
}

// CheckFilters returns an error if a filter or a delete does not fit the newest schema.
// What the filters select is determined later, when the transaction is applied.
func (s *Backend) CheckFilters(ctx context.Context, tx *store.Transaction) error {
	if tx.MatchesNames() {
		tx.NamesChecked = max(s.Replica.Head(), 1)
	}
	if err := s.CheckDeletes(ctx, tx.Updates); err != nil {
		return err
	}
	if len(tx.Preconditions)+len(tx.Deletes) == 0 {
		return nil
	}
	a, err := s.NewReadView(ctx, wire.FullyConsistent, nil)
	if err != nil {
		return err
	}
	defer a.Close()
	for i, d := range tx.Deletes {
		err := CheckFilter(a.Engine.Schema, d.Filter)
		if err == nil {
			err = a.checkDeleteFilter(ctx, d.Filter)
		}
		if err != nil && len(tx.Deletes) > 1 {
			return fmt.Errorf("delete %d: %w", i, err)
		} else if err != nil {
			return err
		}
	}
	for i, p := range tx.Preconditions {
		if err := CheckFilter(a.Engine.Schema, p.Filter); err != nil {
			return fmt.Errorf("precondition %d: %w", i, err)
		}
	}
	return nil
}

// namesTries is how often a write is validated again because the schema was replaced.
const namesTries = 20

// proposeFitting proposes a transaction, and repeats its checks if a schema or a claim overtakes it.
func (s *Backend) proposeFitting(ctx context.Context, tx store.Transaction, key string) (replica.Result, error) {
	for range namesTries {
		checked := tx
		if claim, err := s.checkSources(ctx, &checked); err != nil {
			return replica.Result{}, err
		} else if claim {
			key = "" // a repetition is no longer a claim, so it would not match; if_version stops it
		}
		result, err := s.ProposeChecked(ctx, checked, key)
		if _, overtaken := errors.AsType[*store.SchemaMovedError](err); !overtaken {
			return result, err
		}
		if _, _, err := s.storedSchema(ctx); err != nil { // waits for the new schema
			return replica.Result{}, err
		}
		if tx.Schema != nil {
			if all, fault := s.Sources(); fault != nil || all.version <= checked.NamesChecked {
				return result, err // overtaken by something other than a claim
			}
		} else if err := s.CheckFilters(ctx, &tx); err != nil {
			return replica.Result{}, err
		}
	}
	return replica.Result{}, errSchemaChanges
}

// checkFilterNames looks up a type and, if it is given, the relation.
func checkFilterNames(s *schema.Schema, typeName, relation string, stored bool) error {
	if relation == "" {
		return engine.CheckType(s, typeName)
	}
	r, err := engine.Resolve(s, typeName, relation)
	if err != nil {
		return err
	}
	if stored && r.IsPermission() {
		return &wire.NotRelationError{TypeName: typeName, Permission: relation}
	}
	return nil
}
