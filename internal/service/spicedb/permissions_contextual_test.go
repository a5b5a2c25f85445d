package spicedb_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/authzed/authzed-go/pkg/responsemeta"
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/thresholds"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// contextualConn sends the queries of PermissionsService to ContextualService, with relationships.
type contextualConn struct {
	grpc.ClientConnInterface
	field []byte // contextual_relationships, which has the same number in every request
}

func (c contextualConn) reroute(method string) (string, bool) {
	name := method[strings.LastIndex(method, "/")+1:]
	if strings.HasPrefix(name, "Check") || strings.HasPrefix(name, "Lookup") {
		return "/pemba.v1.ContextualService/" + name, true
	}
	return method, false
}

func (c contextualConn) extend(request any) proto.Message {
	m := proto.Clone(request.(proto.Message))
	m.ProtoReflect().SetUnknown(c.field)
	return m
}

func (c contextualConn) Invoke(ctx context.Context, method string, request, reply any, options ...grpc.CallOption) error {
	method, rerouted := c.reroute(method)
	if rerouted {
		request = c.extend(request)
	}
	return c.ClientConnInterface.Invoke(ctx, method, request, reply, options...)
}

func (c contextualConn) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, options ...grpc.CallOption) (grpc.ClientStream, error) {
	method, rerouted := c.reroute(method)
	stream, err := c.ClientConnInterface.NewStream(ctx, desc, method, options...)
	if rerouted {
		stream = contextualStream{stream, c}
	}
	return stream, err
}

type contextualStream struct {
	grpc.ClientStream
	conn contextualConn
}

func (s contextualStream) SendMsg(m any) error { return s.ClientStream.SendMsg(s.conn.extend(m)) }

// supplyAsContextual moves a third of a world's relationships from its store to its requests.
func supplyAsContextual(w *servertest.World) (restore func()) {
	plain := w.Permissions
	all := w.Relationships
	var stored []engine.Relationship
	request := &pembav1.ContextualCheckRequest{}
	for i, r := range all {
		if i%3 == 0 {
			request.ContextualRelationships = append(request.ContextualRelationships, servertest.FromRelationship(w.TB, r))
		} else {
			stored = append(stored, r)
		}
	}
	field, err := proto.Marshal(request)
	if err != nil {
		w.Fatal(err)
	}
	w.Relationships = stored
	w.Permissions = v1.NewPermissionsServiceClient(contextualConn{w.Conn, field})
	return func() {
		w.Relationships = all
		w.Permissions = plain
	}
}

// A field that an ordinary request gains must also be added to its contextual form.
func TestContextualRequestsExtendTheOrdinaryOnes(t *testing.T) {
	describe := func(m proto.Message) (fields []string) {
		all := m.ProtoReflect().Descriptor().Fields()
		for i := range all.Len() {
			if f := all.Get(i); f.Name() != protoreflect.Name("contextual_relationships") {
				fields = append(fields, fmt.Sprint(f.Number(), f.Name(), f.Kind(), f.Cardinality()))
			}
		}
		slices.Sort(fields)
		return fields
	}
	for ordinary, contextual := range map[proto.Message]proto.Message{
		&v1.CheckPermissionRequest{}:      &pembav1.ContextualCheckRequest{},
		&v1.CheckBulkPermissionsRequest{}: &pembav1.ContextualCheckBulkRequest{},
		&v1.LookupResourcesRequest{}:      &pembav1.ContextualLookupResourcesRequest{},
		&v1.LookupSubjectsRequest{}:       &pembav1.ContextualLookupSubjectsRequest{},
		&pembav1.ExplainRequest{}:         &pembav1.ContextualExplainRequest{},
	} {
		if got, want := describe(contextual), describe(ordinary); !slices.Equal(got, want) {
			t.Errorf("%T has %q, want %q", contextual, got, want)
		}
	}
}

const contextualSchema = `caveat hours(from int, hour int) { hour >= from }
definition user {}
definition group { relation member: user }
definition doc {
	relation viewer: user | group#member
	relation banned: user | user with hours
	permission view = viewer - banned
}`

func supplied(relationships ...string) string {
	return "contextual_relationships `" + strings.Join(relationships, "` contextual_relationships `") + "`"
}

const (
	anaViews   = "resource `doc:a` permission: 'view' subject `user:ana` "
	anaListing = "resource_object_type: 'doc' permission: 'view' subject `user:ana` "
)

// Repeated queries at one revision are cached, so each side is asked several times.
func TestContextualReachesNoOtherRequest(t *testing.T) {
	h := servertest.Start(t, nil)
	h.WriteSchema(contextualSchema)
	h.Write("doc:a#viewer@group:eng#member", "doc:b#viewer@user:ana", "doc:c#viewer@user:ana")
	member := supplied("group:eng#member@user:ana")
	firstPage := func(method, request string) string {
		t.Helper()
		page, _, err := h.Call(t.Context(), method, servertest.ParseRequest(t, servertest.FindMethod(t, method).Input(), request))
		if err != nil || len(page) != 1 {
			t.Fatal(page, err)
		}
		return page[0].(*v1.LookupResourcesResponse).ResourceObjectId
	}
	for range 4 {
		h.Replies(codes.OK, "NO_PERMISSION", "CheckPermission", anaViews)
		h.Replies(codes.OK, "HAS_PERMISSION", "ContextualService.CheckPermission", anaViews+member)
		h.Replies(codes.OK, "NO_PERMISSION", "ContextualService.CheckPermission", anaViews+supplied("group:other#member@user:ana"))
		plain := firstPage("LookupResources", anaListing+"optional_limit: 1")
		contextual := firstPage("ContextualService.LookupResources", anaListing+"optional_limit: 1 "+member)
		if plain != "b" || contextual != "a" {
			t.Fatalf("the first results are %q and %q", plain, contextual)
		}
	}
}

