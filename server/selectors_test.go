package server_test

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/genproto/googleapis/api/annotations"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

// acceptsSelector is the list in the manual. It does not use the table of RPCs, so that a wrong row fails.
var acceptsSelector = map[string]func(path string) bool{
	"pemba-at":         regexp.MustCompile(`^/openfga.*/(Check|BatchCheck|Expand|(Streamed)?ListObjects|ListUsers|Read|ReadAuthorizationModels?|ReadAssertions)$|/ExplainCheck$|StoreQueryService`).MatchString,
	"pemba-id-prefix":  regexp.MustCompile(`Lookup(Resources|ResourcesWhere|Subjects)$|/ResolveRevision$`).MatchString,
	"pemba-where":      regexp.MustCompile(`^/openfga.*/(Streamed)?ListObjects$`).MatchString,
	"pemba-store":      regexp.MustCompile(`/(PlanWrite|WriteBulk|DeleteMatching|DeleteObject|ReplaceRelationships|PlanReplacement)$`).MatchString,
	"pemba-if-version": regexp.MustCompile(`/WriteAuthorizationModel$`).MatchString,
	"pemba-limit": func(path string) bool {
		return !regexp.MustCompile(`/(Delete(Relationships|Tuples|Object|Cascade|Within|TuplesCascade|TuplesWithin)|StreamDeleteTuplesCascade|WriteTransaction|WriteBulk|ReplaceRelationships|MoveRelationships|Undo)$`).MatchString(path)
	},
}

const (
	headerRefusal = "does not support the header"
	someStore     = "1E000000000000000000000000" // also valid where a path has a number: it is 1 with the exponent 0
)

// httpRoute returns the route of a method, with someStore for each variable; "" if it has none.
func httpRoute(m protoreflect.MethodDescriptor) (verb, path string, hasBody bool) {
	rule := proto.GetExtension(m.Options(), annotations.E_Http).(*annotations.HttpRule)
	for verb, path := range map[string]string{"GET": rule.GetGet(), "POST": rule.GetPost(), "PUT": rule.GetPut(), "PATCH": rule.GetPatch(), "DELETE": rule.GetDelete()} {
		if path != "" {
			return verb, regexp.MustCompile(`\{[^}]*\}`).ReplaceAllString(path, someStore), rule.GetBody() != ""
		}
	}
	return "", "", false
}

func TestEveryRPCRefusesOtherSelectors(t *testing.T) {
	var started atomic.Bool
	// This server reserves no definitions, so its own schema would replace that of the portal.
	schemaWritten := make(chan struct{})
	s := servertest.StartScopeServer(t, func(c *server.Config) {
		p, err := portal.Open(portal.Config{
			Replica: c.Replica, Logger: c.Logger, Now: c.Now, Resolver: servertest.NoRecords{},
			FirstRun: func(string) { started.Store(true) }, InstallAfter: schemaWritten,
		})
		if err != nil {
			t.Fatal(err)
		}
		c.Portal = p
	})
	close(schemaWritten)
	// The portal writes its schema and then its one-time code in the background.
	testenv.Eventually(t, "the portal has finished its initial writes", started.Load)
	before := s.Replica.Head()
	routes := 0
	for path, m := range s.Methods {
		verb, route, hasBody := httpRoute(m)
		wantRefusal := func(query, body, header, refusal string) {
			t.Helper()
			headers := http.Header{"Authorization": {"Bearer root"}}
			if header != "" {
				headers.Set(header, "1")
			}
			resp, text := s.Web.Do(t, verb, route+query, body, headers)
			if resp.StatusCode != http.StatusBadRequest || !strings.Contains(text, refusal) {
				t.Errorf("%s %s%s %s %s: %s %.200s", verb, route, query, body, header, resp.Status, text)
			}
		}
		for header, accepts := range acceptsSelector {
			if accepts(path) && header == "pemba-limit" { // TestHarmlessHeaders covers it without running every method
				continue
			}
			ctx, cancel := context.WithCancel(metadata.AppendToOutgoingContext(servertest.As(s.Ctx, "root"), header, "1"))
			stream, err := s.Conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, path)
			if err != nil {
				t.Fatal(err)
			}
			_ = stream.SendMsg(servertest.NewMessage(s, m.Input())) // RecvMsg reports the failure
			err = stream.RecvMsg(servertest.NewMessage(s, m.Output()))
			cancel()
			if refused := strings.Contains(fmt.Sprint(err), headerRefusal); refused == accepts(path) {
				t.Errorf("%s with %s: %v", path, header, err)
			}
			if route != "" && !accepts(path) {
				wantRefusal("", "{}", header, headerRefusal)
			}
		}
		if route == "" {
			continue
		}
		routes++
		for _, name := range []string{"store_id", "storeId", "storeID"} {
			wantRefusal("?"+name+"=other", "{}", "", "cannot select a store")
			if hasBody && m.Input().Fields().ByName("store_id") == nil {
				wantRefusal("", `{"`+name+`":"other"}`, "", "cannot select a store")
			}
		}
	}
	for _, c := range [][2]string{{"", "Pemba-At"}, {"?store_id=other", "Accept"}} {
		resp, text := s.Web.Do(t, http.MethodGet, "/scim/v2/Users"+c[0], "", http.Header{c[1]: {"1"}})
		if resp.StatusCode != http.StatusBadRequest {
			t.Errorf("SCIM with %v: %s %s", c, resp.Status, text)
		}
	}
	if resp, text := s.Web.Do(t, http.MethodDelete, "/scim/v2/Users/a?dryRun=true", "", nil); resp.StatusCode != http.StatusBadRequest {
		t.Errorf("SCIM with a dry run: %s %s", resp.Status, text)
	}
	if routes < 150 || s.Replica.Head() != before {
		t.Errorf("%d routes; the revision was %d and is %d", routes, before, s.Replica.Head())
	}
	for path := range servertest.Policies() {
		if s.Methods[path] == nil && !strings.HasPrefix(path, "/grpc.") {
			t.Errorf("%s was not called", path)
		}
	}
}

