package spicedb

import (
	"context"
	"strconv"

	"github.com/RoaringBitmap/roaring/v2/roaring64"
	materialize "github.com/authzed/authzed-go/proto/authzed/api/materialize/v0"
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
)

// bitmapService is RoaringLookupResourcesService of authzed.api.materialize.v0.
type bitmapService struct {
	materialize.UnimplementedRoaringLookupResourcesServiceServer
	permissions *permissionsService
}

// maxBitmapID is the largest id that clients of the API can have.
const maxBitmapID = 1<<44 - 1

// ExperimentalRoaringLookupResources returns the resources that certainly hold the
// subject as one bitmap of their ids, which have to be numbers.
func (s *bitmapService) ExperimentalRoaringLookupResources(ctx context.Context, r *materialize.ExperimentalRoaringLookupResourcesRequest) (*materialize.ExperimentalRoaringLookupResourcesResponse, error) {
	lookup := &v1.LookupResourcesRequest{
		Consistency: r.Consistency, ResourceObjectType: r.ResourceObjectType, Permission: r.Permission, Subject: r.Subject,
	}
	if err := apiconv.Validate(lookup); err != nil {
		return nil, err
	}
	ids := roaring64.New()
	resp := &materialize.ExperimentalRoaringLookupResourcesResponse{}
	err := s.permissions.lookUpResources(ctx, lookup, func(found engine.Resource, at *lookedUp) error {
		resp.AtRevision = at.token
		if found.State != engine.Yes {
			return nil
		}
		id, err := strconv.ParseUint(found.ID, 10, 64)
		if err != nil || id > maxBitmapID || strconv.FormatUint(id, 10) != found.ID {
			return status.Errorf(codes.FailedPrecondition, "%s:%.100s cannot be in a bitmap: ids must be non-negative integers up to %d, without leading zeros", r.ResourceObjectType, found.ID, int64(maxBitmapID))
		}
		ids.Add(id)
		return nil
	})
	if err != nil {
		return nil, err
	}
	if resp.AtRevision == nil { // nothing was found, and nothing said at which revision
		a, err := s.permissions.NewReadView(ctx, r.Consistency, nil)
		if err != nil {
			return nil, err
		}
		defer a.Close()
		resp.AtRevision = a.Token()
	}
	ids.RunOptimize()
	resp.Cardinality = ids.GetCardinality()
	resp.Bitmap, err = ids.ToBytes()
	return resp, err
}

// countService is RelationshipsService of authzed.api.materialize.v0.
type countService struct {
	materialize.UnimplementedRelationshipsServiceServer
	*API
}

// ExperimentalCountRelationshipsByFilter counts the relationships that a filter selects
// and that have not expired.
func (s *countService) ExperimentalCountRelationshipsByFilter(ctx context.Context, r *materialize.ExperimentalCountRelationshipsByFilterRequest) (*materialize.ExperimentalCountRelationshipsByFilterResponse, error) {
	a, err := s.NewReadView(ctx, apiconv.Acknowledged, nil)
	if err != nil {
		return nil, err
	}
	defer a.Close()
	filter, err := filterOf(a.Engine.Schema, r.RelationshipFilter)
	if err != nil {
		return nil, err
	}
	done, err := s.Work(ctx, backend.LongWork)
	if err != nil {
		return nil, err
	}
	defer done()
	resp := &materialize.ExperimentalCountRelationshipsByFilterResponse{ReadAt: a.Token()}
	for found, err := range a.Snap.Relationships(ctx, filter, nil) {
		if err != nil {
			return nil, err
		}
		if found.Trait.Alive(a.Engine.Now) {
			resp.RelationshipCount++
		}
		if resp.RelationshipCount%1024 == 0 {
			if err := backend.Pause(ctx); err != nil {
				return nil, err
			}
		}
	}
	return resp, nil
}
