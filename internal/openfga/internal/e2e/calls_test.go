package e2e

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/codes"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/request/decisionlog"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const (
	pages      = "type user\ntype page\n relations\n  define reader: [user, user with cc]\ncondition cc(x: bool) { x }"
	checkBody  = `{"tuple_key":{"object":"page:1","relation":"reader","user":"user:jo"}}`
	listBody   = `{"type":"page","relation":"reader","user":"user:jo"}`
	importedID = "01ARZ3NDEKTSV4RRFFQ69G5FAV"
)

func manyPages(n int) []string {
	return strings.Fields(repeated(fmt.Sprintf("«%d page:%%#reader@user:jo »", n)))
}

func wantCode[C ~int32 | ~uint32](t *testing.T, err error, want C) {
	t.Helper()
	if status.Code(err) != codes.Code(want) {
		t.Errorf("got %v, want %v", err, want)
	}
}

func (n *node) wantHTTP(t *testing.T, code int, part, path, body string, headers ...string) http.Header {
	t.Helper()
	resp, text := n.request(t, http.MethodPost, path, body, headers...)
	if resp.StatusCode != code || !strings.Contains(text, part) {
		t.Errorf("%s %v: %d %.300s, want %d with %s", path, headers, resp.StatusCode, text, code, part)
	}
	return resp.Header
}

func TestHeaders(t *testing.T) {
	n := start(t, server.Config{})
	id := n.newStore(t, pages)
	wrote := n.wantHTTP(t, 200, "{}", "/stores/"+id+"/write", `{"writes":{"tuple_keys":[{"object":"page:1","relation":"reader","user":"user:jo"}]}}`)
	token := n.replica.Token(n.replica.Head())
	if wrote.Get("Pemba-Zed-Token") != token || !openfga.IsID(wrote.Get("Openfga-Authorization-Model-Id")) {
		t.Errorf("the headers of a write: %v", wrote)
	}
	for path, body := range map[string]string{"/check": checkBody, "/expand": checkBody, "/list-objects": listBody, "/streamed-list-objects": listBody} {
		got := n.wantHTTP(t, 200, "", "/stores/"+id+path, body, "Pemba-At-Least", token, "X-Request-Id", "mine")
		if len(got.Values("Pemba-Staleness-Ms")) != 1 {
			t.Errorf("%s: no staleness in %v", path, got)
		}
		for name, want := range map[string]string{
			"Pemba-Zed-Token": token, "Openfga-Store-Id": id, "X-Request-Id": "mine", "Fga-Request-Id": "mine",
			"Openfga-Authorization-Model-Id": wrote.Get("Openfga-Authorization-Model-Id"),
		} {
			if !slices.Equal(got.Values(name), []string{want}) {
				t.Errorf("%s: %s is %q, want %q", path, name, got.Values(name), want)
			}
		}
		n.wantHTTP(t, 400, "token", "/stores/"+id+path, body, "Pemba-At-Least", "garbage")
	}
	_, err := healthv1.NewHealthClient(n.conn).Check(t.Context(), &healthv1.HealthCheckRequest{Service: "openfga.v1.OpenFGAService"})
	must(t, err)
}

func TestOff(t *testing.T) {
	start(t, server.Config{OpenFGA: server.OpenFGAConfig{Off: true}}).wantHTTP(t, 404, "unimplemented", "/stores", `{"name":"test"}`)
}

// withKeys returns a configuration with the key key-of-ROLE for each role.
func withKeys(t *testing.T, roles ...string) server.Config {
	var keys []server.Key
	for _, role := range roles {
		key, err := server.PlainKey(role + "=key-of-" + role)
		must(t, err)
		keys = append(keys, key)
	}
	auth, err := server.NewAuth(server.AuthConfig{Keys: keys})
	must(t, err)
	return server.Config{Auth: auth}
}