// An expensive check is cached at once, without being repeated.
func TestExpensiveContextualCheckReachesNoOtherRequest(t *testing.T) {
	h := servertest.StartWithDefaultThresholds(t, nil)
	h.WriteSchema(`definition user {}
		definition group { relation member: user }
		definition folder { relation viewer: group#member }
		definition doc {
			relation parent: folder
			permission view = parent.all(viewer)
		}`)
	var stored []string
	for i := range 2 * thresholds.Default().Evaluator.Expensive {
		stored = append(stored, fmt.Sprintf("doc:a#parent@folder:%d", i), fmt.Sprintf("folder:%d#viewer@group:eng#member", i))
	}
	h.Write(stored...)
	for range 3 {
		h.Replies(codes.OK, "HAS_PERMISSION", "ContextualService.CheckPermission", anaViews+supplied("group:eng#member@user:ana"))
		h.Replies(codes.OK, "NO_PERMISSION", "CheckPermission", anaViews)
	}
}

// Which of two caveats decides depends on the context, which differs between the items.
func TestContextualBanInBulk(t *testing.T) {
	h := servertest.Start(t, nil)
	h.WriteSchema(contextualSchema)
	h.Write("doc:a#viewer@user:ana", `doc:a#banned@user:ana[hours:{"from":18}]`)
	r := &pembav1.ContextualCheckBulkRequest{ContextualRelationships: []*v1.Relationship{servertest.Relationship(t, `doc:a#banned@user:ana[hours:{"from":12}]`)}}
	for _, hour := range []int{9, 13, 19} {
		r.Items = append(r.Items, &v1.CheckBulkPermissionsRequestItem{
			Resource: servertest.Object(t, "doc:a"), Permission: "view", Subject: servertest.Subject(t, "user:ana"),
			Context: servertest.ToStruct(t, map[string]any{"hour": float64(hour)}),
		})
	}
	resp, err := pembav1.NewContextualServiceClient(h.Conn).CheckBulkPermissions(t.Context(), r)
	if err != nil {
		t.Fatal(err)
	}
	var allowed []bool
	for _, pair := range resp.Pairs {
		allowed = append(allowed, pair.GetItem().GetPermissionship() == v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION)
	}
	if !slices.Equal(allowed, []bool{true, false, false}) {
		t.Errorf("allowed: %v", allowed)
	}
}

func TestContextualLimit(t *testing.T) {
	h := servertest.Start(t, func(c *server.Config) { c.Limits.Contextual = 2 })
	h.WriteSchema(contextualSchema)
	two := supplied("doc:a#viewer@user:ana", "doc:b#viewer@user:ana")
	h.Replies(codes.OK, "HAS_PERMISSION", "ContextualService.CheckPermission", anaViews+two)
	h.Replies(codes.InvalidArgument, "--max-contextual-relationships", "ContextualService.CheckPermission", anaViews+two+supplied("doc:c#viewer@user:ana"))
}

func TestCostTrailers(t *testing.T) {
	h := servertest.StartWithDefaultThresholds(t, nil)
	h.WriteSchema(contextualSchema)
	h.Write("doc:a#viewer@user:ana")
	for _, c := range []struct {
		method, request string
		reads           bool
	}{
		{"CheckPermission", anaViews, true},
		{"CheckBulkPermissions", "items { resource `doc:a` permission: 'viewer' subject `user:bo` }", true},
		{"LookupResources", anaListing, true},
		{"LookupSubjects", "resource `doc:a` permission: 'view' subject_object_type: 'user'", true},
		{"ReadRelationships", "relationship_filter { resource_type: 'doc' }", false},
		{"ReadSchema", "", false},
		{"WriteRelationships", servertest.TouchText("doc:b#viewer@user:ana"), false},
	} {
		_, trailer, err := h.Call(t.Context(), c.method, servertest.ParseRequest(t, servertest.FindMethod(t, c.method).Input(), c.request))
		if err != nil {
			t.Fatal(err)
		}
		dispatched, dispatchedErr := responsemeta.GetIntResponseTrailerMetadata(trailer, responsemeta.DispatchedOperationsCount)
		_, cachedErr := responsemeta.GetIntResponseTrailerMetadata(trailer, responsemeta.CachedOperationsCount)
		if dispatchedErr != nil || cachedErr != nil || c.reads && dispatched == 0 {
			t.Errorf("%s has the trailer %v", c.method, trailer)
		}
	}
}
