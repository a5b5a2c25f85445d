package openfgaapi

import (
	"cmp"
	"context"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// StoreTools has the calls of pemba.v1.StoreService that describe a store, or copy one from OpenFGA.
type StoreTools struct {
	backend *backend.Backend
	stores  *openfga.Service
}

// NewStoreTools returns the handlers. b.Stores must not be nil.
func NewStoreTools(b *backend.Backend) StoreTools { return StoreTools{b, b.Stores} }

// DescribeStore returns the number of a store's tuples, and a model as text.
func (a StoreTools) DescribeStore(ctx context.Context, r *pembav1.DescribeStoreRequest) (*pembav1.DescribeStoreResponse, error) {
	v, err := a.stores.ReadStore(ctx, r.GetStoreId())
	if err != nil {
		return nil, err
	}
	defer v.Close(ctx)
	resp := &pembav1.DescribeStoreResponse{Name: v.Name, Tuples: uint64(v.CountTuples()), ModelId: cmp.Or(r.GetModelId(), v.Newest)}
	resp.ImportState = v.ImportState()
	resp.Mirror = v.Mirror
	if len(r.GetInspect()) > 0 {
		if resp.Reports, err = v.Inspect(ctx, resp.ModelId, r); err != nil {
			return nil, err
		}
	} else if resp.ModelId != "" {
		m, err := v.ReadModel(ctx, resp.ModelId)
		if err != nil {
			return nil, err
		}
		resp.ModelText = fgamodel.Text(m)
	}
	resp.ImportProgress, err = v.ImportProgress()
	return resp, err
}

// Limits of an import, in bytes. A name may be one that CreateStore refuses today.
const (
	maxImportedName = 1024
	maxProgress     = 7_000
)

// ImportStore creates a store with a given id and times, unless it exists.
func (a StoreTools) ImportStore(ctx context.Context, r *pembav1.ImportStoreRequest) (*pembav1.ImportStoreResponse, error) {
	now := a.backend.Clock().UTC()
	created, badCreated := openfga.TimeOr(r.GetCreatedAt(), now)
	updated, badUpdated := openfga.TimeOr(r.GetUpdatedAt(), now)
	if err := cmp.Or(badCreated, badUpdated); err != nil {
		return nil, err
	}
	if n := len(r.GetName()); n == 0 || n > maxImportedName {
		return nil, openfga.Invalid("the store name has %d bytes; it must have 1 to %d", n, maxImportedName)
	}
	isNew, err := a.stores.Import(ctx, openfga.Info{ID: r.GetStoreId(), Name: r.GetName(), Created: created, Updated: updated})
	return &pembav1.ImportStoreResponse{Created: isNew}, err
}

// ImportModel adds a model with its id, unless the store has it.
func (a StoreTools) ImportModel(ctx context.Context, r *pembav1.ImportModelRequest) (*pembav1.ImportModelResponse, error) {
	fault, err := a.stores.ImportModel(ctx, r.GetStoreId(), r.GetModel())
	return &pembav1.ImportModelResponse{Invalid: fault}, err
}

// ImportChanges applies changes and notes the progress of the import, in one transaction.
func (a StoreTools) ImportChanges(ctx context.Context, r *pembav1.ImportChangesRequest) (*pembav1.ImportChangesResponse, error) {
	if n := len(r.GetChanges()); n > openfga.MaxImportedChanges {
		return nil, reason.MarkOversize(openfga.Invalid("the request has %d changes; at most %d are allowed", n, openfga.MaxImportedChanges))
	}
	if n := len(r.GetProgress()); n > maxProgress {
		return nil, reason.MarkOversize(openfga.Invalid("progress has %d bytes; at most %d are allowed", n, maxProgress))
	}
	return &pembav1.ImportChangesResponse{}, a.stores.ImportChanges(ctx, r)
}
