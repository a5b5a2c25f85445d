package cli

import (
	"context"

	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/internal/openfga"
)

// FindStore returns the id of the store with an id or a name; of the only store for "".
func (c *Client) FindStore(ctx context.Context, named string) (string, error) {
	if openfga.IsID(named) {
		return named, nil
	}
	stores, err := c.AllStores(ctx)
	if err != nil {
		return "", err
	}
	var ids []string
	for _, s := range stores {
		if named == "" || s.GetName() == named {
			ids = append(ids, s.GetId())
		}
	}
	switch {
	case len(ids) == 1:
		return ids[0], nil
	case len(stores) == 0:
		return "", NoStoreError{Refusedf("there are no stores: `fga store create` or `pemba import openfga` creates one")}
	case len(ids) == 0:
		return "", NoStoreError{Refusedf("there is no store %q: `pemba openfga store list` shows the stores", named)}
	}
	return "", Usagef("%d stores match: pass --store with an id from `pemba openfga store list`", len(ids))
}

// NoStoreError means that the caller sees no store of a name.
type NoStoreError struct{ error }

func (e NoStoreError) Unwrap() error { return e.error }

// AllStores returns the stores that the caller may see.
func (c *Client) AllStores(ctx context.Context) (all []*fga.Store, err error) {
	for r := (&fga.ListStoresRequest{}); ; {
		page, err := c.OpenFGA.ListStores(ctx, r)
		all = append(all, page.GetStores()...)
		r.ContinuationToken = page.GetContinuationToken()
		if r.ContinuationToken == "" {
			return all, err
		}
	}
}
