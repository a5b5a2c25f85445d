package querycmd

import (
	"context"
	"fmt"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// storeTarget answers from an OpenFGA store. It does not use OpenFGA's API, which has neither
// conditional answers nor the exceptions of a wildcard.
type storeTarget struct {
	Given
	Client  *cli.Client
	ID      string
	ModelID string // "" for the newest
	At      string // a ZedToken, or "" for the newest revision
}

func (t storeTarget) check(ctx context.Context, q Question) (result, error) {
	r, err := t.evaluate(ctx, t.query(q))
	if err != nil {
		return result{}, err
	}
	if len(r.GetResults()) != 1 {
		return result{}, fmt.Errorf("the server returned %d results for one check", len(r.GetResults()))
	}
	pair := r.GetResults()[0]
	if failure := pair.GetError(); failure != nil {
		return result{}, cli.CallError("the server", status.ErrorProto(failure))
	}
	item := pair.GetItem()
	answer := engine.Answer{State: cli.StateOf(item.GetPermissionship()), Missing: item.GetPartialCaveatInfo().GetMissingRequiredContext()}
	return result{answer: answer, revision: t.Client.Number(ctx, r.GetEvaluatedAt().GetToken())}, nil
}

// evaluate refuses a server that reports no revision. That release also ignores usersets,
// contextual tuples and filters, and so answers another question.
func (t storeTarget) evaluate(ctx context.Context, checks ...*pembav1.StoreQuery) (*pembav1.EvaluateResponse, error) {
	r, err := t.queries().Evaluate(t.atRevision(ctx), &pembav1.EvaluateRequest{StoreId: t.ID, ModelId: t.ModelID, Checks: checks})
	if err == nil && r.GetEvaluatedAt() == nil {
		return nil, cli.Refusedf("the server is too old for --store on this command: upgrade it, or use `pemba check --explain`")
	}
	return r, err
}

func (t storeTarget) explain(ctx context.Context, q Question) (result, error) {
	r, err := t.Client.Stores.ExplainCheck(ctx, &pembav1.ExplainCheckRequest{
		StoreId: t.ID, ModelId: t.ModelID, At: t.At, Object: q.Resource.String(), Relation: q.Permission, User: q.Subject.String(),
		Context: t.Values, ContextualTuples: t.contextualTuples(), Remedies: NearestShown,
	})
	if err != nil {
		return result{}, err
	}
	return resultOf(ctx, t.Client, r), nil
}

func (t storeTarget) lookupResources(ctx context.Context, q Question, where *pembav1.ResourceFilter, from listing) (nextResult, error) {
	return t.search(ctx, q, where, from, engine.Subject{Object: q.Resource})
}

func (t storeTarget) lookupSubjects(ctx context.Context, q Question, from listing) (nextResult, error) {
	return t.search(ctx, q, nil, from, q.Subject)
}

// search is both lookups. kind is a result without its id.
func (t storeTarget) search(ctx context.Context, q Question, where *pembav1.ResourceFilter, from listing, kind engine.Subject) (nextResult, error) {
	if _, err := t.evaluate(ctx); err != nil { // an empty list would not show that the server is too old
		return nil, err
	}
	stream, err := t.queries().Search(t.atRevision(ctx), &pembav1.SearchRequest{
		StoreId: t.ID, ModelId: t.ModelID, Query: t.query(q), Where: where, OptionalCursor: from.cursor, WithConditional: true,
	})
	return func() (lookupResult, error) {
		r, err := stream.Recv()
		found := searchResult(kind, r.GetId(), engine.Yes, r.GetConditional())
		found.cursor = r.GetAfterResultCursor().GetToken()
		for _, id := range r.GetExcludedIds() {
			found.excluded = append(found.excluded, searchResult(kind, id, engine.No, r.GetConditionalExclusions()[id]))
		}
		return found, err
	}, err
}

// searchResult has the given state, unless it is conditional.
func searchResult(kind engine.Subject, id string, state engine.State, conditional *v1.PartialCaveatInfo) lookupResult {
	if conditional != nil {
		state = engine.Conditional
	}
	return lookupResult{id: id, name: subjectName(kind, id), state: state, missing: conditional.GetMissingRequiredContext()}
}

func (t storeTarget) expand(ctx context.Context, resource engine.Object, permission string, recursive bool) (*pembav1.ExpandResponse, error) {
	return t.queries().Expand(t.atRevision(ctx), &pembav1.StoreExpandRequest{
		StoreId: t.ID, ModelId: t.ModelID, Object: resource.String(), Relation: permission, Recursive: recursive,
	})
}

func (t storeTarget) queries() pembav1.StoreQueryServiceClient {
	return pembav1.NewStoreQueryServiceClient(t.Client.Conn)
}

func (t storeTarget) atRevision(ctx context.Context) context.Context {
	if t.At == "" {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, headers.At, t.At)
}

func (t storeTarget) query(q Question) *pembav1.StoreQuery {
	query := &pembav1.StoreQuery{
		ObjectType: q.Resource.Type, ObjectId: q.Resource.ID, Relation: q.Permission,
		UserType: q.Subject.Type, UserRelation: q.Subject.Relation, UserWildcard: q.Subject.IsWildcard(),
		Context: t.Values, ContextualTuples: t.contextualTuples(),
	}
	if !query.UserWildcard {
		query.UserId = q.Subject.ID
	}
	return query
}

func (t storeTarget) contextualTuples() []*pembav1.Tuple {
	var tuples []*pembav1.Tuple
	for _, r := range t.Contextual {
		tuples = append(tuples, &pembav1.Tuple{
			Object: cli.ObjectOf(r.GetResource()).String(), Relation: r.GetRelation(), User: cli.SubjectOf(r.GetSubject()).String(),
			Condition: r.GetOptionalCaveat().GetCaveatName(), Context: r.GetOptionalCaveat().GetContext(),
		})
	}
	return tuples
}
