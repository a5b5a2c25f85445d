package server_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// allowedLabels are all labels that metrics can have; each has few values.
var allowedLabels = map[string]bool{
	"source": true, // set up by an admin, at most 100

	"grpc_type": true, "grpc_service": true, "grpc_method": true, "grpc_code": true,
	"result": true, "reason": true, "kind": true, "version": true, "quantile": true,
	"check": true, "cause": true, "target": true, "member": true, "node": true, "name": true, "cluster": true, "epoch": true, "history": true, "state": true, "level": true,
	"method": true, "permissionship": true,
}

func TestMetrics(t *testing.T) {
	p := servertest.Listen(t, servertest.WithKeys(t, "the-key-of-the-test"))
	conn := p.Dial(t)
	ctx := servertest.As(t.Context(), "the-key-of-the-test")
	if _, err := v1.NewSchemaServiceClient(conn).WriteSchema(ctx, &v1.WriteSchemaRequest{
		Schema: "definition user {}\ndefinition document {\n\trelation viewer: user\n}",
	}); err != nil {
		t.Fatal(err)
	}
	check := func(id string) {
		t.Helper()
		if _, err := v1.NewPermissionsServiceClient(conn).CheckPermission(ctx, &v1.CheckPermissionRequest{
			Resource: &v1.ObjectReference{ObjectType: "document", ObjectId: id}, Permission: "viewer",
			Subject: &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: "user", ObjectId: "u" + id}},
		}); err != nil {
			t.Fatal(err)
		}
	}
	check("first")
	if _, err := v1.NewSchemaServiceClient(conn).ReadSchema(t.Context(), &v1.ReadSchemaRequest{}); err == nil {
		t.Fatal("it was let in without a token")
	}
	before := servertest.Series(servertest.Scrape(t, p))
	for range 50 { // new objects must not create new series
		check(strings.Repeat("x", len(before)%7+1) + "_other")
	}
	families := servertest.Scrape(t, p)
	if after := servertest.Series(families); len(after) != len(before) {
		t.Errorf("%d series became %d", len(before), len(after))
	}
	for _, f := range families {
		for _, m := range f.Metric {
			for _, l := range m.Label {
				if !allowedLabels[l.GetName()] {
					t.Errorf("%s has the label %s", f.GetName(), l.GetName())
				}
			}
		}
	}
	for name, want := range map[string]float64{
		"pemba_check_permissionship_total{CheckPermission NO_PERMISSION}": 51, "pemba_check_permissionship_total{CheckBulkPermissions NO_PERMISSION}": 0,
		"pemba_check_results_total{no}": 51, "pemba_auth_failures_total{missing_token}": 1,
		"pemba_ready{}": 1, "pemba_raft_leader{}": 1, "pemba_raft_apply_lag{}": 0, "pemba_relationships{}": 0,
		"pemba_raft_apply_lag_seconds{}": 0, "pemba_raft_waiting_writes{}": 0,
		"grpc_server_handled_total{OK CheckPermission authzed.api.v1.PermissionsService unary}": 51,
		"grpc_server_handled_total{OK WriteSchema authzed.api.v1.SchemaService unary}":          1,
	} {
		if got, ok := servertest.Series(families)[name]; !ok || got != want {
			t.Errorf("%s is %v (%t), want %v", name, got, ok, want)
		}
	}
	for _, name := range []string{
		"grpc_server_handling_seconds", "pemba_check_reads", "pemba_check_depth", "pemba_cache_hits_total", "pemba_cache_misses_total",
		"pemba_cache_evictions_total", "pemba_cache_bytes", "pemba_revision_head", "pemba_revision_floor",
		"pemba_badger_size_bytes", "pemba_badger_tables", "pemba_badger_compaction_score", "pemba_badger_memtables", "pemba_badger_stalled",
		"pemba_raft_log_seconds", "pemba_raft_log_entries", "pemba_apply_seconds", "pemba_apply_entries", "pemba_cache_answer_hits_total",
		"pemba_lookup_reads", "pemba_watch_readers", "pemba_snapshot_wait_seconds", "go_goroutines",
		"pemba_scheduling_delay_seconds", "go_sched_latencies_seconds",
	} {
		if families[name] == nil {
			t.Errorf("%s is missing", name)
		}
	}
}

func TestProfiles(t *testing.T) {
	handler := servertest.Listen(t, nil).MetricsHandler()
	const gzipped = "\x1f\x8b"
	for path, want := range map[string]struct {
		code int
		text string
	}{
		"": {200, "heap"}, "goroutine?debug=1": {200, "goroutine profile"}, "heap?gc=1": {200, gzipped},
		"profile?seconds=0.01": {200, gzipped}, "trace?seconds=0.01": {200, " trace"}, "cmdline": {200, "test"}, "symbol": {200, "num_symbols"},
		"profile?seconds=x": {400, "positive"}, "heap?seconds=1": {400, "-base"}, "other": {404, "unknown profile"},
	} {
		out := httptest.NewRecorder()
		handler.ServeHTTP(out, httptest.NewRequest(http.MethodGet, "/debug/pprof/"+path, nil))
		if out.Code != want.code || !strings.Contains(out.Body.String(), want.text) {
			t.Errorf("%s: %d %.200q", path, out.Code, out.Body)
		}
	}
}

