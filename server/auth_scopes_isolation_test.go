package server_test

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/genproto/googleapis/api/annotations"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// isolationFields are valid fields of requests. A request gets all that it accepts.
const isolationFields = `"resource": $R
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
"query": {"objectType": "doc", "objectId": "1", "relation": "viewer", "userType": "user"}
"type": "doc"
"relation": "viewer"
"user": "user:ana"
"object": "doc:1"
"object": {"type": "doc", "id": "1"}
"user_filters": [{"type": "user"}]`

// isolationVariants are further requests of methods whose fields exclude each other.
var isolationVariants = map[protoreflect.Name][]string{
	"PlanUndo": {`"selection": {"revisions": [{"first": FIRST, "last": LAST}]}`},
	"Undo":     {`"selection": {"revisions": [{"first": FIRST, "last": LAST}]}`},
	"CompareAccess": {
		`$C, "storeId": "STORE"`, `$C, "resource": "TYPE:1"`, `$C, "subject": "TYPE"`, `$C, "permissions": ["TYPE#VIEW"]`,
		`"undo": {"revisions": [{"first": FIRST, "last": LAST}], "filter": $F}`,
		`"schema": {"text": "definition TYPE {}"}, "explain": true`,
		`"schema": {"parts": ["TYPE"]}`,
		`"schema": {"text": "definition one/doc { relation next: user }", "renames": [{"resourceType": "TYPE", "from": "VIEWER", "to": "next"}]}`,
		`"write": {"deletes": [$F]}`,
		`"write": {"preconditions": [{"operation": "OPERATION_MUST_MATCH", "filter": $F}]}`,
		`"write": {"moves": [{"resourceType": "TYPE", "from": "VIEWER", "to": "editor"}]}`,
		`"write": {"import": {}, "updates": [{"operation": "OPERATION_TOUCH", "relationship": {"resource": $R, "relation": "VIEWER", "subject": $S}}]}`,
	},
}

func isolationRequest(t *testing.T, m protoreflect.MethodDescriptor, fields string, names *strings.Replacer) proto.Message {
	request := newMessage(t, m.Input())
	parts := strings.NewReplacer("$R", `{"objectType": "TYPE", "objectId": "1"}`, "$S", `{"object": {"objectType": "user", "objectId": "ana"}}`,
		"$C", `"consistency": {"atExactSnapshot": {"token": "START"}}, "revision": {"fullyConsistent": true}, "explain": true, "usersets": true`,
		"$F", `{"resourceType": "TYPE", "optionalSubjectFilter": {"subjectType": "user"}}`,
		"$P", `{"resourceType": "TYPE", "permission": "VIEW", "subjectType": "user"}`, "$T", `{"object": "doc:1", "relation": "viewer", "user": "user:ana"}`)
	for line := range strings.Lines(names.Replace(parts.Replace(fields))) {
		if field := newMessage(t, m.Input()); protojson.Unmarshal([]byte("{"+line+"}"), field) == nil {
			proto.Merge(request, field)
		} else if fields != isolationFields {
			t.Fatalf("%s does not accept %s", m.FullName(), line)
		}
	}
	return request
}

// addTenant returns the id of a new store. Its data, and that in the main schema, has secret ids.
func (s *scopeServer) addTenant(name, relation string) string {
	id := s.must("root", "/CreateStore", "name: '"+name+"_store'")[0].(*fga.CreateStoreResponse).Id
	in := "store_id: '" + id + "' "
	s.must("root", "/WriteAuthorizationModel", in+`schema_version: '1.1' type_definitions { type: 'user' } type_definitions { type: 'doc'
		relations { key: 'viewer' value { this {} } } metadata { relations { key: 'viewer' value { directly_related_user_types { type: 'user' } } } } }`)
	for _, pair := range [][2]string{{"1", name + "_user"}, {name + "_id", "ana"}} {
		s.must("root", "/Write", in+fmt.Sprintf("writes { tuple_keys { object: 'doc:%s' relation: 'viewer' user: 'user:%s' } }", pair[0], pair[1]))
		s.must("root", "/WriteRelationships", touchText(fmt.Sprintf("%s/doc:%s#%s@user:%s", name, pair[0], relation, pair[1])))
	}
	s.must("root", "/WriteDocument", fmt.Sprintf("key: '%s/doc' document_class: DOCUMENT_CLASS_OPEN value { string_value: '%[1]s_value' }", name))
	s.must("root", "/WriteFollowed", fmt.Sprintf("follow { resource_type: '%s/doc' permission: '%s' subject_type: 'user' }", name, relation))
	s.must("root", "/SaveAssertions", fmt.Sprintf("set { name: 'marker_%s' assertions { text: '%[1]s/doc:%[1]s_id#%s@user:ana' expected: ANSWER_NO note: 'marker_note' } }", name, relation))
	return id
}