// TestDeclaredSelectorsAreRead requires that a handler rejects a malformed value of each selector
// that its method accepts: one that ignored the selector would answer.
func TestDeclaredSelectorsAreRead(t *testing.T) {
	s := servertest.StartCrossing(t)
	read := 0
	for _, p := range s.Probes {
		for header, accepts := range acceptsSelector {
			if p.Form != "first page" || !accepts(p.Path) || header == "pemba-limit" || strings.HasSuffix(p.Path, "/ResolveRevision") {
				continue
			}
			read++
			p.Header = []string{header, "*"}
			if first, _, err := s.Send("root", p); err == nil || strings.Contains(err.Error(), headerRefusal) {
				t.Errorf("%s with a malformed %s: %.200s, %v", p, header, first, err)
			}
		}
	}
	if read < 16 {
		t.Errorf("only %d requests", read)
	}
}

func TestHarmlessHeaders(t *testing.T) {
	s := servertest.StartCrossing(t)
	for _, p := range s.Probes {
		if p.Form != "first page" {
			continue
		}
		p.Header = []string{"pemba-at-least", s.Head(), "pemba-suspend", "true", "pemba-page-size", "2", "pemba-next", "", "pemba-id-prefix", "", "pemba-where", "", "pemba-staleness-ms", "1"}
		if acceptsSelector["pemba-limit"](p.Path) {
			p.Header = append(p.Header, "pemba-limit", "10")
		}
		s.Answers(t, p)
	}
}

func TestUnknownHeader(t *testing.T) {
	s := servertest.StartCrossing(t)
	for _, p := range s.Probes {
		p.Header = []string{"pemba-future", "1"}
		if _, _, err := s.Send("root", p); err == nil || !strings.Contains(err.Error(), "does not know the header") {
			t.Errorf("%s: %v", p, err)
		}
	}
}

