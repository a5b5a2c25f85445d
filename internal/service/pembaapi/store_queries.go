package pembaapi

import (
	"context"
	"errors"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/replica"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// storeQueryService is pemba.v1.StoreQueryService.
type storeQueryService struct {
	pembav1.UnimplementedStoreQueryServiceServer
	*backend.Backend
}

// shortBatch is the number of checks that run without letting other calls go first.
const shortBatch = 16

// Evaluate answers checks at one revision. A check that fails has its error in its result.
func (s *storeQueryService) Evaluate(ctx context.Context, r *pembav1.EvaluateRequest) (*pembav1.EvaluateResponse, error) {
	if len(r.Checks) > s.Limits.Checks {
		return nil, apiconv.TooMany(v1.ErrorReason_ERROR_REASON_TOO_MANY_CHECKS_IN_REQUEST, "check", len(r.Checks), s.Limits.Checks)
	}
	queries, err := s.Stores.OpenQueries(ctx, r.StoreId, r.ModelId, "")
	if err != nil {
		return nil, err
	}
	defer queries.Close()
	done, err := s.Work(ctx, len(r.Checks) > shortBatch)
	if err != nil {
		return nil, err
	}
	defer done()
	resp := &pembav1.EvaluateResponse{StoreId: r.StoreId, EvaluatedAt: apiconv.FromToken(queries.Token())}
	for i, check := range r.Checks {
		if i%shortBatch == shortBatch-1 {
			if err := backend.Pause(ctx); err != nil {
				return nil, err
			}
		}
		pair := &v1.CheckBulkPermissionsPair{}
		if answer, err := queries.Check(ctx, check); err != nil {
			err = s.Status(ctx, pembav1.StoreQueryService_Evaluate_FullMethodName, withUnknownReason(err))
			pair.Response = &v1.CheckBulkPermissionsPair_Error{Error: status.Convert(err).Proto()}
		} else {
			pair.Response = &v1.CheckBulkPermissionsPair_Item{Item: &v1.CheckBulkPermissionsResponseItem{
				Permissionship: apiconv.FromState(answer.State), PartialCaveatInfo: apiconv.FromMissing(answer.Missing),
			}}
		}
		resp.Results = append(resp.Results, pair)
	}
	return resp, ctx.Err()
}

// Search sends the objects or users for which a check is allowed.
func (s *storeQueryService) Search(r *pembav1.SearchRequest, out grpc.ServerStreamingServer[pembav1.SearchResponse]) error {
	ctx := out.Context()
	var cursors *apiconv.Cursors
	var token, listing, after string
	if r.OptionalCursor != nil {
		var err error
		cursors, after, err = apiconv.ParseCursor(r, r.OptionalCursor.Token)
		if err != nil {
			return err
		}
		token = cursors.Token
		listing = cursors.Listing()
	}
	queries, err := s.Stores.OpenQueries(ctx, r.StoreId, r.ModelId, token)
	if err != nil {
		return err
	}
	defer queries.Close()
	done, err := s.Work(ctx, backend.LongWork)
	if err != nil {
		return err
	}
	defer done()
	if cursors == nil {
		cursors, err = s.newCursors(ctx, r, queries.Token())
		if err != nil {
			return err
		}
	}
	return withUnknownReason(queries.Search(ctx, r, listing, after, headers.ExpectedPage(ctx), func(found engine.SubjectResult, place string) error {
		resp := &pembav1.SearchResponse{StoreId: r.StoreId, Id: found.ID, AfterResultCursor: cursors.At(place)}
		if found.State != engine.Yes {
			if !r.WithConditional {
				return nil
			}
			resp.Conditional = &v1.PartialCaveatInfo{MissingRequiredContext: found.Missing}
		}
		for _, user := range found.Excluded {
			resp.ExcludedIds = append(resp.ExcludedIds, user.ID)
			if user.State != engine.Conditional {
				continue
			}
			if resp.ConditionalExclusions == nil {
				resp.ConditionalExclusions = map[string]*v1.PartialCaveatInfo{}
			}
			resp.ConditionalExclusions[user.ID] = apiconv.FromMissing(user.Missing)
		}
		return out.Send(resp)
	}))
}

// Expand returns the tree of a relation.
func (s *storeQueryService) Expand(ctx context.Context, r *pembav1.StoreExpandRequest) (*pembav1.ExpandResponse, error) {
	queries, err := s.Stores.OpenQueries(ctx, r.StoreId, r.ModelId, "")
	if err != nil {
		return nil, err
	}
	defer queries.Close()
	done, err := s.Work(ctx, backend.ShortWork)
	if err != nil {
		return nil, err
	}
	defer done()
	tree, err := queries.Expand(ctx, r)
	if err != nil {
		return nil, err
	}
	out, err := fromExpansion(tree)
	return &pembav1.ExpandResponse{ExpandedAt: apiconv.FromToken(queries.Token()), Tree: out}, err
}

// newCursors returns signed cursors if it can, because those allow another context on each page.
// Search need not verify them: it ignores their time, and their revision is only a lower bound.
func (s *storeQueryService) newCursors(ctx context.Context, r *pembav1.SearchRequest, token string) (*apiconv.Cursors, error) {
	snap, err := s.Replica.AnyClock().Snapshot(ctx, replica.Consistency{Mode: replica.AtExactSnapshot, Token: token})
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	cursors := apiconv.NewCursors(r, s.Now(), token)
	cursors.Sign(snap.Sign)
	return cursors, nil
}

// withUnknownReason gives a name that a model lacks the reason that it has in a schema.
func withUnknownReason(err error) error {
	switch e, ok := errors.AsType[*fgamodel.NotFoundError](err); {
	case !ok:
		return err
	case e.Relation == "":
		return &apiconv.RequestError{Reason: v1.ErrorReason_ERROR_REASON_UNKNOWN_DEFINITION, Err: err}
	}
	return &apiconv.RequestError{Reason: v1.ErrorReason_ERROR_REASON_UNKNOWN_RELATION_OR_PERMISSION, Err: err}
}
