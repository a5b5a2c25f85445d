package authzen

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/protocol/objectid"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const (
	pathStores  = "/stores/"
	headerModel = "Openfga-Authorization-Model-Id"
)

// permissionsClient is the part of authzed.api.v1.PermissionsService that the searches use.
type permissionsClient interface {
	LookupResources(context.Context, *v1.LookupResourcesRequest, ...grpc.CallOption) (grpc.ServerStreamingClient[v1.LookupResourcesResponse], error)
	LookupSubjects(context.Context, *v1.LookupSubjectsRequest, ...grpc.CallOption) (grpc.ServerStreamingClient[v1.LookupSubjectsResponse], error)
}

// addressed returns the API for the store in a request's path, or z if there is none. Names
// in a store are not encoded: they must match the tuples that OpenFGA's clients write.
func (z *API) addressed(r *http.Request) *API {
	id := r.PathValue("store")
	if id == "" {
		return z
	}
	own := *z
	own.store = &storeClient{queries: z.queries, id: id, model: r.Header.Get(headerModel)}
	own.permissions = own.store
	own.ids = objectid.Code{}
	own.actions.code = objectid.Code{}
	return &own
}

// checkSelectors refuses a request whose query or body has a filter, or names another store than
// its path.
func checkSelectors(r *http.Request, body []byte) error {
	id := r.PathValue("store")
	if err := apiconv.CheckStoreInQuery(r.URL.RawQuery, id); err != nil {
		return errors.New(status.Convert(err).Message())
	}
	listsResources := strings.HasSuffix(r.URL.Path, pathSearchResource)
	if listsResources {
		if err := apiconv.CheckFilterInQuery(r.URL.RawQuery); err != nil {
			return err
		}
	}
	lower := bytes.ToLower(body)
	if !bytes.Contains(lower, []byte("store")) && !bytes.Contains(lower, []byte("where")) { // most bodies need no second pass
		return nil
	}
	var request any
	if err := unmarshal("the request", body, &request); err != nil {
		return err
	}
	if listsResources && hasField(request, apiconv.NamesFilter) {
		return errors.New(apiconv.WhereUse)
	}
	if hasField(request, func(name string, value any) bool { return apiconv.NamesStore(name, value) && value != id }) {
		return errors.New("the field store_id cannot select a store: use the endpoints under /stores/ID")
	}
	return nil
}

// hasField searches JSON, except contexts and properties, whose names are the application's.
func hasField(value any, matches func(name string, value any) bool) bool {
	switch value := value.(type) {
	case []any:
		return slices.ContainsFunc(value, func(item any) bool { return hasField(item, matches) })
	case map[string]any:
		for name, field := range value {
			if name == "context" || name == "properties" {
				continue
			}
			if matches(name, field) || hasField(field, matches) {
				return true
			}
		}
	}
	return false
}

// storeRelations returns the relations of a type in the store's model.
func (z *API) storeRelations(ctx context.Context, typeName string) ([]string, error) {
	if err := z.refuse(ctx, nil); err != nil { // strangers must not learn whether the store exists
		return nil, err
	}
	headers, _ := metadata.FromOutgoingContext(ctx) // they may select an earlier model
	queries, err := z.backend.Stores.OpenQueries(metadata.NewIncomingContext(ctx, headers), z.store.id, z.store.model, "")
	if err != nil {
		return nil, z.backend.Status(ctx, pathSearchAction, err)
	}
	defer queries.Close()
	return queries.Relations(typeName), nil
}

// storeClient is the permissionsClient of a store.
type storeClient struct {
	queries   pembav1.StoreQueryServiceClient
	id, model string
}

func (z *API) toEvaluateRequest(items []*v1.CheckBulkPermissionsRequestItem) *pembav1.EvaluateRequest {
	// These come from the path and a header. With a replaced byte, they remain invalid ids.
	request := &pembav1.EvaluateRequest{StoreId: strings.ToValidUTF8(z.store.id, "?"), ModelId: strings.ToValidUTF8(z.store.model, "?")}
	for _, item := range items {
		request.Checks = append(request.Checks, &pembav1.StoreQuery{
			ObjectType: item.Resource.ObjectType, ObjectId: item.Resource.ObjectId, Relation: item.Permission,
			UserType: item.Subject.Object.ObjectType, UserId: item.Subject.Object.ObjectId, Context: item.Context,
		})
	}
	return request
}

func permissionshipOf(m *pembav1.SearchResponse) v1.LookupPermissionship {
	if m.Conditional != nil {
		return v1.LookupPermissionship_LOOKUP_PERMISSIONSHIP_CONDITIONAL_PERMISSION
	}
	return v1.LookupPermissionship_LOOKUP_PERMISSIONSHIP_HAS_PERMISSION
}

func (c *storeClient) LookupResources(ctx context.Context, r *v1.LookupResourcesRequest, _ ...grpc.CallOption) (grpc.ServerStreamingClient[v1.LookupResourcesResponse], error) {
	query := &pembav1.StoreQuery{
		ObjectType: r.ResourceObjectType, Relation: r.Permission, UserType: r.Subject.Object.ObjectType, UserId: r.Subject.Object.ObjectId, Context: r.Context,
	}
	return searchStore(ctx, c, query, r.OptionalCursor, func(m *pembav1.SearchResponse, to *v1.LookupResourcesResponse) {
		*to = v1.LookupResourcesResponse{ResourceObjectId: m.Id, Permissionship: permissionshipOf(m), PartialCaveatInfo: m.Conditional, AfterResultCursor: m.AfterResultCursor}
	})
}

func (c *storeClient) LookupSubjects(ctx context.Context, r *v1.LookupSubjectsRequest, _ ...grpc.CallOption) (grpc.ServerStreamingClient[v1.LookupSubjectsResponse], error) {
	query := &pembav1.StoreQuery{
		ObjectType: r.Resource.ObjectType, ObjectId: r.Resource.ObjectId, Relation: r.Permission, UserType: r.SubjectObjectType, Context: r.Context,
	}
	return searchStore(ctx, c, query, r.OptionalCursor, func(m *pembav1.SearchResponse, to *v1.LookupSubjectsResponse) {
		subject := &v1.ResolvedSubject{SubjectObjectId: m.Id, Permissionship: permissionshipOf(m), PartialCaveatInfo: m.Conditional}
		*to = v1.LookupSubjectsResponse{Subject: subject, AfterResultCursor: m.AfterResultCursor}
		for _, id := range m.ExcludedIds {
			to.ExcludedSubjects = append(to.ExcludedSubjects, &v1.ResolvedSubject{SubjectObjectId: id})
		}
	})
}

func searchStore[T any](ctx context.Context, c *storeClient, query *pembav1.StoreQuery, cursor *v1.Cursor, convert func(*pembav1.SearchResponse, *T)) (grpc.ServerStreamingClient[T], error) {
	stream, err := c.queries.Search(ctx, &pembav1.SearchRequest{StoreId: c.id, ModelId: c.model, Query: query, OptionalCursor: cursor, WithConditional: true})
	return &convertedSearch[T]{ClientStream: stream, convert: convert}, err
}

// convertedSearch presents a search as a lookup. A result is valid until the next call of Recv.
type convertedSearch[T any] struct {
	grpc.ClientStream
	convert   func(*pembav1.SearchResponse, *T)
	received  pembav1.SearchResponse
	converted T
}

func (s *convertedSearch[T]) Recv() (*T, error) {
	if err := s.RecvMsg(&s.received); err != nil {
		return nil, err
	}
	s.convert(&s.received, &s.converted)
	return &s.converted, nil
}