// TestMetricsOfLookups checks that results of lookups are counted when they are
// sent.
func TestMetricsOfLookups(t *testing.T) {
	p := servertest.Listen(t, servertest.WithKeys(t, "the-key-of-the-test"))
	conn := p.Dial(t)
	ctx := servertest.As(t.Context(), "the-key-of-the-test")
	if _, err := v1.NewSchemaServiceClient(conn).WriteSchema(ctx, &v1.WriteSchemaRequest{
		Schema: "definition user {}\ndefinition document {\n\trelation viewer: user\n}",
	}); err != nil {
		t.Fatal(err)
	}
	client := v1.NewPermissionsServiceClient(conn)
	document := &v1.ObjectReference{ObjectType: "document", ObjectId: "plan"}
	user := &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: "user", ObjectId: "ana"}}
	written, err := client.WriteRelationships(ctx, &v1.WriteRelationshipsRequest{Updates: []*v1.RelationshipUpdate{{
		Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: &v1.Relationship{Resource: document, Relation: "viewer", Subject: user},
	}}})
	if err != nil {
		t.Fatal(err)
	}
	fresh := &v1.Consistency{Requirement: &v1.Consistency_AtLeastAsFresh{AtLeastAsFresh: written.WrittenAt}}
	resources, err := client.LookupResources(ctx, &v1.LookupResourcesRequest{
		Consistency: fresh, ResourceObjectType: "document", Permission: "viewer", Subject: user,
	})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := resources.Recv(); err != nil {
		t.Fatal(err)
	}
	subjects, err := client.LookupSubjects(ctx, &v1.LookupSubjectsRequest{
		Consistency: fresh, Resource: document, Permission: "viewer", SubjectObjectType: "user",
	})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := subjects.Recv(); err != nil {
		t.Fatal(err)
	}
	for _, stream := range []interface{ RecvMsg(any) error }{resources, subjects} {
		if err := stream.RecvMsg(&v1.LookupResourcesResponse{}); err != io.EOF {
			t.Fatal(err)
		}
	}
	if sent := servertest.Scrape(t, p)["pemba_lookup_results_total"].GetMetric()[0].GetCounter().GetValue(); sent != 2 {
		t.Errorf("%v results of lookups", sent)
	}
}

// TestHealthBesideMetrics checks that the health checks are also available on the
// metrics port.
func TestHealthBesideMetrics(t *testing.T) {
	p := servertest.Listen(t, nil)
	ask := func(path string) int {
		out := httptest.NewRecorder()
		p.MetricsHandler().ServeHTTP(out, httptest.NewRequest(http.MethodGet, path, nil))
		return out.Code
	}
	for _, path := range []string{"/livez", "/readyz", "/healthz"} {
		if code := ask(path); code != http.StatusOK {
			t.Errorf("%s: %d", path, code)
		}
	}
	p.Drain()
	if live, ready := ask("/livez"), ask("/readyz"); live != http.StatusOK || ready != http.StatusServiceUnavailable {
		t.Errorf("while it drains: /livez %d, /readyz %d", live, ready)
	}
}

// TestMetricsOfSets lists the rows of a permission that excludes itself: the subject has no
// row, and the metric says so.
func TestMetricsOfSets(t *testing.T) {
	p := servertest.Listen(t, servertest.WithKeys(t, "the-key-of-the-test"))
	conn, ctx := p.Dial(t), servertest.As(t.Context(), "the-key-of-the-test")
	if _, err := v1.NewSchemaServiceClient(conn).WriteSchema(ctx, &v1.WriteSchemaRequest{Schema: `definition user {}
		definition document {
			relation viewer: user
			relation rival: document
			permission read = viewer - rival->read
		}`}); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		written  string
		answered bool
	}{{"document:plan#viewer@user:ana", true}, {"document:plan#rival@document:plan", false}} {
		if _, err := v1.NewPermissionsServiceClient(conn).WriteRelationships(ctx, &v1.WriteRelationshipsRequest{Updates: []*v1.RelationshipUpdate{{
			Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: servertest.Relationship(t, c.written),
		}}}); err != nil {
			t.Fatal(err)
		}
		list, err := pembav1.NewPermissionSetsServiceClient(conn).ListRows(ctx, &pembav1.ListRowsRequest{
			Consistency: servertest.FullyConsistent, Follow: []*pembav1.FollowedPermission{servertest.FollowRead},
		})
		if err != nil {
			t.Fatal(err)
		}
		pages, err := servertest.Drain(list)
		if err != nil {
			t.Fatal(err)
		}
		unanswered := servertest.Series(servertest.Scrape(t, p))["pemba_permission_sets_unanswered_total{}"]
		if strings.Contains(fmt.Sprint(pages), `"ana"`) != c.answered || (unanswered == 0) != c.answered {
			t.Errorf("after %s, %v sets have no answer, and the rows are %v", c.written, unanswered, pages)
		}
	}
}
