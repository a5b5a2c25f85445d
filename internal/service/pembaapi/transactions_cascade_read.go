package pembaapi

import (
	"cmp"
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/largechange"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// cascadePageBytes is the size at which a response of ReadCascade is sent.
const cascadePageBytes = 128 << 10

// ReadCascade implements pemba.v1.
func (t *transactionService) ReadCascade(r *pembav1.ReadCascadeRequest, stream pembav1.TransactionService_ReadCascadeServer) error {
	return readCascade(stream.Context(), t.runner, "", r, stream.Send)
}

// readTuplesCascade is ReadCascade for a store.
func readTuplesCascade(ctx context.Context, runner *largechange.Runner, r *pembav1.ReadTuplesCascadeRequest, send func(*pembav1.ReadCascadeResponse) error) error {
	if r.StoreId == "" {
		return errNoStoreID
	}
	return readCascade(ctx, runner, r.StoreId, cmp.Or(r.Read, &pembav1.ReadCascadeRequest{}), send)
}

func readCascade(ctx context.Context, runner *largechange.Runner, storeID string, r *pembav1.ReadCascadeRequest, send func(*pembav1.ReadCascadeResponse) error) error {
	c, err := toTenant(storeID, r.Cascade)
	if err != nil {
		return err
	}
	v, err := runner.ReadViewIn(ctx, storeID, "", cmp.Or(r.Consistency, apiconv.Acknowledged), nil)
	if err != nil {
		return err
	}
	defer v.Close()
	filters, err := cascadeFilters(ctx, v, r)
	if err != nil {
		return err
	}
	page := &pembav1.ReadCascadeResponse{}
	bytes := 0
	summary, err := runner.ReadCascade(ctx, v, c, func(found engine.Relationship, own bool) error {
		if (r.OwnOnly && !own) || !slices.ContainsFunc(filters, func(f store.Filter) bool { return f.Matches(&found) }) {
			return nil
		}
		relationship, err := apiconv.Writable(v.Engine.Schema, v.Store.Plain(found))
		if err != nil {
			return err
		}
		page.Relationships = append(page.Relationships, relationship)
		bytes += proto.Size(relationship)
		if bytes < cascadePageBytes {
			return nil
		}
		err = send(page)
		page = &pembav1.ReadCascadeResponse{}
		bytes = 0
		return err
	})
	if err != nil {
		return err
	}
	page.Summary, err = fromCascadeSummary(v.Store, summary)
	if err != nil {
		return err
	}
	page.Summary.ReadAt = v.Token()
	return send(page)
}

// cascadeFilters returns the spellings of a request's filter, or one that matches everything.
func cascadeFilters(ctx context.Context, v *backend.ReadView, r *pembav1.ReadCascadeRequest) ([]store.Filter, error) {
	if r.Filter == nil {
		return []store.Filter{v.Store.Filter()}, nil
	}
	filter, err := apiconv.ToFilter(r.Filter)
	if err != nil {
		return nil, err
	}
	if v.Store != nil { // its ids are not encoded, and an earlier model may have the names
		filter, err = v.Store.StoredFilter(filter)
		return []store.Filter{filter}, err
	}
	if err := backend.CheckFilter(v.Engine.Schema, filter); err != nil {
		return nil, err
	}
	return apiconv.Spellings(ctx, filter)
}

func fromCascadeSummary(in *openfga.State, s *largechange.CascadeSummary) (*pembav1.CascadeSummary, error) {
	keptBy, keptErr := fromLinks(in, s.KeptBy)
	outbound, outboundErr := fromGroups(in, s.Outbound)
	inbound, inboundErr := fromGroups(in, s.Inbound)
	ownership, ownershipErr := fromOwnership(in, s.Ownership)
	summary := &pembav1.CascadeSummary{Objects: byPlainType(in, s.Objects), Kept: byPlainType(in, s.Kept), KeptBy: keptBy, Outbound: outbound, Inbound: inbound, Ownership: ownership}
	return summary, cmp.Or(keptErr, outboundErr, inboundErr, ownershipErr)
}
