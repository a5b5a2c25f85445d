package relproto

import (
	"context"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"

	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// LookupResources uses the simplest RPC that takes the filter and the contextual relationships, either of
// which may be nil.
func LookupResources(ctx context.Context, conn grpc.ClientConnInterface, r *v1.LookupResourcesRequest, where *pembav1.ResourceFilter, contextual []*v1.Relationship) (grpc.ServerStreamingClient[v1.LookupResourcesResponse], error) {
	switch {
	case where != nil:
		return pembav1.NewLookupServiceClient(conn).LookupResourcesWhere(ctx, &pembav1.LookupResourcesWhereRequest{
			Consistency: r.Consistency, ResourceObjectType: r.ResourceObjectType, Permission: r.Permission, Subject: r.Subject, Context: r.Context,
			OptionalLimit: r.OptionalLimit, OptionalCursor: r.OptionalCursor, WithDebug: r.WithDebug, ContextualRelationships: contextual, Where: where,
		})
	case len(contextual) > 0:
		return pembav1.NewContextualServiceClient(conn).LookupResources(ctx, &pembav1.ContextualLookupResourcesRequest{
			Consistency: r.Consistency, ResourceObjectType: r.ResourceObjectType, Permission: r.Permission, Subject: r.Subject, Context: r.Context,
			OptionalLimit: r.OptionalLimit, OptionalCursor: r.OptionalCursor, WithDebug: r.WithDebug, ContextualRelationships: contextual,
		})
	}
	return v1.NewPermissionsServiceClient(conn).LookupResources(ctx, r)
}
