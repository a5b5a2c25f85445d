package server_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/authzed/authzed-go/pkg/requestmeta"
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

// openStream sends the first message of a stream.
func openStream(s *servertest.ScopeServer, conn *grpc.ClientConn, key, method, request string) grpc.ClientStream {
	s.Helper()
	m := s.Method(method)
	stream, err := conn.NewStream(servertest.As(s.Ctx, key), &grpc.StreamDesc{ClientStreams: m.IsStreamingClient(), ServerStreams: m.IsStreamingServer()}, fmt.Sprintf("/%s/%s", m.Parent().FullName(), m.Name()))
	if err == nil {
		err = stream.SendMsg(servertest.ParseRequest(s, m.Input(), request))
	}
	if err != nil {
		s.Fatal(err)
	}
	return stream
}

const (
	ownCheck   = "resource `one/doc:a` permission: 'view' subject `user:ana` "
	otherCheck = "resource `marker/doc:a` permission: 'marker_view' subject `user:ana` "
)

// refusedWithScope has parts of the paths of the methods that no scoped key may call.
const refusedWithScope = `/pemba.portal.v1. .BackupService/ .ClusterService/ .NodeService/ .KeyService/ /MoveRelationships
	.AssertionService/ .SandboxService/ .ModelToolsService/
	/DiagnoseSchema SchemaToolsService/WriteSchema SchemaToolsService/ReadSchema /DiffSchemas /DescribeRelation
	RelationshipCounter ExperimentalService/ExperimentalCountRelationships /DownloadPermissionSets
	/ImportTransaction /CreateStore /ImportStore /ImportModel /ImportChanges /EndSuspension /WatchAll`

func TestEveryRPCHasAPolicy(t *testing.T) {
	s := servertest.StartScopeServer(t, func(c *server.Config) {
		p, err := portal.Open(portal.Config{Replica: c.Replica, Logger: c.Logger, Now: c.Now, Resolver: servertest.NoRecords{}})
		if err != nil {
			t.Fatal(err)
		}
		c.Portal = p
	}, "one types=one/*,user")
	rows := servertest.Policies()
	g := grpc.NewServer()
	defer g.Stop()
	s.Server.Register(g)
	for service, info := range g.GetServiceInfo() {
		for _, m := range info.Methods {
			path := "/" + service + "/" + m.Name
			if _, ok := rows[path]; !ok {
				t.Errorf("%s has no row in internal/rpc/methods.go", path)
			}
			delete(rows, path)
		}
	}
	if len(rows) > 0 {
		t.Errorf("rows without an RPC: %v", rows)
	}
	for path, m := range s.Methods {
		listed := slices.ContainsFunc(strings.Fields(refusedWithScope), func(part string) bool { return strings.Contains(path, part) })
		if ruled := servertest.HasScopeRule(path, servertest.NewMessage(t, m.Input())); ruled == listed {
			t.Errorf("%s must either have a scope rule or be in refusedWithScope", path)
		}
		if listed && !servertest.IsAnonymous(path) {
			if _, err := s.Ask("one", path, ""); err == nil || !strings.Contains(err.Error(), "requires a key without one") {
				t.Errorf("%s: %v", path, err)
			}
		}
	}
}