func TestRoles(t *testing.T) {
	roles := []string{"check", "read", "write", "admin"}
	n := start(t, withKeys(t, roles...))
	for least, methods := range []string{
		"Check BatchCheck ListObjects StreamedListObjects ListUsers",
		"Read ReadChanges Expand GetStore ListStores ReadAuthorizationModel ReadAuthorizationModels ReadAssertions",
		"Write WriteAssertions",
		"CreateStore UpdateStore DeleteStore WriteAuthorizationModel",
	} {
		for method := range strings.FieldsSeq(methods) {
			path, empty := "/openfga.v1.OpenFGAService/"+method, &fga.WriteResponse{}
			wantCode(t, n.conn.Invoke(t.Context(), path, empty, empty), fga.AuthErrorCode_bearer_token_missing)
			for i, role := range roles {
				err := n.conn.Invoke(metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer key-of-"+role), path, empty, empty)
				if forbidden := status.Code(err) == codes.Code(fga.AuthErrorCode_forbidden); forbidden != (i < least) {
					t.Errorf("%s with the role %s: %v", method, role, err)
				}
			}
		}
	}
	n.wantHTTP(t, 401, `"bearer_token_missing"`, "/stores", "{}")
	n.wantHTTP(t, 401, `"unauthenticated"`, "/stores", "{}", "Authorization", "Bearer wrong")
	n.wantHTTP(t, 403, `"forbidden"`, "/stores", "{}", "Origin", "http://localhost:3000")
	n.wantHTTP(t, 403, `"forbidden"`, "/stores", "{}", "Authorization", "Bearer key-of-read")
}

func TestOverload(t *testing.T) {
	n := start(t, server.Config{Limits: server.Limits{Memory: 1}})
	if h := n.wantHTTP(t, 429, `"resource_exhausted"`, "/stores", "{}"); h.Get("Retry-After") == "" {
		t.Error("no Retry-After")
	}
}

func TestListOverMemoryBudget(t *testing.T) {
	n := start(t, server.Config{Limits: server.Limits{Engine: engine.Limits{CandidateBytes: 64, CandidateBytesSetting: "--memory-limit"}}})
	n.wantHTTP(t, 400, "--memory-limit", "/stores/"+n.newStore(t, pages, manyPages(1100)...)+"/list-objects", listBody)
}

func TestListsAreNeverCut(t *testing.T) {
	n := start(t, server.Config{Limits: server.Limits{Engine: engine.Limits{Candidates: 1100}}})
	id := n.newStore(t, pages, manyPages(1100)...)
	path := "/stores/" + id + "/list-objects"
	if _, text := n.request(t, http.MethodPost, path, listBody); strings.Count(text, "page:") != 1100 {
		t.Errorf("%d objects", strings.Count(text, "page:"))
	}
	n.load(t, id, manyPages(1200)...)
	n.wantHTTP(t, 400, "--max-lookup-candidates", path, listBody)
	n.wantHTTP(t, 400, `"resource_exhausted"`, path, listBody)
	if _, text := n.request(t, http.MethodPost, "/stores/"+id+"/streamed-list-objects", listBody); strings.Count(text, "page:") != 1200 {
		t.Errorf("%d objects in the stream", strings.Count(text, "page:"))
	}
	more := strings.Replace(listBody, "}", `,"contextual_tuples":{"tuple_keys":[{"object":"page:5x","relation":"reader","user":"user:jo"}]}}`, 1)
	var all []string
	for next := ""; next != "" || all == nil; {
		resp, text := n.request(t, http.MethodPost, path, more, "Pemba-Limit", "400", "Pemba-Next", next)
		var page struct{ Objects []string }
		if err := json.Unmarshal([]byte(text), &page); err != nil || len(page.Objects) != min(400, 1201-len(all)) {
			t.Fatalf("after %d objects: %.200s", len(all), text)
		}
		all, next = append(all, page.Objects...), resp.Header.Get("Pemba-Next")
	}
	if !slices.IsSorted(all) || len(slices.Compact(all)) != 1201 {
		t.Errorf("the pages have %d objects", len(all))
	}
	n.wantHTTP(t, 400, "Pemba-Limit", path, listBody, "Pemba-Limit", "0")
	next := n.wantHTTP(t, 200, "", path, listBody, "Pemba-Limit", "1").Get("Pemba-Next")
	n.wantHTTP(t, 400, "invalid_continuation_token", path, strings.Replace(listBody, "jo", "al", 1), "Pemba-Next", next)

	n.load(t, id, "page:1#reader@user:jo?cc") // a page must not pass over what it cannot answer
	for _, body := range []string{listBody, strings.Replace(listBody, "}", `,"context":{"x":1}}`, 1)} {
		n.wantHTTP(t, 200, "page:0", path, body, "Pemba-Limit", "1")
		n.wantHTTP(t, 400, "page:1", path, body, "Pemba-Limit", "2")
	}
}

// TestWritersAtOnce has one of many writers win a tuple, and all of them add their model.
func TestWritersAtOnce(t *testing.T) {
	n := start(t, server.Config{})
	id, m, key := n.newStore(t, pages), parseModel(t, pages), tuple(t, "page:1#reader@user:jo")
	var all sync.WaitGroup
	var won atomic.Int32
	for range 8 {
		all.Go(func() {
			_, err := n.writeModel(t.Context(), id, m)
			wantCode(t, err, codes.OK)
			if _, err = n.Write(t.Context(), &fga.WriteRequest{StoreId: id, Writes: &fga.WriteRequestWrites{TupleKeys: []*fga.TupleKey{key}}}); err == nil {
				won.Add(1)
			}
		})
	}
	all.Wait()
	var ids []string
	for token := ""; token != "" || ids == nil; {
		page, err := n.ReadAuthorizationModels(t.Context(), &fga.ReadAuthorizationModelsRequest{StoreId: id, PageSize: wrapperspb.Int32(3), ContinuationToken: token})
		must(t, err)
		for _, m := range page.GetAuthorizationModels() {
			ids = slices.Insert(ids, 0, m.GetId())
		}
		token = page.GetContinuationToken()
	}
	if won.Load() != 1 || len(ids) != 9 || !slices.IsSorted(ids) {
		t.Errorf("%d wrote the tuple; the models: %v", won.Load(), ids)
	}
}

func TestImportedModels(t *testing.T) {
	n := start(t, server.Config{})
	created := timestamppb.New(time.Unix(1e9, 5))
	for _, want := range []bool{true, false} {
		if r, err := n.ImportStore(t.Context(), &pembav1.ImportStoreRequest{StoreId: importedID, Name: "old", CreatedAt: created}); err != nil || r.GetCreated() != want {
			t.Fatal(r, err)
		}
	}
	if got, err := n.GetStore(t.Context(), &fga.GetStoreRequest{StoreId: importedID}); !proto.Equal(got.GetCreatedAt(), created) {
		t.Error(got, err)
	}
	add := func(id, version string) (*pembav1.ImportModelResponse, error) {
		m := parseModel(t, pages)
		m.Id, m.SchemaVersion = id, version
		data, err := proto.Marshal(m)
		must(t, err)
		return n.ImportModel(t.Context(), &pembav1.ImportModelRequest{StoreId: importedID, Model: data})
	}
	future := "7" + importedID[1:]
	for range 2 {
		if r, err := add(future, "1.0"); err != nil || r.GetInvalid() == "" {
			t.Error(r, err)
		}
	}
	n.wantHTTP(t, 400, "is not valid", "/stores/"+importedID+"/check", checkBody)
	for _, id := range []string{future, "x"} {
		_, err := add(id, "1.1")
		wantCode(t, err, codes.InvalidArgument)
	}
	_, err := n.writeModel(t.Context(), importedID, parseModel(t, pages)) // it is the newest, whatever the clock says
	must(t, err)
	n.wantHTTP(t, 200, "false", "/stores/"+importedID+"/check", checkBody)
}

func TestChangesAfterClockAhead(t *testing.T) {
	n := start(t, server.Config{})
	r := &pembav1.ImportChangesRequest{StoreId: n.newStore(t, pages), Progress: "done"}
	for i, text := range manyPages(250) {
		r.Changes = append(r.Changes, &pembav1.TupleChange{Tuple: change(t, text).GetTuple(), Time: timestamppb.New(time.Unix(1e9+int64(i), 0))})
	}
	r.Changes[5].Time = timestamppb.New(time.Now().AddDate(0, 1, 0))
	_, err := n.ImportChanges(t.Context(), r)
	must(t, err)
	for from, first := range map[int]int{2: 2, 6: 5, 7: 7, 200: 200, 249: 249} {
		page, err := n.ReadChanges(t.Context(), &fga.ReadChangesRequest{StoreId: r.StoreId, StartTime: r.Changes[from].Time})
		if len(page.GetChanges()) == 0 || !proto.Equal(page.GetChanges()[0].GetTimestamp(), r.Changes[first].Time) {
			t.Errorf("from %d on: %v, %v", from, page, err)
		}
	}
}

func TestChangesByTime(t *testing.T) {
	n := start(t, server.Config{})
	r := &pembav1.ImportChangesRequest{StoreId: n.newStore(t, pages), Progress: "done"}
	at := func(i int) *timestamppb.Timestamp { return timestamppb.New(time.Unix(1e9+int64(i), 7)) }
	for i, text := range manyPages(450) {
		r.Changes = append(r.Changes, &pembav1.TupleChange{Tuple: change(t, text).GetTuple(), Time: at(i)})
	}
	for _, want := range []codes.Code{codes.OK, codes.Aborted} {
		_, err := n.ImportChanges(t.Context(), r)
		wantCode(t, err, want)
	}
	var token string
	for _, i := range []int{0, 99, 100, 257, 449} {
		page, err := n.ReadChanges(t.Context(), &fga.ReadChangesRequest{StoreId: r.StoreId, StartTime: at(i)})
		if len(page.GetChanges()) != min(50, 450-i) || !proto.Equal(page.GetChanges()[0].GetTimestamp(), at(i)) {
			t.Fatalf("from %d on: %v, %v", i, page, err)
		}
		token = page.GetContinuationToken()
	}
	for _, late := range []*fga.ReadChangesRequest{{StoreId: r.StoreId, StartTime: at(450)}, {StoreId: r.StoreId, ContinuationToken: token}} {
		if page, err := n.ReadChanges(t.Context(), late); err != nil || len(page.GetChanges()) > 0 || page.GetContinuationToken() != late.ContinuationToken {
			t.Errorf("at the end: %v, %v", page, err)
		}
	}
	_, err := n.ReadChanges(t.Context(), &fga.ReadChangesRequest{StoreId: r.StoreId, Type: "page", ContinuationToken: token})
	wantCode(t, err, fga.ErrorCode_query_string_type_continuation_token_mismatch)
	n.wantHTTP(t, 200, "2001-09-09T01:46:41.000000007Z", "/stores/"+r.StoreId+"/read", checkBody)
}

func TestDecisionLog(t *testing.T) {
	var out servertest.LogBuffer
	log, err := decisionlog.Open(decisionlog.Config{To: decisionlog.ToWriter(&out), Sample: 1, Paths: true})
	must(t, err)
	n := start(t, server.Config{Decisions: log})
	id := n.newStore(t, pages, manyPages(2)...)
	n.wantHTTP(t, 200, "true", "/stores/"+id+"/check", checkBody)
	n.wantHTTP(t, 200, "page:1", "/stores/"+id+"/list-objects", listBody)
	testenv.Eventually(t, "the check is logged", func() bool { return out.Has(`"call":"check"`) }) // Close omits paths
	must(t, log.Close())
	for _, want := range []string{`"store":"` + id, `"resource":"page:1","permission":"reader","subject":"user:jo"`, `"path":["page:1#reader@user:jo"]`, `"results":2`} {
		if !out.Has(want) {
			t.Errorf("no %s in %s", want, out.Text())
		}
	}
}

// TestModelText has OpenFGA's parser read what is printed of random models.
func TestModelText(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 50 {
		m := parseModel(t, drawModel(r))
		if text := fgamodel.Text(m); !proto.Equal(m, parseModel(t, strings.SplitN(text, "\n", 3)[2])) {
			t.Fatalf("another model:\n%s", text)
		}
	}
}

// FuzzModel compiles any model, and validates any tuple against it.
func FuzzModel(tf *testing.F) {
	f := testenv.NewCorpus(tf)
	r := rand.New(rand.NewPCG(1, 2))
	for range 10 {
		data, err := proto.Marshal(parseModel(f, drawModel(r)))
		must(f, err)
		f.Add(data, "node:1", "a", pick(r, users...))
	}
	conditions, prefix := caveat.NewOpenFGA(100), fgamodel.Prefix("~test:")
	f.Fuzz(func(t *testing.T, data []byte, object, relation, user string) {
		request := &fga.CheckRequest{StoreId: importedID, TupleKey: &fga.CheckRequestTupleKey{Object: object, Relation: relation, User: user}}
		if (openfga.Validate(request) == nil) != (request.Validate() == nil) {
			t.Errorf("the fast validation differs for %v", request)
		}
		source, key := &fga.AuthorizationModel{}, &fga.TupleKey{Object: object, Relation: relation, User: user}
		if proto.Unmarshal(data, source) != nil || fgamodel.Text(source) == "" {
			return
		}
		m, err := fgamodel.Compile(source, prefix, conditions)
		if err != nil {
			return
		}
		if stored, err := m.Tuple(key); err == nil {
			if back, err := prefix.TupleKey(stored); err != nil || !proto.Equal(back, key) {
				t.Errorf("%v came back as %v: %v", key, back, err)
			}
		}
	})
}
