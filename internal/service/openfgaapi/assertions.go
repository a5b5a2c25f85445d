package openfgaapi

import (
	"context"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/replica"
)

// WriteAssertions replaces the assertions of a model.
func (a *API) WriteAssertions(ctx context.Context, r *fga.WriteAssertionsRequest) (*fga.WriteAssertionsResponse, error) {
	v, err := a.stores.OpenModel(ctx, r.GetStoreId(), r.GetAuthorizationModelId())
	if err != nil {
		return nil, err
	}
	defer v.Close(ctx)
	size := 0
	for _, assertion := range r.GetAssertions() {
		size += proto.Size(assertion)
	}
	if size > openfga.MaxAssertionBytes {
		return nil, reason.MarkOversize(openfga.Refuse(fga.ErrorCode_exceeded_entity_limit, "the assertions have %d bytes; at most %d are allowed", size, openfga.MaxAssertionBytes))
	}
	for i, assertion := range r.GetAssertions() {
		if _, err := v.CheckQuestion(assertion.GetTupleKey(), assertion.GetContextualTuples(), nil); err != nil {
			return nil, openfga.Invalid("assertion %d: %v", i, err)
		}
	}
	return &fga.WriteAssertionsResponse{}, v.WriteAssertions(ctx, r.GetAssertions())
}

// ReadAssertions returns the assertions of a model.
func (a *API) ReadAssertions(ctx context.Context, r *fga.ReadAssertionsRequest) (*fga.ReadAssertionsResponse, error) {
	v, err := a.stores.OpenAt(ctx, openfga.Scope{Store: r.GetStoreId(), WithModel: true, Model: r.GetAuthorizationModelId(), Mode: replica.Acknowledged}, "", a.stores.OpenCurrent)
	if err != nil {
		return nil, err
	}
	defer v.Close(ctx)
	stored, err := v.ReadAssertions(ctx)
	return &fga.ReadAssertionsResponse{AuthorizationModelId: v.Model().ID, Assertions: stored}, err
}
