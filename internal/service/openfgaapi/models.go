package openfgaapi

import (
	"context"

	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/replica"
)

// WriteAuthorizationModel adds a model, which becomes the newest.
func (a *API) WriteAuthorizationModel(ctx context.Context, r *fga.WriteAuthorizationModelRequest) (*fga.WriteAuthorizationModelResponse, error) {
	m := &fga.AuthorizationModel{SchemaVersion: r.GetSchemaVersion(), TypeDefinitions: r.GetTypeDefinitions(), Conditions: r.GetConditions()}
	if err := a.stores.WriteModel(ctx, r.GetStoreId(), m); err != nil {
		return nil, err
	}
	return &fga.WriteAuthorizationModelResponse{AuthorizationModelId: m.Id}, nil
}

// ReadAuthorizationModel returns a model as it was written.
func (a *API) ReadAuthorizationModel(ctx context.Context, r *fga.ReadAuthorizationModelRequest) (*fga.ReadAuthorizationModelResponse, error) {
	v, err := a.stores.OpenAt(ctx, openfga.Scope{Store: r.GetStoreId(), Mode: replica.Acknowledged}, "", a.stores.OpenCurrent)
	if err != nil {
		return nil, err
	}
	defer v.Close(ctx)
	m, err := v.ReadModel(ctx, r.GetId())
	return &fga.ReadAuthorizationModelResponse{AuthorizationModel: m}, err
}

// ReadAuthorizationModels lists the models of a store, the newest first.
func (a *API) ReadAuthorizationModels(ctx context.Context, r *fga.ReadAuthorizationModelsRequest) (*fga.ReadAuthorizationModelsResponse, error) {
	token, err := parseToken(r.GetContinuationToken(), "models", 1)
	if err != nil {
		return nil, err
	}
	v, err := a.stores.OpenAt(ctx, openfga.Scope{Store: r.GetStoreId(), Mode: replica.Acknowledged}, "", a.stores.OpenCurrent)
	if err != nil {
		return nil, err
	}
	defer v.Close(ctx)
	resp := &fga.ReadAuthorizationModelsResponse{}
	for written, err := range v.ModelsBefore(ctx, token[0]) {
		if err != nil {
			return nil, err
		}
		if n := len(resp.AuthorizationModels); n == pageSize(r.GetPageSize()) {
			resp.ContinuationToken = newToken("models", resp.AuthorizationModels[n-1].Id)
			break
		}
		m, err := v.ReadModel(ctx, written.ID)
		if err != nil {
			return nil, err
		}
		resp.AuthorizationModels = append(resp.AuthorizationModels, m)
	}
	return resp, nil
}
