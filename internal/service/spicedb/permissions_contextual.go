package spicedb

import (
	"context"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/service/pembaapi"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// contextualService is pemba.v1.ContextualService. It passes each request to the ordinary handler.
type contextualService struct {
	pembav1.UnimplementedContextualServiceServer
	*API
}

// handler validates the ordinary part of a request, and returns the service that answers it.
func (s *API) handler(ordinary any, relationships []*v1.Relationship) (*permissionsService, error) {
	if err := apiconv.Validate(ordinary); err != nil {
		return nil, err
	}
	contextual, err := s.ToContextual(relationships)
	return &permissionsService{API: s, contextual: contextual}, err
}

// CheckPermission answers one check.
func (s *contextualService) CheckPermission(ctx context.Context, r *pembav1.ContextualCheckRequest) (*v1.CheckPermissionResponse, error) {
	ordinary := &v1.CheckPermissionRequest{
		Consistency: r.Consistency, Resource: r.Resource, Permission: r.Permission, Subject: r.Subject, Context: r.Context, WithTracing: r.WithTracing,
	}
	p, err := s.handler(ordinary, r.ContextualRelationships)
	if err != nil {
		return nil, err
	}
	return p.CheckPermission(ctx, ordinary)
}

// CheckBulkPermissions answers many checks.
func (s *contextualService) CheckBulkPermissions(ctx context.Context, r *pembav1.ContextualCheckBulkRequest) (*v1.CheckBulkPermissionsResponse, error) {
	ordinary := &v1.CheckBulkPermissionsRequest{Consistency: r.Consistency, Items: r.Items, WithTracing: r.WithTracing}
	p, err := s.handler(ordinary, r.ContextualRelationships)
	if err != nil {
		return nil, err
	}
	return p.CheckBulkPermissions(ctx, ordinary)
}

// LookupResources streams the resources on which the subject has the permission.
func (s *contextualService) LookupResources(r *pembav1.ContextualLookupResourcesRequest, out grpc.ServerStreamingServer[v1.LookupResourcesResponse]) error {
	ordinary := &v1.LookupResourcesRequest{
		Consistency: r.Consistency, ResourceObjectType: r.ResourceObjectType, Permission: r.Permission, Subject: r.Subject,
		Context: r.Context, OptionalLimit: r.OptionalLimit, OptionalCursor: r.OptionalCursor, WithDebug: r.WithDebug,
	}
	p, err := s.handler(ordinary, r.ContextualRelationships)
	if err != nil {
		return err
	}
	return p.LookupResources(ordinary, out)
}

// LookupSubjects streams the subjects that have the permission on the resource.
func (s *contextualService) LookupSubjects(r *pembav1.ContextualLookupSubjectsRequest, out grpc.ServerStreamingServer[v1.LookupSubjectsResponse]) error {
	ordinary := &v1.LookupSubjectsRequest{
		Consistency: r.Consistency, Resource: r.Resource, Permission: r.Permission,
		SubjectObjectType: r.SubjectObjectType, OptionalSubjectRelation: r.OptionalSubjectRelation, Context: r.Context,
		OptionalConcreteLimit: r.OptionalConcreteLimit, OptionalCursor: r.OptionalCursor, WildcardOption: r.WildcardOption,
	}
	p, err := s.handler(ordinary, r.ContextualRelationships)
	if err != nil {
		return err
	}
	return p.LookupSubjects(ordinary, out)
}

// Explain answers a check with its steps.
func (s *contextualService) Explain(ctx context.Context, r *pembav1.ContextualExplainRequest) (*pembav1.ExplainResponse, error) {
	contextual, err := s.ToContextual(r.ContextualRelationships)
	if err != nil {
		return nil, err
	}
	return pembaapi.Explain(ctx, s.Backend, &pembav1.ExplainRequest{
		Consistency: r.Consistency, Resource: r.Resource, Permission: r.Permission, Subject: r.Subject, Context: r.Context, Remedies: r.Remedies,
	}, contextual)
}
