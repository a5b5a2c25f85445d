package server_test

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/authzed/authzed-go/pkg/requestmeta"
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/pemba-authz/pemba/engine/enginetest"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/server"
	"github.com/pemba-authz/pemba/server/portal"
)

// scopeSchema has two tenants. Every name of the second contains "marker".
const scopeSchema = `definition user {}
caveat marker/above(num int) { num > 1 }
definition marker/doc {
	relation marker_viewer: user | user with marker/above
	relation marker_parent: marker/doc
	permission marker_view = marker_viewer - marker_parent->marker_view
}
definition one/doc {
	relation viewer: user
	relation editor: user
	permission view = viewer + editor
}
`

// scopeServer has an unscoped key "root". The token of each key is its name.
type scopeServer struct {
	*web
	file    string
	keyTime manualClock
	ctx     context.Context
	methods map[string]protoreflect.MethodDescriptor // all that are registered, by path
}

func startScopeServer(t *testing.T, change func(*server.Config), keys ...string) *scopeServer {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	t.Cleanup(cancel)
	s := &scopeServer{file: filepath.Join(t.TempDir(), "keys"), keyTime: manualClock{at: startOfTime}, ctx: ctx, methods: map[string]protoreflect.MethodDescriptor{}}
	s.setKeys(t, keys...)
	s.web = startHTTP(t, server.HTTPConfig{}, func(c *server.Config) {
		c.Auth = mustAuth(t, server.AuthConfig{KeyFile: s.file, Now: s.keyTime.now, Logger: c.Logger})
		if change != nil {
			change(c)
		}
	})
	g := grpc.NewServer()
	defer g.Stop()
	s.server.Register(g)
	for service, info := range g.GetServiceInfo() {
		for _, m := range info.Methods {
			d, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(service + "." + m.Name))
			if err != nil {
				t.Fatal(err)
			}
			if !strings.HasPrefix(service, "grpc.") {
				s.methods["/"+service+"/"+m.Name] = d.(protoreflect.MethodDescriptor)
			}
		}
	}
	s.must("root", "/WriteSchema", fmt.Sprintf("schema: %q", scopeSchema))
	return s
}

// setKeys replaces the key file. Each key is "NAME WORDS", and has the role admin.
func (s *scopeServer) setKeys(t *testing.T, keys ...string) {
	t.Helper()
	var text []byte
	for _, key := range append(keys, "root") {
		name, words, _ := strings.Cut(key, " ")
		text = fmt.Appendf(text, "%s admin sha256:%x %s\n", name, sha256.Sum256([]byte(name)), words)
	}
	if err := cmp.Or(os.WriteFile(s.file+".new", text, 0o600), os.Rename(s.file+".new", s.file)); err != nil {
		t.Fatal(err)
	}
	s.keyTime.move(time.Second)
}

// method returns the first method, in alphabetical order, whose path has a suffix.
func (s *scopeServer) method(suffix string) protoreflect.MethodDescriptor {
	var found []string
	for path := range s.methods {
		if strings.HasSuffix(path, suffix) {
			found = append(found, path)
		}
	}
	return s.methods[slices.Min(found)]
}

func (s *scopeServer) ask(key, method, request string) ([]proto.Message, error) {
	s.Helper()
	m := s.method(method)
	responses, _, err := s.invoke(as(s.ctx, key), m, parseRequest(s, m.Input(), request))
	return responses, err
}

func (s *scopeServer) must(key, method, request string) []proto.Message {
	s.Helper()
	responses, err := s.ask(key, method, request)
	if err != nil {
		s.Fatalf("%s: %v", method, err)
	}
	return responses
}

// open sends the first message of a stream.
func (s *scopeServer) open(conn *grpc.ClientConn, key, method, request string) grpc.ClientStream {
	s.Helper()
	m := s.method(method)
	stream, err := conn.NewStream(as(s.ctx, key), &grpc.StreamDesc{ClientStreams: m.IsStreamingClient(), ServerStreams: m.IsStreamingServer()}, fmt.Sprintf("/%s/%s", m.Parent().FullName(), m.Name()))
	if err == nil {
		err = stream.SendMsg(parseRequest(s, m.Input(), request))
	}
	if err != nil {
		s.Fatal(err)
	}
	return stream
}

func touchText(text string) string {
	return "updates { operation: OPERATION_TOUCH relationship `" + text + "` } "
}