func TestScopeRequests(t *testing.T) {
	s := servertest.StartScopeServer(t, nil, "one types=one/*,user writes=one/* documents=one/", "hr writes=one/doc#viewer", "store stores=01ARZ3NDEKTSV4RRFFQ69G5FAV")
	s.Must("root", "/WriteSchema", fmt.Sprintf("schema: %q", servertest.ScopeSchema+"definition one/link {\nrelation target: marker/doc\npermission view = target->marker_view\n}"))
	s.Must("root", "/WriteRelationships", servertest.TouchText("one/link:loop#target@marker/doc:a")+servertest.TouchText("marker/doc:a#marker_parent@marker/doc:a")+servertest.TouchText("marker/doc:a#marker_viewer@user:ana"))
	const (
		link    = "resource `one/link:a` permission: 'view' "
		linked  = link + "subject `user:ana` "
		follow  = "follow { resource_type: 'one/link' permission: 'view' subject_type: 'user' }"
		links   = "resource_object_type: 'one/link' permission: 'view' subject `user:ana` "
		own     = "relationship_filter { resource_type: 'one/doc' }"
		foreign = "preconditions { operation: OPERATION_MUST_MATCH filter { resource_type: 'marker/doc' } }"
	)
	for _, c := range []struct{ key, method, request, refusal string }{
		{"one", "/WriteRelationships", servertest.TouchMany("d", 999) + servertest.TouchText("group:a#member@user:ana"), `the key "one" may write one/*; update 999 is of group#member`},
		{"one", "/WriteRelationships", servertest.TouchText("one/link:a#target@marker/doc:a"), "update 0 names"},
		{"one", "/WriteRelationships", servertest.TouchText("one2/doc:a#viewer@user:ana"), "update 0 is of"},
		{"one", "/WriteRelationships", servertest.TouchMany("d", 1) + "optional_" + foreign, "precondition 0"},
		{"one", "/DeleteRelationships", "relationship_filter { optional_subject_filter { subject_type: 'user' } }", "no resource type"},
		{"one", "/DeleteRelationships", own + "optional_" + foreign, "precondition 0"},
		{"hr", "/DeleteRelationships", own, "all relations"},
		{"hr", "/DeleteRelationships", "relationship_filter { resource_type: 'one/doc' optional_relation: 'viewer' optional_resource_id: 'x' }", ""},
		{"hr", "/WriteRelationships", servertest.TouchText("one/doc:a#editor@user:ana"), "one/doc#editor"},
		{"hr", "/ExportBulkRelationships", "", ""},
		{"hr", "/GetDocument", "key: 'one/a'", "document"},
		{"one", "/ExportBulkRelationships", "", "all types"},
		{"one", "/Watch", "", "all types"},
		{"one", "/WriteTransaction", "deletes { resource_type: 'two/doc' }", "delete 0"},
		{"one", "/WriteTransaction", "deletes { optional_relation: 'viewer' }", "delete 0"},
		{"one", "/WriteTransaction", foreign, "precondition 0"},
		{"one", "/WriteTransaction", "guards {" + otherCheck + "}", "guard 0"},
		{"one", "/WriteTransaction", "document_updates { key: 'two/a' }", "document update 0"},
		{"one", "/WriteTransaction", "document_preconditions { key: 'two/a' }", "document precondition 0"},
		{"one", "/ListDocuments", "prefix: 'one'", "documents under"},
		{"one", "/Undo", "selection { filter { optional_relation: 'viewer' } }", "omits a type"},
		{"one", "/CompareAccess", "write {" + foreign + "}", "precondition 0"},
		{"one", "/CompareAccess", "write {" + servertest.TouchText("one/link:a#target@marker/doc:a") + "}", "update 0 names"},
		{"one", "/CompareAccess", "write { moves { resource_type: 'one/doc' from: 'viewer' to: 'editor' subjects: true } }", "move 0"},
		{"store", "/CompareAccess", "write {}", "only its stores"},
		{"one", "/LookupResourcesWhere", links + "where { relation: 'view' subject `user:bo` }", ""},
		{"one", "/LookupResourcesWhere", links + "where { relation: 'target' subject `marker/doc:a` }", "the filter names"},
		{"one", "/LookupResourcesWhere", links + "where { relation: 'view' subject `user:bo` } contextual_relationships `one/link:a#target@marker/doc:a`", "contextual relationship 0"},
		{"one", "/CheckPermission", linked, ""},
		{"one", "/CheckPermission", linked + "with_tracing: true", "other types"},
		{"one", "/CheckBulkPermissions", "with_tracing: true items {" + linked + "}", "other types"},
		{"one", "/CheckBulkPermissions", "items {" + ownCheck + "} items {" + otherCheck + "}", "item 1"},
		{"one", "/Explain", linked, "other types"},
		{"one", "ExplainService/Explain", linked, "other types"},
		{"one", "ContextualService/CheckPermission", ownCheck + "contextual_relationships `one/doc:a#viewer@user:ana`", ""},
		{"hr", "ContextualService/CheckPermission", ownCheck + "contextual_relationships `one/doc:a#editor@user:ana`", ""},
		{"one", "ContextualService/CheckPermission", otherCheck, "the request names"},
		{"one", "ContextualService/CheckPermission", ownCheck + "contextual_relationships `marker/doc:a#marker_viewer@user:ana`", "contextual relationship 0"},
		{"one", "ContextualService/CheckPermission", linked + "contextual_relationships `one/link:a#target@marker/doc:a`", "contextual relationship 0"},
		{"one", "ExplainService/Expand", link, "other types"},
		{"one", "/ExpandPermissionTree", link, "other types"},
		{"one", "/ListRows", follow, "other types"},
		{"one", "/WatchRows", follow, "other types"},
		{"one", "/WriteFollowed", follow, "other types"},
		{"one", "/DescribeStore", "store_id: '01ARZ3NDEKTSV4RRFFQ69G5FAV'", "the store"},
		{"store", "/CheckPermission", ownCheck, "no types"},
		{"store", "/ReadSchema", "", "only its stores"},
		{"root", "/SignInWithKey", "key: 'one'", "without one"},
	} {
		_, err := s.Ask(c.key, c.method, c.request)
		if c.refusal == "" && err != nil || c.refusal != "" && (status.Code(err) != codes.PermissionDenied || !strings.Contains(err.Error(), c.refusal)) {
			t.Errorf("%s %s %.100s: %v, want %q", c.key, c.method, c.request, err, c.refusal)
		}
	}
	if got := s.Must("one", "/ReadRelationships", own+"consistency { fully_consistent: true }"); len(got) > 0 {
		t.Errorf("refused writes stored %d relationships", len(got))
	}
	check := s.Method("/CheckPermission")
	traced := metadata.AppendToOutgoingContext(servertest.As(s.Ctx, "one"), string(requestmeta.RequestDebugInformation), "1")
	if _, _, err := s.Invoke(traced, check, servertest.ParseRequest(t, check.Input(), linked)); status.Code(err) != codes.PermissionDenied {
		t.Errorf("a trace by header: %v", err)
	}
	if _, err := s.Ask("one", "/CheckPermission", strings.Replace(linked, "link:a", "link:loop", 1)); status.Code(err) != codes.FailedPrecondition || strings.Contains(err.Error(), "marker") {
		t.Errorf("a cycle in another tenant: %v", err)
	}
	for _, value := range []string{"string_value: 'text'", "number_value: 1e19"} {
		q := ownCheck + "context { fields { key: 'num' value {" + value + "} } }"
		for method, request := range map[string]string{"/CheckPermission": q, "/WriteTransaction": "guards { requirement: REQUIREMENT_MUST_HOLD " + q + "}"} {
			if _, err := s.Ask("one", method, request); err != nil && strings.Contains(servertest.PrintError(t, err), "marker") {
				t.Errorf("%s with a parameter of another tenant's caveat: %v", method, err)
			}
		}
	}
	for _, path := range []string{"evaluation", "evaluations", "search/subject", "search/resource", "search/action"} {
		for name, want := range map[string]int{"one/doc": 200, "marker/doc": 403, "missing": 403} {
			body := `{"subject":{"type":"user","id":"ana"},"action":{"name":"view"},"resource":{"type":"` + name + `","id":"a"},"evaluations":[{}]}`
			if resp, text := s.Do(t, "POST", "/access/v1/"+path, body, http.Header{"Authorization": {"Bearer one"}, "Content-Type": {"application/json"}}); resp.StatusCode != want {
				t.Errorf("AuthZEN %s of %s: %d %s", path, name, resp.StatusCode, text)
			}
		}
	}
}

