package openfga

import (
	"context"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/request/decisionlog"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// Queries answers pemba.v1.StoreQueryService at one revision. It must be closed. A name that
// the model lacks is a *model.NotFoundError.
type Queries struct {
	v        *View
	contexts *contextCache
}

// OpenQueries opens a store at the revision that headers.At names, else at the current revision.
// That is no older than the token of a cursor, which may be empty.
func (s *Service) OpenQueries(ctx context.Context, storeID, modelID, token string) (Queries, error) {
	if token != "" && Header(ctx, headers.At) == "" { // another member may have served the first page
		snap, err := s.config.Replica.AnyClock().Snapshot(ctx, replica.Consistency{Mode: replica.AtLeastAsFresh, Token: token})
		if err != nil {
			return Queries{}, err
		}
		snap.Close()
	}
	v, err := s.OpenAt(ctx, Scope{storeID, true, modelID, s.ReadMode(ctx, fga.ConsistencyPreference_UNSPECIFIED)}, "", s.openAnswering)
	if err == nil && v.exact {
		_ = grpc.SetHeader(ctx, metadata.Pairs(headers.At, v.revisionNumber())) // it fails only outside of a call, or when the caller has left
	}
	return Queries{v, &contextCache{}}, err
}

// Close releases the snapshot.
func (s Queries) Close() { s.v.snap.Close() }

// Token returns the token of the revision.
func (s Queries) Token() string { return s.v.snap.Token() }

// Relations returns the names of a type's relations; none for an unknown type.
func (s Queries) Relations(typeName string) (names []string) {
	if t := s.v.model.Schema.Type(string(SharedPrefix) + typeName); t != nil {
		for _, r := range t.Members {
			if r.IsPermission() {
				names = append(names, r.Name)
			}
		}
	}
	return names
}

func (s Queries) question(r *pembav1.StoreQuery) (q Question, err error) {
	contextual, err := contextualKeys(r.GetContextualTuples())
	if err != nil {
		return q, err
	}
	q, err = s.v.questionWith(r.GetRelation(), contextual, s.contexts.convert(r.GetContext()))
	if err != nil {
		return q, err
	}
	if q.Relation == "" {
		return q, Invalid("the relation is missing")
	}
	if q.Object.Type, err = s.v.model.Type(r.GetObjectType(), q.Relation); err != nil {
		return q, err
	}
	q.User.Relation = r.GetUserRelation()
	if q.User.Type, err = s.v.model.Type(r.GetUserType(), q.User.Relation); err != nil {
		return q, err
	}
	q.Object.ID = r.GetObjectId()
	if q.Object.ID != "" {
		if _, err := fgamodel.ParseObject(r.GetObjectType() + ":" + q.Object.ID); err != nil {
			return q, Invalid("%v", err)
		}
	}
	q.User.ID = r.GetUserId()
	if q.User.ID != "" { // an id must not pass for a userset
		if u, err := fgamodel.ParseUser(r.GetUserType() + ":" + q.User.ID); err != nil || u.Relation != "" || u.IsWildcard() {
			return q, Invalid("the user id %.600q is malformed: it must not be '*', contain spaces, ':' or '#', or exceed 512 characters with its type", q.User.ID)
		}
	}
	if r.GetUserWildcard() {
		if q.User.ID != "" || q.User.Relation != "" {
			return q, Invalid("user_wildcard excludes user_id and user_relation")
		}
		q.User.ID = engine.Wildcard
	}
	return q, nil
}

func namesUser(r *pembav1.StoreQuery) bool { return r.GetUserId() != "" || r.GetUserWildcard() }

// filter returns the filter of a search with the names of the shared model, or nil.
func (s Queries) filter(r *pembav1.SearchRequest) (*engine.ResourceFilter, error) {
	where := r.GetWhere()
	if where == nil {
		return nil, nil
	}
	if r.GetQuery().GetObjectId() != "" {
		return nil, Invalid("where applies only to a search for objects")
	}
	if where.GetRelation() == "" {
		return nil, Invalid("where: the relation is missing")
	}
	object := where.GetSubject().GetObject()
	user := engine.Subject{Object: engine.Object{Type: object.GetObjectType(), ID: object.GetObjectId()}, Relation: where.GetSubject().GetOptionalRelation()}
	filter, err := s.v.ResourceFilter(r.GetQuery().GetObjectType(), where.GetRelation(), user.String())
	if err != nil {
		return nil, Invalid("where: %v", err)
	}
	return filter, nil
}

// Check answers a query that has both ids.
func (s Queries) Check(ctx context.Context, r *pembav1.StoreQuery) (engine.Answer, error) {
	if r.GetObjectId() == "" || !namesUser(r) {
		return engine.Answer{}, Invalid("a check needs both object_id and user_id")
	}
	q, err := s.question(r)
	if err != nil {
		return engine.Answer{}, err
	}
	checker := s.v.Engine(&q).Checker(ctx, q.User)
	defer checker.Release()
	return s.v.Decide(ctx, BatchCall, &q, checker)
}

// Search calls found for each certain or conditional result after a place. size is the number of results
// that the caller expects to read; 0 for all. listing is as in engine.Engine.
func (s Queries) Search(ctx context.Context, r *pembav1.SearchRequest, listing, after string, size int, found func(result engine.SubjectResult, place string) error) (err error) {
	if (r.GetQuery().GetObjectId() != "") == namesUser(r.GetQuery()) {
		return Invalid("a search needs either object_id or user_id")
	}
	q, err := s.question(r.GetQuery())
	if err != nil {
		return err
	}
	q.Where, err = s.filter(r)
	if err != nil {
		return err
	}
	e := s.v.ListEngine(&q, size, after)
	e.WildcardExceptions = true
	if !s.v.exact { // an exact revision must be complete, so it takes no candidates from others
		e.Listing = listing
	}
	record := decisionlog.Record{Time: s.v.service.config.Decisions.Begin(), Call: "lookup_resources"}
	defer func() { s.v.Decided(ctx, &q, record, err) }()
	take := func(result engine.SubjectResult, place string) error {
		if result.State == engine.Yes {
			record.Results++
		}
		return found(result, place)
	}
	if q.Object.ID == "" {
		candidates, err := q.ObjectCandidates(ctx, e)
		if err != nil {
			return Unanswered(err)
		}
		return Unanswered(forEach(candidates.Results(ctx, e, after), func(o engine.Resource) error {
			return take(engine.SubjectResult{ID: o.ID, State: o.State, Missing: o.Missing}, o.Place())
		}))
	}
	record.Call = "lookup_subjects"
	return Unanswered(forEach(e.LookupSubjects(ctx, q.Object, q.Relation, q.User.Type, q.User.Relation, after), func(u engine.SubjectResult) error {
		return take(u, u.Place())
	}))
}
