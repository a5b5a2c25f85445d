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

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
)

// isolationVariants are further requests of methods whose fields exclude each other.
var isolationVariants = map[protoreflect.Name][]string{
	"PlanUndo":      {`"selection": {"revisions": [{"first": FIRST, "last": LAST}]}`},
	"Undo":          {`"selection": {"revisions": [{"first": FIRST, "last": LAST}]}`},
	"DeleteCascade": {`"cascade": {"object": $R, "relations": ["TYPE#VIEWER"]}`},
	"ReadCascade":   {`"cascade": {"object": $R, "relations": ["TYPE#VIEWER"]}`},
	"DeleteWithin":  {`"membership": {"member": $R, "within": {"object": $R, "relations": ["TYPE#VIEWER"]}}`},

	"DeleteTuplesCascade":       {`"store_id": "STORE", "object": "user:cy", "relations": ["doc#viewer"]`},
	"StreamDeleteTuplesCascade": {`"store_id": "STORE", "object": "user:cy", "relations": ["doc#viewer"]`},
	"DeleteTuplesWithin":        {`"store_id": "STORE", "membership": {"member": {"objectType": "user", "objectId": "bo"}, "within": {"object": {"objectType": "user", "objectId": "cy"}, "relations": ["doc#viewer"]}}`},
	"ReadTuplesCascade":         {`"store_id": "STORE", "read": {"cascade": {"object": {"objectType": "user", "objectId": "cy"}, "relations": ["doc#viewer"]}}`},
	"CompareAccess": {
		`"cascade": {"object": $R, "relations": ["TYPE#VIEWER"]}`,
		`"noAccess": {}`, `"noAccess": {}, "resource": "TYPE:1"`, `"noAccess": {}, "subject": "TYPE:1"`,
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

// TestScopeIsolation calls every method as the first tenant, with its own names, with those of the
// second, and with none.
func TestScopeIsolation(t *testing.T) {
	s := servertest.StartScopeServer(t, nil)
	revision := func() (token, number string) {
		token = s.Must("root", "/WriteRelationships", servertest.TouchMany("first", 1))[0].(*v1.WriteRelationshipsResponse).WrittenAt.Token
		n, err := s.Replica.ParseToken(token)
		if err != nil {
			t.Fatal(err)
		}
		return token, fmt.Sprint(uint64(n))
	}
	start, first := revision()
	own, other := s.AddTenant("one", "viewer"), s.AddTenant("marker", "marker_viewer")
	_, last := revision()
	s.SetKeys(t, "one types=one/*,user writes=one/* documents=one/ stores="+own, "two types=marker/*,user documents=marker/ stores="+other)
	s.Must("root", "/WriteSchemaText", fmt.Sprintf("parts: '*' reason: 'marker_reason' schema_text: %q", servertest.ScopeSchema+"definition one/more {}\ndefinition marker/more {}"))
	export := func() (text string) {
		for _, c := range [][2]string{
			{"/ReadSchema", ""}, {"/ExportBulkRelationships", "optional_relationship_filter { resource_type: 'marker/doc' }"},
			{"/ListDocuments", "prefix: 'marker/'"}, {"/ListStores", ""}, {"/Read", "store_id: '" + other + "'"},
		} {
			for _, resp := range s.Must("two", c[0], c[1]) {
				if read, ok := resp.(*fga.ReadResponse); ok {
					text += read.String()
				} else {
					text += servertest.PrintResponse(t, resp)
				}
			}
		}
		return text
	}
	before, answered := export(), 0
	paths := slices.Sorted(maps.Keys(s.Methods))
	destroys := regexp.MustCompile(`Delete|/Undo|WriteSchema`).MatchString
	for _, late := range []bool{false, true} {
		for _, path := range paths {
			if destroys(path) != late {
				continue
			}
			m := s.Methods[path]
			requests := []proto.Message{servertest.NewMessage(t, m.Input())}
			for _, store := range []string{"", own, other} {
				for _, n := range [][2]string{{"one/doc", "view"}, {"marker/doc", "marker_view"}, {"doc", "viewer"}} {
					for _, fields := range append(isolationVariants[m.Name()], servertest.IsolationFields) {
						r := servertest.IsolationRequest(t, m, fields, strings.NewReplacer("TYPE", n[0], "VIEWER", n[1]+"er", "VIEW", n[1], "STORE", store, "START", start, "FIRST", first, "LAST", last))
						if !slices.ContainsFunc(requests, func(known proto.Message) bool { return proto.Equal(known, r) }) {
							requests = append(requests, r)
						}
					}
				}
			}
			if probeIsolation(t, s, m, requests, other) {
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
func probeIsolation(t *testing.T, s *servertest.ScopeServer, m protoreflect.MethodDescriptor, requests []proto.Message, otherStore string) bool {
	limit := time.Minute
	if strings.HasPrefix(string(m.Name()), "Watch") {
		limit = 250 * time.Millisecond
	}
	ctx, cancel := context.WithTimeout(s.Ctx, limit)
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
			responses, trailer, err := s.Invoke(servertest.As(ctx, "one"), m, r)
			inspect(fmt.Sprintln(responses, map[string][]string(trailer), err, status.Convert(err).Details()))
			answered[i] = len(responses) > 0
			inStore, _ := r.(interface{ GetStoreId() string })
			if answered[i] && (strings.Contains(sent, otherStore) || secret.MatchString(sent) && (inStore == nil || inStore.GetStoreId() == "") && !strings.Contains(sent, "comparisonSchema")) {
				t.Errorf("%s answered %s", m.FullName(), sent)
			}
		})
		calls.Go(func() { inspect(overHTTP(ctx, t, s, m, r)) })
	}
	calls.Wait()
	return slices.Contains(answered, true)
}

func overHTTP(ctx context.Context, t *testing.T, s *servertest.ScopeServer, m protoreflect.MethodDescriptor, r proto.Message) string {
	rule := proto.GetExtension(m.Options(), annotations.E_Http).(*annotations.HttpRule)
	for verb, path := range map[string]string{"GET": rule.GetGet(), "POST": rule.GetPost(), "PUT": rule.GetPut(), "PATCH": rule.GetPatch(), "DELETE": rule.GetDelete()} {
		if path == "" {
			continue
		}
		if in, ok := r.(interface{ GetStoreId() string }); ok {
			path = strings.Replace(path, "{store_id}", cmp.Or(in.GetStoreId(), "none"), 1)
		}
		req, err := http.NewRequestWithContext(ctx, verb, s.URL+path, strings.NewReader(protojson.Format(r)))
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