// TestScopeKeepsAnswers gives a key only the two types of each question.
func TestScopeKeepsAnswers(t *testing.T) {
	s := servertest.StartScopeServer(t, nil)
	root := s.Dial(grpc.WithPerRPCCredentials(scopeToken("root")))
	s.Permissions, s.Schemas = v1.NewPermissionsServiceClient(root), v1.NewSchemaServiceClient(root)
	for seed := range testenv.Size(1, 5) {
		w := &servertest.World{Harness: s.Harness, World: enginetest.NewWorld(uint64(seed + 1))}
		s.Clock.Set(w.Now)
		s.WriteSchema(w.Schema)
		if err := w.ImportAll(); err != nil {
			t.Fatal(err)
		}
		var keys []string
		for i, q := range w.Questions {
			keys = append(keys, fmt.Sprintf("w%dq%d types=%s,%s", seed, i, q.Resource.Type, q.Subject.Type))
		}
		s.SetKeys(t, keys...)
		for i, q := range w.Questions {
			r, sub, values := servertest.Object(t, q.Resource.String()), servertest.Subject(t, q.Subject.String()), servertest.ToStruct(t, w.World.Context)
			for method, request := range map[string]proto.Message{
				"CheckPermission": &v1.CheckPermissionRequest{Resource: r, Permission: q.Relation, Subject: sub, Context: values},
				"LookupResources": &v1.LookupResourcesRequest{ResourceObjectType: r.ObjectType, Permission: q.Relation, Subject: sub, Context: values},
				"LookupSubjects":  &v1.LookupSubjectsRequest{Resource: r, Permission: q.Relation, SubjectObjectType: q.Subject.Type, Context: values},
			} {
				answer := func(key string) string {
					responses, _, err := s.Call(servertest.As(s.Ctx, key), method, request)
					text := status.Code(err).String()
					for _, resp := range responses {
						if check, ok := resp.(*v1.CheckPermissionResponse); ok {
							check.OptionalExpiresAt = nil // a lower bound, which depends on the cache
						}
						text += servertest.PrintResponse(t, resp)
					}
					return text
				}
				if got, want := answer(strings.Fields(keys[i])[0]), answer("root"); got != want {
					t.Fatalf("world %d, %s %s: %s, want %s", seed+1, method, q, got, want)
				}
			}
		}
		if err := w.Wipe(); err != nil {
			t.Fatal(err)
		}
	}
}

type scopeToken string

func (scopeToken) RequireTransportSecurity() bool { return false }
func (k scopeToken) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{"authorization": "Bearer " + string(k)}, nil
}