// TestScopeIsolation calls every method as the first tenant, with its own names, with those of the
// second, and with none.
func TestScopeIsolation(t *testing.T) {
	s := startScopeServer(t, nil)
	revision := func() (token, number string) {
		token = s.must("root", "/WriteRelationships", touchMany("first", 1))[0].(*v1.WriteRelationshipsResponse).WrittenAt.Token
		n, err := s.replica.ParseToken(token)
		if err != nil {
			t.Fatal(err)
		}
		return token, fmt.Sprint(uint64(n))
	}
	start, first := revision()
	own, other := s.addTenant("one", "viewer"), s.addTenant("marker", "marker_viewer")
	_, last := revision()
	s.setKeys(t, "one types=one/*,user writes=one/* documents=one/ stores="+own, "two types=marker/*,user documents=marker/ stores="+other)
	s.must("root", "/WriteSchemaText", fmt.Sprintf("parts: '*' reason: 'marker_reason' schema_text: %q", scopeSchema+"definition one/more {}\ndefinition marker/more {}"))
	export := func() (text string) {
		for _, c := range [][2]string{
			{"/ReadSchema", ""}, {"/ExportBulkRelationships", "optional_relationship_filter { resource_type: 'marker/doc' }"},
			{"/ListDocuments", "prefix: 'marker/'"}, {"/ListStores", ""}, {"/Read", "store_id: '" + other + "'"},
		} {
			for _, resp := range s.must("two", c[0], c[1]) {
				if read, ok := resp.(*fga.ReadResponse); ok {
					text += read.String()
				} else {
					text += printResponse(t, resp)
				}
			}
		}
		return text
	}
	before, answered := export(), 0
	paths := slices.Sorted(maps.Keys(s.methods))
	destroys := regexp.MustCompile(`Delete|/Undo|WriteSchema`).MatchString
	for _, late := range []bool{false, true} {
		for _, path := range paths {
			if destroys(path) != late {
				continue
			}
			m := s.methods[path]
			requests := []proto.Message{newMessage(t, m.Input())}
			for _, store := range []string{"", own, other} {
				for _, n := range [][2]string{{"one/doc", "view"}, {"marker/doc", "marker_view"}, {"doc", "viewer"}} {
					for _, fields := range append(isolationVariants[m.Name()], isolationFields) {
						r := isolationRequest(t, m, fields, strings.NewReplacer("TYPE", n[0], "VIEWER", n[1]+"er", "VIEW", n[1], "STORE", store, "START", start, "FIRST", first, "LAST", last))
						if !slices.ContainsFunc(requests, func(known proto.Message) bool { return proto.Equal(known, r) }) {
							requests = append(requests, r)
						}
					}
				}
			}
			if s.probeIsolation(t, m, requests, other) {
				answered++
			}
		}
	}
	if after := export(); after != before || !strings.Contains(before, "marker_id") {
		t.Errorf("the second tenant had %s\nand has %s", before, after)
	}
	if answered < 48 {
		t.Errorf("only %d methods answered a request", answered)
	}
}

// probeIsolation sends requests over gRPC and HTTP, and reports whether any was answered.
func (s *scopeServer) probeIsolation(t *testing.T, m protoreflect.MethodDescriptor, requests []proto.Message, otherStore string) bool {
	limit := time.Minute
	if strings.HasPrefix(string(m.Name()), "Watch") {
		limit = 250 * time.Millisecond
	}
	ctx, cancel := context.WithTimeout(s.ctx, limit)
	defer cancel()
	secret, answered := regexp.MustCompile(`marker[/_][a-z]+|`+otherStore), make([]bool, len(requests))
	var calls sync.WaitGroup
	for i, r := range requests {
		sent := protojson.Format(r)
		inspect := func(got string) {
			for _, word := range secret.FindAllString(got, -1) {
				if !strings.Contains(sent, word) {
					t.Errorf("%s revealed %s: %s", m.FullName(), word, got)
					return
				}
			}
		}
		calls.Go(func() {
			responses, trailer, err := s.invoke(as(ctx, "one"), m, r)
			inspect(fmt.Sprintln(responses, map[string][]string(trailer), err, status.Convert(err).Details()))
			answered[i] = len(responses) > 0
			inStore, _ := r.(interface{ GetStoreId() string })
			if answered[i] && (strings.Contains(sent, otherStore) || secret.MatchString(sent) && (inStore == nil || inStore.GetStoreId() == "") && !strings.Contains(sent, "comparisonSchema")) {
				t.Errorf("%s answered %s", m.FullName(), sent)
			}
		})
		calls.Go(func() { inspect(s.overHTTP(ctx, t, m, r)) })
	}
	calls.Wait()
	return slices.Contains(answered, true)
}

func (s *scopeServer) overHTTP(ctx context.Context, t *testing.T, m protoreflect.MethodDescriptor, r proto.Message) string {
	rule := proto.GetExtension(m.Options(), annotations.E_Http).(*annotations.HttpRule)
	for verb, path := range map[string]string{"GET": rule.GetGet(), "POST": rule.GetPost(), "PUT": rule.GetPut(), "PATCH": rule.GetPatch(), "DELETE": rule.GetDelete()} {
		if path == "" {
			continue
		}
		if in, ok := r.(interface{ GetStoreId() string }); ok {
			path = strings.Replace(path, "{store_id}", cmp.Or(in.GetStoreId(), "none"), 1)
		}
		req, err := http.NewRequestWithContext(ctx, verb, s.url+path, strings.NewReader(protojson.Format(r)))
		var resp *http.Response
		if err == nil {
			req.Header, req.Close = http.Header{"Authorization": {"Bearer one"}, "Content-Type": {"application/json"}}, true
			resp, err = http.DefaultClient.Do(req)
		}
		if err == nil {
			body, _ := io.ReadAll(resp.Body) // a watch ends with its context
			return fmt.Sprintln(resp.Header, string(body), resp.Trailer, resp.Body.Close())
		}
		if ctx.Err() == nil {
			t.Error(err)
		}
	}
	return ""
}
