package openfgaapi

import (
	"context"

	fga "github.com/openfga/api/proto/openfga/v1"
	timestamppb "google.golang.org/protobuf/types/known/timestamppb"
)

// CreateStore creates an empty store.
func (a *API) CreateStore(ctx context.Context, r *fga.CreateStoreRequest) (*fga.CreateStoreResponse, error) {
	s, err := a.stores.Create(ctx, r.GetName())
	if err != nil {
		return nil, err
	}
	return &fga.CreateStoreResponse{Id: s.ID, Name: s.Name, CreatedAt: timestamppb.New(s.Created), UpdatedAt: timestamppb.New(s.Updated)}, nil
}

// GetStore returns the name and the times of a store.
func (a *API) GetStore(ctx context.Context, r *fga.GetStoreRequest) (*fga.GetStoreResponse, error) {
	v, err := a.stores.ReadStore(ctx, r.GetStoreId())
	if err != nil {
		return nil, err
	}
	defer v.Close(ctx)
	return &fga.GetStoreResponse{Id: r.GetStoreId(), Name: v.Name, CreatedAt: timestamppb.New(v.Created), UpdatedAt: timestamppb.New(v.Updated)}, nil
}

// UpdateStore renames a store.
func (a *API) UpdateStore(ctx context.Context, r *fga.UpdateStoreRequest) (*fga.UpdateStoreResponse, error) {
	s, err := a.stores.Rename(ctx, r.GetStoreId(), r.GetName())
	if err != nil {
		return nil, err
	}
	return &fga.UpdateStoreResponse{Id: s.ID, Name: s.Name, CreatedAt: timestamppb.New(s.Created), UpdatedAt: timestamppb.New(s.Updated)}, nil
}

// DeleteStore deletes a store, if it exists.
func (a *API) DeleteStore(ctx context.Context, r *fga.DeleteStoreRequest) (*fga.DeleteStoreResponse, error) {
	return &fga.DeleteStoreResponse{}, a.stores.Delete(ctx, r.GetStoreId())
}

// ListStores lists the caller's stores, the oldest first.
func (a *API) ListStores(ctx context.Context, r *fga.ListStoresRequest) (*fga.ListStoresResponse, error) {
	after, err := parseToken(r.GetContinuationToken(), "stores", 1)
	if err != nil {
		return nil, err
	}
	size := pageSize(r.GetPageSize())
	list, err := a.stores.List(ctx, r.GetName(), after[0], size+1) // one more shows that a page follows
	if err != nil {
		return nil, err
	}
	resp := &fga.ListStoresResponse{}
	if len(list) > size {
		list = list[:size]
		resp.ContinuationToken = newToken("stores", list[size-1].ID)
	}
	for _, s := range list {
		resp.Stores = append(resp.Stores, &fga.Store{Id: s.ID, Name: s.Name, CreatedAt: timestamppb.New(s.Created), UpdatedAt: timestamppb.New(s.Updated)})
	}
	return resp, nil
}
