package openfga

import (
	"cmp"
	"context"
	"iter"
	"math"
	"strconv"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/request/decisionlog"
)

// objectsRequest asks for objects, at once or as a stream.
type objectsRequest interface {
	query
	GetType() string
	GetRelation() string
	GetUser() string
	GetContextualTuples() *fga.ContextualTupleKeys
	GetContext() *structpb.Struct
}

// ListObjects lists the objects of a type to which a user has a relation.
func (s *Service) ListObjects(ctx context.Context, r *fga.ListObjectsRequest) (*fga.ListObjectsResponse, error) {
	p, err := s.pageOf(ctx)
	if err != nil {
		return nil, err
	}
	resp := &fga.ListObjectsResponse{}
	return resp, s.listObjects(ctx, r, p, func(id string) error {
		resp.Objects = append(resp.Objects, r.GetType()+":"+id)
		return nil
	})
}

// StreamedListObjects is ListObjects with a message for each object.
func (s *Service) StreamedListObjects(r *fga.StreamedListObjectsRequest, out fga.OpenFGAService_StreamedListObjectsServer) error {
	return s.listObjects(out.Context(), r, page{limit: math.MaxInt}, func(id string) error {
		return out.Send(&fga.StreamedListObjectsResponse{Object: r.GetType() + ":" + id})
	})
}

func (s *Service) listObjects(ctx context.Context, r objectsRequest, p page, found func(id string) error) error {
	v, err := s.openQuery(ctx, r)
	if err != nil {
		return err
	}
	defer v.snap.Close()
	v.setHeaders(ctx) // a stream sends them with its first result
	q, err := v.newQuestion(r.GetRelation(), r.GetContextualTuples().GetTupleKeys(), r.GetContext())
	if err != nil {
		return err
	}
	q.object.Type, err = v.model.Type(r.GetType(), q.relation)
	if err != nil {
		return unknownName(err)
	}
	q.user, err = v.model.User(r.GetUser())
	if err != nil {
		return invalid("%v", err)
	}
	q.where, err = v.where(ctx, r.GetType())
	if err != nil {
		return err
	}
	return v.list(ctx, &q, "lookup_resources", p, found, func(yield func(result, error) bool) {
		e := p.engine(v, &q)
		candidates, err := q.objectCandidates(ctx, e)
		if err != nil {
			yield(result{}, err)
			return
		}
		for o, err := range candidates.Results(ctx, e, p.after) {
			if !yield(result{r.GetType(), o.ID, o.Place(), o.State, o.Missing}, err) {
				return
			}
		}
	})
}

// ListUsers lists the users of one kind that have a relation to an object.
func (s *Service) ListUsers(ctx context.Context, r *fga.ListUsersRequest) (*fga.ListUsersResponse, error) {
	p, err := s.pageOf(ctx)
	if err != nil {
		return nil, err
	}
	v, err := s.openQuery(ctx, r)
	if err != nil {
		return nil, err
	}
	defer v.close(ctx)
	q, err := v.newQuestion(r.GetRelation(), r.GetContextualTuples(), r.GetContext())
	if err != nil {
		return nil, err
	}
	filter := r.GetUserFilters()[0]
	q.user.Relation = filter.GetRelation()
	if q.user.Type, err = v.model.Type(filter.GetType(), q.user.Relation); err != nil {
		return nil, unknownName(err)
	}
	if q.object, err = v.model.Object(r.GetObject().GetType()+":"+r.GetObject().GetId(), q.relation); err != nil {
		return nil, unknownName(err)
	}
	resp := &fga.ListUsersResponse{}
	found := func(id string) error {
		resp.Users = append(resp.Users, userOf(filter, id))
		return nil
	}
	return resp, v.list(ctx, &q, "lookup_subjects", p, found, func(yield func(result, error) bool) {
		for u, err := range p.engine(v, &q).LookupSubjects(ctx, q.object, q.relation, q.user.Type, q.user.Relation, p.after) {
			if !yield(result{filter.GetType(), u.ID, u.Place(), u.State, u.Missing}, err) {
				return
			}
		}
	})
}

func userOf(kind *fga.UserTypeFilter, id string) *fga.User {
	switch {
	case kind.GetRelation() != "":
		return &fga.User{User: &fga.User_Userset{Userset: &fga.UsersetUser{Type: kind.GetType(), Id: id, Relation: kind.GetRelation()}}}
	case id == engine.Wildcard:
		return &fga.User{User: &fga.User_Wildcard{Wildcard: &fga.TypedWildcard{Type: kind.GetType()}}}
	}
	var parts struct { // one allocation instead of three
		user   fga.User
		oneof  fga.User_Object
		object fga.Object
	}
	parts.user.User = &parts.oneof
	parts.oneof.Object = &parts.object
	parts.object.Type = kind.GetType()
	parts.object.Id = id
	return &parts.user
}

// result is an object or a user that a lookup has found.
type result struct {
	typeName, id string
	place        string // the id, unless the lookup has passed a result that it will fail for
	state        engine.State
	missing      []string
}

// page is the part of a list that the headers of a request ask for.
type page struct {
	limit int    // 0 for all
	after string // an id
	of    string // the question that after belongs to
}

// engine returns the engine for a list. The limit on results is for one answer with all of them.
func (p page) engine(v *view, q *question) *engine.Engine {
	e := v.engine(q)
	if p.limit > 0 {
		e.Limits.Candidates = engine.MostSets
		e.Limits.CandidatesSetting = ""
	}
	if p.limit > 0 && p.limit < math.MaxInt {
		e.Page = engine.PageHint{After: p.after, Size: p.limit + 1} // one more tells whether a page follows
	}
	return e
}

func (s *Service) pageOf(ctx context.Context) (p page, err error) {
	if text := header(ctx, headers.Limit); text != "" {
		most := cmp.Or(s.config.Engine.Limits.Candidates, engine.DefaultCandidates)
		if p.limit, err = strconv.Atoi(text); err != nil || p.limit < 1 || p.limit > most {
			return p, invalid("the header Pemba-Limit is %.40q; it must be a number from 1 to %d", text, most)
		}
	}
	after, err := parseToken(header(ctx, headers.Next), "list", 2)
	if err == nil {
		p.of = after[0]
		p.after = after[1]
	}
	return p, err
}

// list calls found for the certain results of a page. If the answer for one is unknown, the
// list fails, but only after all the others.
func (v *view) list(ctx context.Context, q *question, call string, p page, found func(id string) error, results iter.Seq2[result, error]) (err error) {
	asked := v.listName(q)
	if p.after != "" && p.of != asked {
		return errToken
	}
	done, err := v.service.host.Work(ctx, true)
	if err != nil {
		return err
	}
	defer done()
	record := decisionlog.Record{Time: v.service.config.Decisions.Begin(), Call: call}
	defer func() { v.decided(ctx, q, record, err) }()
	var unknown error
	var last result
	for r, err := range results {
		switch {
		case p.limit > 0 && record.Results == p.limit && last.place == last.id:
			return cmp.Or(unknown, grpc.SetHeader(ctx, metadata.Pairs(headers.Next, newToken("list", asked, last.id))))
		case err != nil:
			return unanswered(err)
		case r.state == engine.Yes:
			if err := found(r.id); err != nil {
				return err
			}
			record.Results++
			last = r
		case unknown == nil:
			unknown = missingValues(r.typeName+":"+r.id, r.missing)
		}
	}
	return unknown
}
