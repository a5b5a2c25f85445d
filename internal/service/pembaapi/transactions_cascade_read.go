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
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// cascadePageBytes is the size at which a response of ReadCascade is sent.
const cascadePageBytes = 128 << 10

// ReadCascade implements pemba.v1.
func (t *transactionService) ReadCascade(r *pembav1.ReadCascadeRequest, stream pembav1.TransactionService_ReadCascadeServer) error {
	ctx := stream.Context()
	c, err := toCascade("", r.Cascade)
	if err != nil {
		return err
	}
	v, err := t.NewReadView(ctx, cmp.Or(r.Consistency, apiconv.FullyConsistent), nil)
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
	summary, err := t.runner.ReadCascade(ctx, v.Snap, v.Engine.Now, c, func(found engine.Relationship, own bool) error {
		if (r.OwnOnly && !own) || !slices.ContainsFunc(filters, func(f store.Filter) bool { return f.Matches(&found) }) {
			return nil
		}
		relationship, err := apiconv.Writable(v.Engine.Schema, found)
		if err != nil {
			return err
		}
		page.Relationships = append(page.Relationships, relationship)
		bytes += proto.Size(relationship)
		if bytes < cascadePageBytes {
			return nil
		}
		err = stream.Send(page)
		page = &pembav1.ReadCascadeResponse{}
		bytes = 0
		return err
	})
	if err != nil {
		return err
	}
	page.Summary, err = fromCascadeSummary(summary)
	if err != nil {
		return err
	}
	page.Summary.ReadAt = v.Token()
	return stream.Send(page)
}

// cascadeFilters returns the spellings of a request's filter, or one that matches everything.
func cascadeFilters(ctx context.Context, v *backend.ReadView, r *pembav1.ReadCascadeRequest) ([]store.Filter, error) {
	if r.Filter == nil {
		return []store.Filter{{}}, nil
	}
	filter, err := apiconv.ToFilter(r.Filter)
	if err != nil {
		return nil, err
	}
	if err := backend.CheckFilter(v.Engine.Schema, filter); err != nil {
		return nil, err
	}
	return apiconv.Spellings(ctx, filter)
}

func fromCascadeSummary(s *largechange.CascadeSummary) (*pembav1.CascadeSummary, error) {
	keptBy, keptErr := fromLinks(nil, s.KeptBy)
	outbound, outboundErr := fromGroups(nil, s.Outbound)
	inbound, inboundErr := fromGroups(nil, s.Inbound)
	ownership, ownershipErr := fromOwnership(s.Ownership)
	summary := &pembav1.CascadeSummary{Objects: s.Objects, Kept: s.Kept, KeptBy: keptBy, Outbound: outbound, Inbound: inbound, Ownership: ownership}
	return summary, cmp.Or(keptErr, outboundErr, inboundErr, ownershipErr)
}
