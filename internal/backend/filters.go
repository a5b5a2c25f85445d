package backend

import (
	"context"
	"errors"
	"fmt"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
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

// checkNames refuses filters and deletes that do not fit the schema. What the filters select is
// determined later, when the transaction is applied.
func (a *admission) checkNames(ctx context.Context) error {
	tx := a.tx
	if tx.Schema != nil { // a retry would be checked against the schema that it wrote
		return nil
	}
	err := impossibleDelete(a.stored, tx.Updates)
	if _, ok := errors.AsType[*engine.SubjectTypeError](err); ok || (err != nil && !a.consistent) { // the store reports unknown names
		return err
	}
	for i, d := range tx.Deletes {
		err := CheckFilter(a.stored, d.Filter)
		if err == nil && !isLiteralDelete(ctx) {
			err = a.checkDeleteFilter(ctx, d.Filter)
		}
		if err != nil && len(tx.Deletes) > 1 {
			return fmt.Errorf("delete %d: %w", i, err)
		} else if err != nil {
			return err
		}
	}
	for i, p := range tx.Preconditions {
		if err := CheckFilter(a.stored, p.Filter); err != nil {
			return fmt.Errorf("precondition %d: %w", i, err)
		}
	}
	return nil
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
		return &apiconv.RequestError{
			Reason:   v1.ErrorReason_ERROR_REASON_INVALID_FILTER,
			Metadata: map[string]string{"definition_name": typeName, "permission_name": relation},
			Err:      fmt.Errorf("%q of %q is a permission, which is computed; a filter can only select the stored relationships of a relation", relation, typeName),
		}
	}
	return nil
}