func TestSelectorsOverHTTP(t *testing.T) {
	s := servertest.StartCrossing(t)
	store, then := "/stores/"+s.StoreID, fmt.Sprint(uint64(s.Replica.Head()))
	s.Must("root", "/Write", "store_id: '"+s.StoreID+"' deletes { tuple_keys { object: 'doc:1' relation: 'viewer' user: 'user:ana' } }")
	s.Must("root", "/WriteAuthorizationModel", "store_id: '"+s.StoreID+"' schema_version: '1.1' type_definitions { type: 'user' } type_definitions { type: 'doc' }")
	const (
		inStore   = `{"subject":{"type":"user","id":"ana"},"action":{"name":"viewer"},"resource":{"type":"doc","id":"1"}`
		inMain    = `{"subject":{"type":"user","id":"cy"},"action":{"name":"view"},"resource":{"type":"one/doc","id":"1"}`
		unknown   = `{"subject":{"type":"user","id":"cy"},"action":{"name":"view"},"resource":{"type":"No Type","id":"1"}`
		check     = `{"resource":{"objectType":"one/doc","objectId":"1"},"permission":"view","subject":{"object":{"objectType":"user","objectId":"cy"}}`
		lookup    = `{"resourceObjectType":"one/doc","permission":"view","subject":{"object":{"objectType":"user","objectId":"cy"}}`
		where     = `,"where":{"relation":"view","subject":{"object":{"objectType":"user","objectId":"cy"}}}`
		misplaced = "only LookupResourcesWhere"
	)
	at, prefix := "Pemba-At: "+then, "Pemba-Id-Prefix: c"
	for _, c := range []struct {
		path, body, header string
		status             int
		want               string
	}{
		{store + "/access/v1/evaluation", inStore, "", 200, `"decision":false`},
		{store + "/access/v1/evaluation", inStore, at, 200, `"decision":true`},
		{store + "/access/v1/evaluations", inStore + `,"evaluations":[{}]`, at, 200, `"decision":true`},
		{store + "/access/v1/search/subject", inStore, at, 200, `"ana"`},
		{store + "/access/v1/search/resource", inStore, at, 200, `"id":"1"`},
		{store + "/access/v1/search/action", inStore, at, 200, `"viewer"`},
		{store + "/access/v1/search/subject", inStore, prefix, 400, headerRefusal},
		{store + "/access/v1/search/resource", inStore, "Pemba-Where: viewer@user:ana", 400, headerRefusal},
		{"/access/v1/search/resource", inMain, "Pemba-Where: view@user:cy", 400, headerRefusal},
		{"/access/v1/search/resource", unknown, "Pemba-Where: view@user:cy", 400, headerRefusal},
		{store + "/access/v1/evaluation", inStore + `,"store_id":"` + s.StoreID + `"`, "", 200, "decision"},
		{store + "/access/v1/evaluation", inStore + `,"store_id":"other"`, "", 400, "cannot select a store"},
		{store + "/read?store_id=" + s.StoreID, `{"storeId":"` + s.StoreID + `"`, "", 200, "tuples"},

		{"/v1/permissions/check", check, "Pemba-Atleast: x", 400, "pemba-atleast"},
		{"/v1/permissions/check", check, "Grpc-Metadata-Pemba-Atleast: x", 400, "pemba-atleast"},
		{"/v1/permissions/check", check, "Pemba-Zed-Token: x", 200, "HAS_PERMISSION"},
		{"/v1/permissions/resources", lookup, "Pemba-Prefix: müller/", 400, "pemba-prefix"},
		{store + "/read", "{", "Pemba-Future: 1", 400, "pemba-future"},
		{store + "/access/v1/evaluation", inStore, "Pemba-Future: 1", 400, "pemba-future"},
		{"/access/v1/evaluation", inMain, "Pemba-Future: 1", 400, "pemba-future"},
		{"/access/v1/evaluation", unknown, "Pemba-Future: 1", 400, "pemba-future"},
		{"/access/v1/evaluations", inMain + `,"evaluations":[{}]`, "Pemba-Future: 1", 400, "pemba-future"},
		{"/access/v1/search/resource", unknown, "Pemba-Future: 1", 400, "pemba-future"},

		{"/access/v1/evaluation", inMain, at, 400, headerRefusal},
		{"/access/v1/search/subject", inMain, at, 400, headerRefusal},
		{"/access/v1/search/resource", unknown, at, 400, headerRefusal},
		{"/access/v1/search/action", inMain, prefix, 400, headerRefusal},
		{"/access/v1/evaluation", unknown, prefix, 400, headerRefusal},
		{"/access/v1/search/subject", inMain, prefix, 200, `"results":[{"type":"user","id":"cy"}]`},
		{"/access/v1/search/resource", unknown, prefix, 200, `"results":[]`},
		{"/v1/permissions/resources", lookup, "Pemba-Id-Prefix: müller/", 400, "not the start of an id"},
		{"/v1/permissions/resources", lookup, "Grpc-Metadata-Pemba-Id-Prefix: müller/", 400, "not the start of an id"},
		{"/access/v1/search/resource", inMain, "Pemba-Id-Prefix: müller/", 400, "not the start of an id"},
		{"/v1/relationships/delete", `{"relationshipFilter":{"resourceType":"one/doc"}`, "Dry-Run: sí", 400, "Nothing was written"},
		{store + "/read", "{", "Pemba-At: 3 März 2027", 400, "Pemba-At"},
		{"/access/v1/evaluation?storeId=other", inMain, "", 400, "cannot select a store"},
		{"/access/v1/evaluations", inMain + `,"evaluations":[{"store_id":"other"}]`, "", 400, "cannot select a store"},
		{"/access/v1/evaluation", inMain + `,"context":{"store_id":"shop"}`, "", 200, `"decision":true`},

		{"/v1/permissions/check", check + `,"context":{"store_id":"shop"},"storeId":"","store_id":null`, "", 200, "HAS_PERMISSION"},
		{"/v1/permissions/check", check + `,"consistency":{"store_id":"other"}`, "", 400, "consistency.store_id"},
		{"/v1/permissions/check", check, "Pemba-At-Least: garbage", 400, "token"},
		{"/pemba/v1/changes/list", `{"storeID":"other"`, "", 400, "did you mean"},

		{"/pemba/v1/permissions/resources/where", lookup + where, "", 200, `"resourceObjectId":"1"`},
		{"/pemba/v1/permissions/resources/where", lookup + `,"where":{"negate":true}`, "", 400, "only relation and subject"},
		{"/pemba/v1/permissions/resources/where", lookup + `,"where":{"subject":{"relation":"member"}}`, "", 400, "did you mean"},
		{"/pemba/v1/permissions/resources", lookup + where, "", 400, misplaced},
		{"/pemba/v1/contextual/resources", lookup + where, "", 400, misplaced},
		{"/v1/permissions/check?where=x", check + where, "", 200, "HAS_PERMISSION"},
		{"/v1/permissions/resources", lookup + where, "", 400, misplaced},
		{"/v1/permissions/resources?where=view@user:cy", lookup, "", 400, misplaced},
		{"/v1/permissions/resources", lookup + `,"where":null,"context":{"where":"office"}`, "", 200, "HAS_PERMISSION"},
		{"/access/v1/search/resource", inMain + where, "", 400, misplaced},
		{"/access/v1/search/resource", inMain + `,"context":{"where":"office"}`, "", 200, `"id":"1"`},
		{store + "/list-objects", `{"type":"doc","relation":"viewer","user":"user:ana"` + where, "", 400, misplaced},
		{store + "/streamed-list-objects", `{"type":"doc","relation":"viewer","user":"user:ana"` + where, "", 400, misplaced},
	} {
		headers := http.Header{"Authorization": {"Bearer root"}, "Content-Type": {"application/json"}}
		if name, value, ok := strings.Cut(c.header, ": "); ok {
			headers.Set(name, value)
		}
		resp, text := s.Web.Do(t, http.MethodPost, c.path, c.body+"}", headers)
		if resp.StatusCode != c.status || !strings.Contains(text, c.want) {
			t.Errorf("%s %s} %s: %s %.300s; want %d %s", c.path, c.body, c.header, resp.Status, text, c.status, c.want)
		}
		if got := resp.Header.Get("Pemba-At"); c.header == at && c.status == http.StatusOK && got != then {
			t.Errorf("%s confirms revision %q, want %s", c.path, got, then)
		}
	}
}

func TestUnorderedHeaderIsValidated(t *testing.T) {
	s := servertest.StartCrossing(t)
	for _, c := range []struct {
		unordered     []string
		suspend, want string
	}{
		{[]string{"true"}, "", "schemaText"},
		{[]string{"true"}, "false", "schemaText"},
		{[]string{"false"}, "true", "schemaText"},
		{[]string{"yes"}, "", "once, or omit it"},
		{[]string{"false", "true"}, "", "once, or omit it"},
		{[]string{"true"}, "true", "are alternatives"},
	} {
		headers := http.Header{"Authorization": {"Bearer root"}, "Pemba-Unordered": c.unordered, "Pemba-Suspend": {c.suspend}}
		if resp, text := s.Web.Do(t, http.MethodPost, "/v1/schema/read", "{}", headers); !strings.Contains(text, c.want) {
			t.Errorf("%+v: %s %.200s", c, resp.Status, text)
		}
	}
}
