package spicedb

import (
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// LookupResourcesWhere streams the resources that match the filter and on which the subject has the
// permission, sorted by id.
func (l *lookupService) LookupResourcesWhere(r *pembav1.LookupResourcesWhereRequest, out grpc.ServerStreamingServer[v1.LookupResourcesResponse]) error {
	ordinary := &v1.LookupResourcesRequest{
		Consistency: r.Consistency, ResourceObjectType: r.ResourceObjectType, Permission: r.Permission, Subject: r.Subject,
		Context: r.Context, OptionalLimit: r.OptionalLimit, OptionalCursor: r.OptionalCursor, WithDebug: r.WithDebug,
	}
	p, err := l.permissions.handler(ordinary, r.ContextualRelationships)
	if err != nil {
		return err
	}
	p.where, err = apiconv.ToResourceFilter(r.Where)
	if err != nil {
		return err
	}
	return p.LookupResources(ordinary, out)
}
