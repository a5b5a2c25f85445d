package querycmd

import (
	"context"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/protocol/relproto"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// schemaTarget answers from the main schema.
type schemaTarget struct {
	Given
	client *cli.Client
	at     string // a ZedToken, or "" for the newest revision
}

func (t schemaTarget) check(ctx context.Context, q Question) (result, error) {
	r, err := withContextual(t.client, t.Contextual).Permissions.CheckPermission(ctx, &v1.CheckPermissionRequest{
		Consistency: cli.ConsistencyAt(t.at), Resource: relproto.Object(q.Resource), Permission: q.Permission,
		Subject: relproto.Subject(q.Subject), Context: t.Values,
	})
	if err != nil {
		return result{}, err
	}
	answer := engine.Answer{State: cli.StateOf(r.GetPermissionship()), Missing: r.GetPartialCaveatInfo().GetMissingRequiredContext()}
	if until := r.GetOptionalExpiresAt(); until != nil {
		answer.Until = until.AsTime()
	}
	return result{answer: answer, revision: t.client.Number(ctx, r.GetCheckedAt().GetToken())}, nil
}

func (t schemaTarget) explain(ctx context.Context, q Question) (result, error) {
	return Explain(ctx, withContextual(t.client, t.Contextual), q, t.at, t.Values)
}

func (t schemaTarget) lookupResources(ctx context.Context, q Question, where *pembav1.ResourceFilter, from listing) (nextResult, error) {
	stream, err := relproto.LookupResources(withPrefix(ctx, from.prefix), t.client.Conn, &v1.LookupResourcesRequest{
		Consistency: cli.ConsistencyAt(t.at), ResourceObjectType: q.Resource.Type, Permission: q.Permission,
		Subject: relproto.Subject(q.Subject), Context: t.Values, OptionalCursor: from.cursor,
	}, where, t.Contextual)
	return func() (lookupResult, error) {
		r, err := stream.Recv()
		return lookupResult{
			id: r.GetResourceObjectId(), name: q.Resource.Type + ":" + r.GetResourceObjectId(),
			state: cli.FoundState(r.GetPermissionship()), missing: r.GetPartialCaveatInfo().GetMissingRequiredContext(),
			cursor: r.GetAfterResultCursor().GetToken(),
		}, err
	}, err
}

func (t schemaTarget) lookupSubjects(ctx context.Context, q Question, from listing) (nextResult, error) {
	stream, err := withContextual(t.client, t.Contextual).Permissions.LookupSubjects(withPrefix(ctx, from.prefix), &v1.LookupSubjectsRequest{
		Consistency: cli.ConsistencyAt(t.at), Resource: relproto.Object(q.Resource), Permission: q.Permission,
		SubjectObjectType: q.Subject.Type, OptionalSubjectRelation: q.Subject.Relation, Context: t.Values, OptionalCursor: from.cursor,
	})
	return func() (lookupResult, error) {
		r, err := stream.Recv()
		return foundSubject(q.Subject, r), err
	}, err
}

func (t schemaTarget) expand(ctx context.Context, resource engine.Object, permission string, recursive bool) (*pembav1.ExpandResponse, error) {
	return t.client.Explains.Expand(ctx, &pembav1.ExpandRequest{
		Consistency: cli.ConsistencyAt(t.at), Resource: relproto.Object(resource), Permission: permission, Recursive: recursive,
	})
}

func withPrefix(ctx context.Context, prefix string) context.Context {
	if prefix == "" {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, headers.IDPrefix, prefix)
}

// foundSubject names the results of a lookup; kind is a subject without an id.
func foundSubject(kind engine.Subject, r *v1.LookupSubjectsResponse) lookupResult {
	out := resolvedSubject(kind, r.GetSubject())
	out.cursor = r.GetAfterResultCursor().GetToken()
	for _, x := range r.GetExcludedSubjects() {
		excluded := resolvedSubject(kind, x)
		if excluded.state == engine.Yes { // left out in any case
			excluded.state = engine.No
		}
		out.excluded = append(out.excluded, excluded)
	}
	return out
}

func resolvedSubject(kind engine.Subject, s *v1.ResolvedSubject) lookupResult {
	return lookupResult{
		id: s.GetSubjectObjectId(), name: subjectName(kind, s.GetSubjectObjectId()),
		state: cli.FoundState(s.GetPermissionship()), missing: s.GetPartialCaveatInfo().GetMissingRequiredContext(),
	}
}
