package pembaapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/largechange"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// transactionService is pemba.v1.TransactionService.
type transactionService struct {
	pembav1.UnimplementedTransactionServiceServer
	*backend.Backend
	runner *largechange.Runner
}

// WriteTransaction writes relationships and documents, if all guards and
// preconditions of the request hold when it is applied.
func (t *transactionService) WriteTransaction(ctx context.Context, r *pembav1.WriteTransactionRequest) (*pembav1.WriteTransactionResponse, error) {
	tx, err := t.guarded(ctx, r)
	if err != nil {
		return nil, err
	}
	key, err := backend.IdempotencyKey(ctx, r.IdempotencyKey)
	if err != nil {
		return nil, err
	}
	result, kept, err := t.runner.Transact(ctx, tx, key)
	if err != nil {
		return nil, err
	}
	done := backend.Written{Kept: kept}
	done.Add(result, result.Deleted)
	if err := t.CheckForgottenStoresOf(ctx, &tx, done); err != nil {
		return nil, err
	}
	backend.ReportKept(ctx, kept)
	resp := &pembav1.WriteTransactionResponse{WrittenAt: apiconv.FromToken(result.Token), Repeated: result.Repeated, DeletesApplied: true}
	for _, u := range tx.Documents {
		if u.Value != nil {
			resp.DocumentVersion = uint64(result.Revision)
		}
	}
	return resp, nil
}

// guarded converts a guarded transaction.
func (t *transactionService) guarded(ctx context.Context, r *pembav1.WriteTransactionRequest) (store.Transaction, error) {
	shared := &v1.WriteRelationshipsRequest{
		Updates: r.Updates, OptionalPreconditions: r.Preconditions, OptionalTransactionMetadata: r.OptionalTransactionMetadata,
	}
	if err := apiconv.Validate(shared); err != nil {
		if fault, ok := errors.AsType[*apiconv.FieldError](err); ok { // the fields have other names in this request
			fault.Path = strings.TrimPrefix(fault.Path, "optional_")
		}
		return store.Transaction{}, err
	}
	most := t.Limits.Updates
	if len(r.DocumentUpdates) == 1 && max(len(r.Updates), len(r.Deletes)) > most {
		if u, err := toDocumentUpdate(r.DocumentUpdates[0]); err == nil && sourcestate.IsDocument(u.Key, u.Value) {
			most = max(most, sourcestate.MaxUpdates)
		}
	}
	tx, err := t.ToTransaction(shared, most)
	if err != nil {
		return tx, err
	}
	if tx.Deletes, err = toFilterDeletes(ctx, r.Deletes, most); err != nil {
		return tx, err
	}
	if tx.Guards, err = t.toGuards(r.Guards); err != nil {
		return tx, err
	}
	if tx.DocumentPreconditions, err = toDocumentPreconditions(r.DocumentPreconditions, t.Limits.Preconditions); err != nil {
		return tx, err
	}
	if len(r.DocumentUpdates) > t.Limits.Updates {
		return tx, apiconv.TooMany(v1.ErrorReason_ERROR_REASON_TOO_MANY_UPDATES_IN_REQUEST, "update", len(r.DocumentUpdates), t.Limits.Updates)
	}
	for i, u := range r.DocumentUpdates {
		update, err := toDocumentUpdate(u)
		if err != nil {
			return tx, fmt.Errorf("document update %d: %w", i, err)
		}
		tx.Documents = append(tx.Documents, update)
	}
	return tx, nil
}

// toFilterDeletes converts filters whose matches are all deleted, or else the transaction fails.
func toFilterDeletes(ctx context.Context, filters []*v1.RelationshipFilter, most int) (out []store.FilterDelete, _ error) {
	if len(filters) > most {
		return nil, apiconv.Oversized("the request has %d deletes; at most %d are allowed", len(filters), most)
	}
	for i, f := range filters {
		filter, err := apiconv.ToFilter(f)
		if err == nil {
			err = apiconv.Validate(f)
		}
		if err != nil {
			return nil, fmt.Errorf("delete %d: %w", i, err)
		}
		spellings, err := apiconv.Spellings(ctx, filter)
		if err != nil {
			return nil, err
		}
		for _, spelling := range spellings {
			out = append(out, store.FilterDelete{Filter: spelling})
		}
	}
	return out, apiconv.RefuseMissingIDs(out, "call DeleteRelationships with optional_limit")
}

