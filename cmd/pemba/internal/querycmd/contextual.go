package querycmd

import (
	"context"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/internal/cli"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// withContextual returns a client whose checks, lookups of subjects and explanations send
// relationships that hold for the request. For lookups of resources, see package lookupcall.
func withContextual(cl *cli.Client, relationships []*v1.Relationship) *cli.Client {
	if len(relationships) == 0 {
		return cl
	}
	calls := contextualCalls{cl.Permissions, cl.Explains, pembav1.NewContextualServiceClient(cl.Conn), relationships}
	derived := *cl
	derived.Permissions = calls
	derived.Explains = calls
	return &derived
}

type contextualCalls struct {
	v1.PermissionsServiceClient
	pembav1.ExplainServiceClient

	service       pembav1.ContextualServiceClient
	relationships []*v1.Relationship
}

func (c contextualCalls) CheckPermission(ctx context.Context, r *v1.CheckPermissionRequest, options ...grpc.CallOption) (*v1.CheckPermissionResponse, error) {
	return c.service.CheckPermission(ctx, &pembav1.ContextualCheckRequest{
		Consistency: r.Consistency, Resource: r.Resource, Permission: r.Permission, Subject: r.Subject, Context: r.Context,
		ContextualRelationships: c.relationships,
	}, options...)
}

func (c contextualCalls) Explain(ctx context.Context, r *pembav1.ExplainRequest, options ...grpc.CallOption) (*pembav1.ExplainResponse, error) {
	return c.service.Explain(ctx, &pembav1.ContextualExplainRequest{
		Consistency: r.Consistency, Resource: r.Resource, Permission: r.Permission, Subject: r.Subject, Context: r.Context,
		Remedies: r.Remedies, ContextualRelationships: c.relationships,
	}, options...)
}

func (c contextualCalls) LookupSubjects(ctx context.Context, r *v1.LookupSubjectsRequest, options ...grpc.CallOption) (grpc.ServerStreamingClient[v1.LookupSubjectsResponse], error) {
	return c.service.LookupSubjects(ctx, &pembav1.ContextualLookupSubjectsRequest{
		Consistency: r.Consistency, Resource: r.Resource, Permission: r.Permission, Context: r.Context,
		SubjectObjectType: r.SubjectObjectType, OptionalSubjectRelation: r.OptionalSubjectRelation,
		OptionalCursor: r.OptionalCursor, ContextualRelationships: c.relationships,
	}, options...)
}
