package pembaapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/accessdiff"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// checkStoreFields refuses the fields that only the other kind of comparison has.
func checkStoreFields(r *pembav1.CompareAccessRequest) error {
	_, hasModel := r.After.(*pembav1.CompareAccessRequest_Model)
	_, hasSchema := r.After.(*pembav1.CompareAccessRequest_Schema)
	switch {
	case r.StoreId == "" && (hasModel || r.ModelId != ""):
		return apiconv.Invalid("model and model_id require store_id")
	case r.StoreId != "" && (hasSchema || len(r.GetWrite().GetMoves()) > 0):
		return apiconv.Invalid("a store has no schema or moves: specify model, revision, undo, or a write without moves")
	}
	return nil
}

// toStoreTypeOrObject is toTypeOrObject with OpenFGA's rules for names.
func toStoreTypeOrObject(field, text string) (engine.Object, error) {
	if !strings.Contains(text, ":") {
		return engine.Object{Type: text}, nil
	}
	o, err := fgamodel.ParseObject(text)
	if err != nil {
		return o, apiconv.Invalid("%s: expected TYPE or TYPE:ID: %v", field, err)
	}
	return o, nil
}

// restrictToStore gives the restrictions their stored names. One of the models must define each.
func restrictToStore(c *accessdiff.Comparison, before, after *openfga.State) error {
	if err := expandPatterns(c, before, before.Schema(), after.Schema()); err != nil {
		return err
	}
	convert := func(typeName *string, relation string) error {
		if err := after.Defines(*typeName, relation); err != nil && before.Defines(*typeName, relation) != nil {
			return err
		}
		*typeName = before.StoredType(*typeName)
		return nil
	}
	for i, n := range c.Permissions {
		if err := convert(&c.Permissions[i].Type, n.Relation); err != nil {
			return err
		}
	}
	return cmp.Or(convert(&c.Resource.Type, ""), convert(&c.Subject.Type, c.SubjectRelation))
}

// previewStoreWrite is previewWrite for a store.
func (s *accessService) previewStoreWrite(ctx context.Context, v *backend.ReadView, w *pembav1.ProposedWrite) (tx *store.Transaction, err error) {
	if len(w.GetPreconditions()) > 0 {
		return nil, apiconv.Invalid("preconditions cannot be combined with store_id")
	}
	tx = &store.Transaction{}
	if tx.Deletes, err = toDeletes(ctx, v.Store, w); err != nil {
		return nil, err
	}
	var tuples []store.TupleUpdate
	named := map[engine.Relationship]bool{} // the store accepts repeated tuples, but OpenFGA's Write does not
	for i, update := range w.GetUpdates() {
		u, err := toStoreUpdate(v.Store, update)
		r := u.Relationship
		if err != nil {
			return nil, fmt.Errorf("update %d: %w", i, err)
		} else if named[r.Key()] {
			return nil, &store.DuplicateUpdateError{Relationship: r}
		}
		if slices.ContainsFunc(tx.Deletes, func(d store.FilterDelete) bool { return d.Filter.Matches(&r) }) {
			tuples = append(tuples, store.TupleUpdate{Op: store.Delete, Relationship: r, Lenient: true})
		}
		named[r.Key()] = true
		tx.Updates = append(tx.Updates, u)
		lenient := (u.Op == store.Delete && !w.GetAtomic()) || (u.Op == store.Create && w.GetImport().GetSkipIdentical())
		tuples = append(tuples, store.TupleUpdate{Op: u.Op, Relationship: r, Lenient: lenient})
	}
	if err := s.validateTuples(ctx, v, tx); err != nil {
		return nil, err
	}
	_, err = s.Replica.Validate(ctx, v.Snap, store.Transaction{Tuples: tuples})
	if e, ok := errors.AsType[*store.TupleError](err); ok && (e.Fault == store.TupleExists || e.Fault == store.TupleDiffers) {
		err = &store.AlreadyExistsError{Relationship: e.Relationship}
	} else if ok {
		err = apiconv.Invalid("%v", e)
	}
	return tx, err
}

// validateTuples applies the compared model. A write under the newest model can affect an earlier
// one that allows only some of its tuples, so that is accepted too.
func (s *accessService) validateTuples(ctx context.Context, v *backend.ReadView, tx *store.Transaction) error {
	validate := func(in *openfga.State) error {
		for _, u := range tx.Updates {
			if err := in.Allows(u.Relationship); err != nil && u.Op != store.Delete {
				return &store.UpdateError{Update: u, Err: err}
			}
		}
		return nil
	}
	refusal := validate(v.Store)
	affects := func(u store.Update) bool { return allowsKind(v.Engine.Schema, effect.KindOf(&u.Relationship)) }
	if refusal != nil && (len(tx.Deletes) > 0 || slices.ContainsFunc(tx.Updates, affects)) {
		if newest, err := s.Stores.StateAt(ctx, v.Snap, v.Store.ID, ""); err != nil || validate(newest) == nil {
			return err
		}
	}
	return refusal
}

func toStoreUpdate(in *openfga.State, u *v1.RelationshipUpdate) (out store.Update, err error) {
	switch u.GetOperation() {
	case v1.RelationshipUpdate_OPERATION_CREATE:
		out.Op = store.Create
	case v1.RelationshipUpdate_OPERATION_TOUCH:
		out.Op = store.Touch
	case v1.RelationshipUpdate_OPERATION_DELETE:
		out.Op = store.Delete
	default:
		return out, apiconv.Invalid("the operation must be create, touch or delete")
	}
	r := u.GetRelationship()
	if r.GetOptionalExpiresAt() != nil {
		return out, apiconv.Invalid("a tuple cannot expire; use a condition")
	}
	object := func(o *v1.ObjectReference) engine.Object {
		return engine.Object{Type: o.GetObjectType(), ID: o.GetObjectId()}
	}
	out.Relationship, err = in.Relationship(&pembav1.Tuple{
		Object: object(r.GetResource()).String(), Relation: r.GetRelation(),
		User:      engine.Subject{Object: object(r.GetSubject().GetObject()), Relation: r.GetSubject().GetOptionalRelation()}.String(),
		Condition: r.GetOptionalCaveat().GetCaveatName(), Context: r.GetOptionalCaveat().GetContext(),
	})
	return out, err
}

// reworded removes stored names from an error, along with its details, which repeat them.
func (s *accessService) reworded(ctx context.Context, in *openfga.State, err error) error {
	if err == nil || in == nil || !strings.Contains(err.Error(), string(in.Prefix)) {
		return err
	}
	st := status.Convert(s.Status(ctx, pembav1.AccessService_CompareAccess_FullMethodName, err))
	return status.Error(st.Code(), in.Reword(st.Message()))
}
