package openfgaapi

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"math"
	"strconv"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/request/decisionlog"
)

// objectsRequest asks for objects, at once or as a stream.
type objectsRequest interface {
	openfga.Query
	GetType() string
	GetRelation() string
	GetUser() string
	GetContextualTuples() *fga.ContextualTupleKeys
	GetContext() *structpb.Struct
}

// ListObjects lists the objects of a type to which a user has a relation.
func (a *API) ListObjects(ctx context.Context, r *fga.ListObjectsRequest) (*fga.ListObjectsResponse, error) {
	p, err := a.pageOf(ctx)
	if err != nil {
		return nil, err
	}
	resp := &fga.ListObjectsResponse{}
	return resp, a.listObjects(ctx, r, p, func(id string) error {
		resp.Objects = append(resp.Objects, r.GetType()+":"+id)
		return nil
	})
}

// StreamedListObjects is ListObjects with a message for each object.
func (a *API) StreamedListObjects(r *fga.StreamedListObjectsRequest, out fga.OpenFGAService_StreamedListObjectsServer) error {
	return a.listObjects(out.Context(), r, page{limit: math.MaxInt}, func(id string) error {
		return out.Send(&fga.StreamedListObjectsResponse{Object: r.GetType() + ":" + id})
	})
}

func (a *API) listObjects(ctx context.Context, r objectsRequest, p page, found func(id string) error) error {
	v, err := a.stores.OpenQuery(ctx, r)
	if err != nil {
		return err
	}
	defer v.Snapshot().Close()
	v.SetHeaders(ctx) // a stream sends them with its first result
	q, err := v.NewQuestion(r.GetRelation(), r.GetContextualTuples().GetTupleKeys(), r.GetContext())
	if err != nil {
		return err
	}
	q.Object.Type, err = v.Model().Type(r.GetType(), q.Relation)
	if err != nil {
		return unknownName(err)
	}
	q.User, err = v.Model().User(r.GetUser())
	if err != nil {
		return openfga.Invalid("%v", err)
	}
	q.Where, err = whereOf(ctx, v, r.GetType())
	if err != nil {
		return err
	}
	return a.list(ctx, v, &q, "lookup_resources", p, found, func(yield func(result, error) bool) {
		e := v.ListEngine(&q, p.limit, p.after)
		candidates, err := q.ObjectCandidates(ctx, e)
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
func (a *API) ListUsers(ctx context.Context, r *fga.ListUsersRequest) (*fga.ListUsersResponse, error) {
	p, err := a.pageOf(ctx)
	if err != nil {
		return nil, err
	}
	v, err := a.stores.OpenQuery(ctx, r)
	if err != nil {
		return nil, err
	}
	defer v.Close(ctx)
	q, err := v.NewQuestion(r.GetRelation(), r.GetContextualTuples(), r.GetContext())
	if err != nil {
		return nil, err
	}
	filter := r.GetUserFilters()[0]
	q.User.Relation = filter.GetRelation()
	if q.User.Type, err = v.Model().Type(filter.GetType(), q.User.Relation); err != nil {
		return nil, unknownName(err)
	}
	if q.Object, err = v.Model().Object(r.GetObject().GetType()+":"+r.GetObject().GetId(), q.Relation); err != nil {
		return nil, unknownName(err)
	}
	resp := &fga.ListUsersResponse{}
	found := func(id string) error {
		resp.Users = append(resp.Users, userOf(filter, id))
		return nil
	}
	return resp, a.list(ctx, v, &q, "lookup_subjects", p, found, func(yield func(result, error) bool) {
		for u, err := range v.ListEngine(&q, p.limit, p.after).LookupSubjects(ctx, q.Object, q.Relation, q.User.Type, q.User.Relation, p.after) {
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

func (a *API) pageOf(ctx context.Context) (p page, err error) {
	if text := openfga.Header(ctx, headers.Limit); text != "" {
		most := cmp.Or(a.backend.Engine.Limits.Candidates, engine.DefaultCandidates)
		if p.limit, err = strconv.Atoi(text); err != nil || p.limit < 1 || p.limit > most {
			return p, openfga.Invalid("the header Pemba-Limit is %.40q; it must be a number from 1 to %d", text, most)
		}
	}
	after, err := parseToken(openfga.Header(ctx, headers.Next), "list", 2)
	if err == nil {
		p.of = after[0]
		p.after = after[1]
	}
	return p, err
}

// list calls found for the certain results of a page. If the answer for one is unknown, the
// list fails, but only after all the others.
func (a *API) list(ctx context.Context, v *openfga.View, q *openfga.Question, call string, p page, found func(id string) error, results iter.Seq2[result, error]) (err error) {
	asked := v.ListName(q)
	if p.after != "" && p.of != asked {
		return errToken
	}
	done, err := a.backend.Work(ctx, true)
	if err != nil {
		return err
	}
	defer done()
	record := decisionlog.Record{Time: a.backend.Decisions.Begin(), Call: call}
	defer func() { v.Decided(ctx, q, record, err) }()
	var unknown error
	var last result
	for r, err := range results {
		switch {
		case p.limit > 0 && record.Results == p.limit && last.place == last.id:
			return cmp.Or(unknown, grpc.SetHeader(ctx, metadata.Pairs(headers.Next, newToken("list", asked, last.id))))
		case err != nil:
			return openfga.Unanswered(err)
		case r.state == engine.Yes:
			if err := found(r.id); err != nil {
				return err
			}
			record.Results++
			last = r
		case unknown == nil:
			unknown = openfga.MissingValues(r.typeName+":"+r.id, r.missing)
		}
	}
	return unknown
}

// unknownName returns the error of a list for a type or relation that the model lacks.
func unknownName(err error) error {
	switch e, ok := errors.AsType[*fgamodel.NotFoundError](err); {
	case !ok:
		return openfga.Invalid("%v", err)
	case e.Relation == "":
		return openfga.Refuse(fga.ErrorCode_type_not_found, "%v", err)
	}
	return openfga.Refuse(fga.ErrorCode_relation_not_found, "%v", err)
}
