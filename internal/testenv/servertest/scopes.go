package servertest

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/server"
)

// ScopeSchema has two tenants. Every name of the second contains "marker".
const ScopeSchema = `definition user {}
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

// ScopeServer has an unscoped key "root". The token of each key is its name.
type ScopeServer struct {
	*Web
	File    string
	KeyTime ManualClock
	Ctx     context.Context
	Methods map[string]protoreflect.MethodDescriptor // all that are registered, by path
}

// StartScopeServer starts a server with scoped keys, in the form that SetKeys takes.
func StartScopeServer(t *testing.T, change func(*server.Config), keys ...string) *ScopeServer {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	t.Cleanup(cancel)
	s := &ScopeServer{File: filepath.Join(t.TempDir(), "keys"), KeyTime: ManualClock{At: StartOfTime}, Ctx: ctx, Methods: map[string]protoreflect.MethodDescriptor{}}
	s.SetKeys(t, keys...)
	s.Web = StartHTTP(t, server.HTTPConfig{}, func(c *server.Config) {
		c.Auth = MustAuth(t, server.AuthConfig{KeyFile: s.File, Now: s.KeyTime.Now, Logger: c.Logger})
		if change != nil {
			change(c)
		}
	})
	g := grpc.NewServer()
	defer g.Stop()
	s.Server.Register(g)
	for service, info := range g.GetServiceInfo() {
		for _, m := range info.Methods {
			d, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(service + "." + m.Name))
			if err != nil {
				t.Fatal(err)
			}
			if !strings.HasPrefix(service, "grpc.") {
				s.Methods["/"+service+"/"+m.Name] = d.(protoreflect.MethodDescriptor)
			}
		}
	}
	s.Must("root", "/WriteSchema", fmt.Sprintf("schema: %q", ScopeSchema))
	return s
}

// SetKeys replaces the key file. Each key is "NAME WORDS", and has the role admin.
func (s *ScopeServer) SetKeys(t *testing.T, keys ...string) {
	t.Helper()
	var text []byte
	for _, key := range append(keys, "root") {
		name, words, _ := strings.Cut(key, " ")
		text = fmt.Appendf(text, "%s admin sha256:%x %s\n", name, sha256.Sum256([]byte(name)), words)
	}
	if err := cmp.Or(os.WriteFile(s.File+".new", text, 0o600), os.Rename(s.File+".new", s.File)); err != nil {
		t.Fatal(err)
	}
	s.KeyTime.Move(time.Second)
}

// Method returns the first method, in alphabetical order, whose path has a suffix.
func (s *ScopeServer) Method(suffix string) protoreflect.MethodDescriptor {
	var found []string
	for path := range s.Methods {
		if strings.HasSuffix(path, suffix) {
			found = append(found, path)
		}
	}
	return s.Methods[slices.Min(found)]
}

// Ask calls a method with a key and a request in the form that ParseRequest takes.
func (s *ScopeServer) Ask(key, method, request string) ([]proto.Message, error) {
	s.Helper()
	m := s.Method(method)
	responses, _, err := s.Invoke(As(s.Ctx, key), m, ParseRequest(s, m.Input(), request))
	return responses, err
}

// Must is Ask for a call that must succeed.
func (s *ScopeServer) Must(key, method, request string) []proto.Message {
	s.Helper()
	responses, err := s.Ask(key, method, request)
	if err != nil {
		s.Fatalf("%s: %v", method, err)
	}
	return responses
}

// TouchText returns the text of an update that touches a relationship.
func TouchText(text string) string {
	return "updates { operation: OPERATION_TOUCH relationship `" + text + "` } "
}

// TouchMany returns n updates in one/doc.
func TouchMany(prefix string, n int) string {
	var b strings.Builder
	for i := range n {
		b.WriteString(TouchText(fmt.Sprintf("one/doc:%s%d#viewer@user:ana", prefix, i)))
	}
	return b.String()
}

// Change touches relationships, and deletes those that begin with "-".
func (s *ScopeServer) Change(key string, relationships ...string) store.Revision {
	s.Helper()
	var request string
	for _, r := range relationships {
		request += strings.Replace(TouchText(r), "TOUCH relationship `-", "DELETE relationship `", 1)
	}
	s.Must(key, "/WriteRelationships", request)
	return s.Replica.Head()
}

// Tells expects a text in the responses or the error for the first tenant, and nothing of the second.
func (s *ScopeServer) Tells(method, request, want string) {
	s.Helper()
	responses, err := s.Ask("one", method, request)
	got := fmt.Sprint(responses, err)
	if !strings.Contains(got, want) || strings.Contains(strings.ReplaceAll(got, "banned: marker/doc#viewer", ""), "marker") {
		s.Errorf("%s %s:\n%s\nwant %q, and no marker", method, request, got, want)
	}
}

// IsolationFields are valid fields of requests. A request gets all that it accepts.
const IsolationFields = `"resource": $R
"subject": $S
"permission": "VIEW"
"permissionName": "VIEW"
"relationName": "VIEWER"
"definitionName": "TYPE"
"resourceObjectType": "TYPE"
"subjectObjectType": "user"
"withTracing": true
"items": [{"resource": $R, "permission": "VIEW", "subject": $S}]
"relationshipFilter": $F
"optionalRelationshipFilter": $F
"optionalRelationshipFilters": [$F]
"filter": $F
"selection": {"revisions": [{"first": FIRST, "last": LAST}], "filter": $F}
"updates": [{"operation": "OPERATION_TOUCH", "relationship": {"resource": $R, "relation": "VIEWER", "subject": $S}}]
"relationships": [{"resource": $R, "relation": "VIEWER", "subject": $S}]
"contextualRelationships": [{"resource": $R, "relation": "VIEWER", "subject": $S}]
"where": {"relation": "VIEWER", "subject": $S}
"follow": [$P]
"permissions": [$P]
"optionalStartCursor": {"token": "START"}
"optionalStartingAfter": {"token": "START"}
"after": {"token": "START"}
"limit": 100
"examples": 10
"schema": "definition TYPE {}"
"schemaText": "definition TYPE {}"
"runAssertions": true
"comparisonSchema": "definition TYPE {}"
"key": "TYPE"
"prefix": "TYPE"
"documentClass": "DOCUMENT_CLASS_OPEN"
"value": 1
"store_id": "STORE"
"tuple_key": $T
"tuple_key": {"object": "doc:1", "relation": "viewer"}
"writes": {"tuple_keys": [$T]}
"checks": [{"tuple_key": $T, "correlation_id": "1"}]
"query": {"objectType": "doc", "relation": "viewer", "userType": "user", "userId": "ana"}
"type": "doc"
"relation": "viewer"
"user": "user:ana"
"object": "doc:1"
"object": {"type": "doc", "id": "1"}
"user_filters": [{"type": "user"}]`

// IsolationRequest builds a request for a method from JSON fields, one per line, and replaces
// their placeholders with names.
func IsolationRequest(t *testing.T, m protoreflect.MethodDescriptor, fields string, names *strings.Replacer) proto.Message {
	request := NewMessage(t, m.Input())
	parts := strings.NewReplacer("$R", `{"objectType": "TYPE", "objectId": "1"}`, "$S", `{"object": {"objectType": "user", "objectId": "ana"}}`,
		"$C", `"consistency": {"atExactSnapshot": {"token": "START"}}, "revision": {"fullyConsistent": true}, "explain": true, "usersets": true`,
		"$F", `{"resourceType": "TYPE", "optionalSubjectFilter": {"subjectType": "user"}}`,
		"$P", `{"resourceType": "TYPE", "permission": "VIEW", "subjectType": "user"}`, "$T", `{"object": "doc:1", "relation": "viewer", "user": "user:ana"}`)
	for line := range strings.Lines(names.Replace(parts.Replace(fields))) {
		if field := NewMessage(t, m.Input()); protojson.Unmarshal([]byte("{"+line+"}"), field) == nil {
			proto.Merge(request, field)
		} else if fields != IsolationFields {
			t.Fatalf("%s does not accept %s", m.FullName(), line)
		}
	}
	return request
}

// AddTenant returns the id of a new store. Its data, and that in the main schema, has secret ids.
func (s *ScopeServer) AddTenant(name, relation string) string {
	id := s.Must("root", "/CreateStore", "name: '"+name+"_store'")[0].(*fga.CreateStoreResponse).Id
	in := "store_id: '" + id + "' "
	s.Must("root", "/WriteAuthorizationModel", in+`schema_version: '1.1' type_definitions { type: 'user' } type_definitions { type: 'doc'
		relations { key: 'viewer' value { this {} } } metadata { relations { key: 'viewer' value { directly_related_user_types { type: 'user' } } } } }`)
	for _, pair := range [][2]string{{"1", name + "_user"}, {name + "_id", "ana"}} {
		s.Must("root", "/Write", in+fmt.Sprintf("writes { tuple_keys { object: 'doc:%s' relation: 'viewer' user: 'user:%s' } }", pair[0], pair[1]))
		s.Must("root", "/WriteRelationships", TouchText(fmt.Sprintf("%s/doc:%s#%s@user:%s", name, pair[0], relation, pair[1])))
	}
	s.Must("root", "/WriteDocument", fmt.Sprintf("key: '%s/doc' document_class: DOCUMENT_CLASS_OPEN value { string_value: '%[1]s_value' }", name))
	s.Must("root", "/WriteFollowed", fmt.Sprintf("follow { resource_type: '%s/doc' permission: '%s' subject_type: 'user' }", name, relation))
	s.Must("root", "/SaveAssertions", fmt.Sprintf("set { name: 'marker_%s' assertions { text: '%[1]s/doc:%[1]s_id#%s@user:ana' expected: ANSWER_NO note: 'marker_note' } }", name, relation))
	return id
}