// toGuards converts permissions that must or must not hold.
func (t *transactionService) toGuards(guards []*pembav1.PermissionGuard) ([]store.Guard, error) {
	if len(guards) > store.MaxGuards { // the store would refuse them only after replication
		return nil, reason.MarkOversize(&store.TooManyGuardsError{Count: len(guards), Limit: store.MaxGuards})
	}
	out := make([]store.Guard, len(guards))
	for i, g := range guards {
		var err error
		if out[i], err = t.toGuard(g); err != nil {
			return nil, fmt.Errorf("guard %d: %w", i, err)
		}
	}
	return out, nil
}

func (t *transactionService) toGuard(g *pembav1.PermissionGuard) (out store.Guard, err error) {
	switch g.GetRequirement() {
	case pembav1.PermissionGuard_REQUIREMENT_MUST_HOLD:
		out.Must = true
	case pembav1.PermissionGuard_REQUIREMENT_MUST_NOT_HOLD:
	default:
		return out, apiconv.Invalid("requirement %d is not one of MUST_HOLD and MUST_NOT_HOLD", g.GetRequirement())
	}
	if out.Resource, err = apiconv.ToObject(g.Resource, "resource"); err != nil {
		return out, err
	}
	if err = apiconv.CheckPermissionName(g.Permission); err != nil {
		return out, err
	}
	out.Permission = g.Permission
	if out.Subject, err = apiconv.ToSubject(g.Subject, "subject"); err != nil {
		return out, err
	}
	out.Context, err = apiconv.ToContext(g.Context, t.Limits.Context)
	return out, err
}

// toDocumentPreconditions converts the versions that documents must have.
func toDocumentPreconditions(all []*pembav1.DocumentPrecondition, limit int) ([]store.DocumentPrecondition, error) {
	if len(all) > limit {
		return nil, apiconv.TooMany(v1.ErrorReason_ERROR_REASON_TOO_MANY_PRECONDITIONS_IN_REQUEST, "precondition", len(all), limit)
	}
	out := make([]store.DocumentPrecondition, len(all))
	for i, p := range all {
		if p == nil || p.Version == nil {
			return nil, apiconv.Invalid("document precondition %d: the version is missing; 0 means that the document must not exist", i)
		}
		out[i] = store.DocumentPrecondition{Key: p.Key, Version: store.Revision(*p.Version)}
	}
	return out, nil
}

func toDocumentUpdate(u *pembav1.DocumentUpdate) (store.DocumentUpdate, error) {
	if u == nil {
		return store.DocumentUpdate{}, apiconv.Invalid("the update is missing")
	}
	out := store.DocumentUpdate{Key: u.Key, IfVersion: ToVersion(u.IfVersion)}
	switch u.GetOperation() {
	case pembav1.DocumentUpdate_OPERATION_WRITE:
		err := writeDocument(&out, u.DocumentClass, u.Value)
		return out, err
	case pembav1.DocumentUpdate_OPERATION_DELETE:
		if u.Value != nil || u.DocumentClass != pembav1.DocumentClass_DOCUMENT_CLASS_UNSPECIFIED {
			return out, apiconv.Invalid("a delete cannot have a value or a class; omit them")
		}
		return out, nil
	}
	return out, apiconv.Invalid("operation %d is not one of WRITE and DELETE", u.GetOperation())
}

// writeDocument sets the class and the value of an update.
func writeDocument(u *store.DocumentUpdate, class pembav1.DocumentClass, v *structpb.Value) error {
	switch class {
	case pembav1.DocumentClass_DOCUMENT_CLASS_OPEN:
		u.Class = store.ClassOpen
	case pembav1.DocumentClass_DOCUMENT_CLASS_SEALED:
		u.Class = store.ClassSealed
	default:
		return apiconv.Invalid("document class %d is not one of OPEN and SEALED", class)
	}
	if v.GetKind() == nil {
		return apiconv.Invalid("the value is missing; for an empty value, specify null")
	}
	value, err := apiconv.ToValue(v)
	if err != nil {
		return fmt.Errorf("value: %w", err)
	}
	if u.Value, err = json.Marshal(value); err != nil {
		return apiconv.Invalid("value: %w", err)
	}
	return nil
}