// touchMany returns n updates in one/doc.
func touchMany(prefix string, n int) string {
	var b strings.Builder
	for i := range n {
		b.WriteString(touchText(fmt.Sprintf("one/doc:%s%d#viewer@user:ana", prefix, i)))
	}
	return b.String()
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
	/ImportTransaction /CreateStore /ImportStore /ImportModel /ImportChanges`

func TestEveryRPCHasAPolicy(t *testing.T) {
	var p *portal.Portal
	s := startScopeServer(t, func(c *server.Config) {
		var err error
		if p, err = portal.Open(portal.Config{Replica: c.Replica, Logger: c.Logger, Now: c.Now, Resolver: noRecords{}}); err != nil {
			t.Fatal(err)
		}
		c.Portal = p
	}, "one types=one/*,user")
	t.Cleanup(p.Close)
	g, rows := grpc.NewServer(), server.Policies()
	defer g.Stop()
	s.server.Register(g)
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
	for path, m := range s.methods {
		listed := slices.ContainsFunc(strings.Fields(refusedWithScope), func(part string) bool { return strings.Contains(path, part) })
		if ruled := server.HasScopeRule(path, newMessage(t, m.Input())); ruled == listed {
			t.Errorf("%s must either have a scope rule or be in refusedWithScope", path)
		}
		if listed && !server.IsAnonymous(path) {
			if _, err := s.ask("one", path, ""); err == nil || !strings.Contains(err.Error(), "requires a key without one") {
				t.Errorf("%s: %v", path, err)
			}
		}
	}
}

func TestScopeRequests(t *testing.T) {
	s := startScopeServer(t, nil, "one types=one/*,user writes=one/* documents=one/", "hr writes=one/doc#viewer", "store stores=01ARZ3NDEKTSV4RRFFQ69G5FAV")
	s.must("root", "/WriteSchema", fmt.Sprintf("schema: %q", scopeSchema+"definition one/link {\nrelation target: marker/doc\npermission view = target->marker_view\n}"))
	s.must("root", "/WriteRelationships", touchText("one/link:loop#target@marker/doc:a")+touchText("marker/doc:a#marker_parent@marker/doc:a")+touchText("marker/doc:a#marker_viewer@user:ana"))
	const (
		link    = "resource `one/link:a` permission: 'view' "
		linked  = link + "subject `user:ana` "
		follow  = "follow { resource_type: 'one/link' permission: 'view' subject_type: 'user' }"
		own     = "relationship_filter { resource_type: 'one/doc' }"
		foreign = "preconditions { operation: OPERATION_MUST_MATCH filter { resource_type: 'marker/doc' } }"
	)
	for _, c := range []struct{ key, method, request, refusal string }{
		{"one", "/WriteRelationships", touchMany("d", 999) + touchText("group:a#member@user:ana"), `the key "one" may write one/*; update 999 is of group#member`},
		{"one", "/WriteRelationships", touchText("one/link:a#target@marker/doc:a"), "update 0 names"},
		{"one", "/WriteRelationships", touchText("one2/doc:a#viewer@user:ana"), "update 0 is of"},
		{"one", "/WriteRelationships", touchMany("d", 1) + "optional_" + foreign, "precondition 0"},
		{"one", "/DeleteRelationships", "relationship_filter { optional_subject_filter { subject_type: 'user' } }", "no resource type"},
		{"one", "/DeleteRelationships", own + "optional_" + foreign, "precondition 0"},
		{"hr", "/DeleteRelationships", own, "all relations"},
		{"hr", "/DeleteRelationships", "relationship_filter { resource_type: 'one/doc' optional_relation: 'viewer' optional_resource_id: 'x' }", ""},
		{"hr", "/WriteRelationships", touchText("one/doc:a#editor@user:ana"), "one/doc#editor"},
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
		{"one", "/CompareAccess", "write {" + touchText("one/link:a#target@marker/doc:a") + "}", "update 0 names"},
		{"one", "/CompareAccess", "write { moves { resource_type: 'one/doc' from: 'viewer' to: 'editor' subjects: true } }", "move 0"},
		{"store", "/CompareAccess", "write {}", "only its stores"},
		{"one", "/CheckPermission", linked, ""},
		{"one", "/CheckPermission", linked + "with_tracing: true", "other types"},
		{"one", "/CheckBulkPermissions", "with_tracing: true items {" + linked + "}", "other types"},
		{"one", "/CheckBulkPermissions", "items {" + ownCheck + "} items {" + otherCheck + "}", "item 1"},
		{"one", "/Explain", linked, "other types"},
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
		_, err := s.ask(c.key, c.method, c.request)
		if c.refusal == "" && err != nil || c.refusal != "" && (status.Code(err) != codes.PermissionDenied || !strings.Contains(err.Error(), c.refusal)) {
			t.Errorf("%s %s %.100s: %v, want %q", c.key, c.method, c.request, err, c.refusal)
		}
	}
	if got := s.must("one", "/ReadRelationships", own+"consistency { fully_consistent: true }"); len(got) > 0 {
		t.Errorf("refused writes stored %d relationships", len(got))
	}
	check := s.method("/CheckPermission")
	traced := metadata.AppendToOutgoingContext(as(s.ctx, "one"), string(requestmeta.RequestDebugInformation), "1")
	if _, _, err := s.invoke(traced, check, parseRequest(t, check.Input(), linked)); status.Code(err) != codes.PermissionDenied {
		t.Errorf("a trace by header: %v", err)
	}
	if _, err := s.ask("one", "/CheckPermission", strings.Replace(linked, "link:a", "link:loop", 1)); status.Code(err) != codes.FailedPrecondition || strings.Contains(err.Error(), "marker") {
		t.Errorf("a cycle in another tenant: %v", err)
	}
	for _, value := range []string{"string_value: 'text'", "number_value: 1e19"} {
		q := ownCheck + "context { fields { key: 'num' value {" + value + "} } }"
		for method, request := range map[string]string{"/CheckPermission": q, "/WriteTransaction": "guards { requirement: REQUIREMENT_MUST_HOLD " + q + "}"} {
			if _, err := s.ask("one", method, request); err != nil && strings.Contains(printError(t, err), "marker") {
				t.Errorf("%s with a parameter of another tenant's caveat: %v", method, err)
			}
		}
	}
	for _, path := range []string{"evaluation", "evaluations", "search/subject", "search/resource", "search/action"} {
		for name, want := range map[string]int{"one/doc": 200, "marker/doc": 403, "missing": 403} {
			body := `{"subject":{"type":"user","id":"ana"},"action":{"name":"view"},"resource":{"type":"` + name + `","id":"a"},"evaluations":[{}]}`
			if resp, text := s.do(t, "POST", "/access/v1/"+path, body, http.Header{"Authorization": {"Bearer one"}, "Content-Type": {"application/json"}}); resp.StatusCode != want {
				t.Errorf("AuthZEN %s of %s: %d %s", path, name, resp.StatusCode, text)
			}
		}
	}
}

// TestScopeKeepsAnswers gives a key only the two types of each question.
func TestScopeKeepsAnswers(t *testing.T) {
	s := startScopeServer(t, nil)
	root := s.dial(grpc.WithPerRPCCredentials(scopeToken("root")))
	s.permissions, s.schemas = v1.NewPermissionsServiceClient(root), v1.NewSchemaServiceClient(root)
	for seed := range testenv.Size(1, 5) {
		w := &world{harness: s.harness, World: enginetest.NewWorld(uint64(seed + 1))}
		s.clock.set(w.Now)
		s.writeSchema(w.Schema)
		if err := w.importAll(); err != nil {
			t.Fatal(err)
		}
		var keys []string
		for i, q := range w.Questions {
			keys = append(keys, fmt.Sprintf("w%dq%d types=%s,%s", seed, i, q.Resource.Type, q.Subject.Type))
		}
		s.setKeys(t, keys...)
		for i, q := range w.Questions {
			r, sub, values := object(t, q.Resource.String()), subject(t, q.Subject.String()), toStruct(t, w.World.Context)
			for method, request := range map[string]proto.Message{
				"CheckPermission": &v1.CheckPermissionRequest{Resource: r, Permission: q.Relation, Subject: sub, Context: values},
				"LookupResources": &v1.LookupResourcesRequest{ResourceObjectType: r.ObjectType, Permission: q.Relation, Subject: sub, Context: values},
				"LookupSubjects":  &v1.LookupSubjectsRequest{Resource: r, Permission: q.Relation, SubjectObjectType: q.Subject.Type, Context: values},
			} {
				answer := func(key string) string {
					responses, _, err := s.call(as(s.ctx, key), method, request)
					text := status.Code(err).String()
					for _, resp := range responses {
						if check, ok := resp.(*v1.CheckPermissionResponse); ok {
							check.OptionalExpiresAt = nil // a lower bound, which depends on the cache
						}
						text += printResponse(t, resp)
					}
					return text
				}
				if got, want := answer(strings.Fields(keys[i])[0]), answer("root"); got != want {
					t.Fatalf("world %d, %s %s: %s, want %s", seed+1, method, q, got, want)
				}
			}
		}
		if err := w.wipe(); err != nil {
			t.Fatal(err)
		}
	}
}

type scopeToken string

func (scopeToken) RequireTransportSecurity() bool { return false }
func (k scopeToken) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{"authorization": "Bearer " + string(k)}, nil
}
