package server_test

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func startForTokens(t *testing.T, wait time.Duration, change func(*server.Config)) *servertest.Harness {
	h := &servertest.Harness{TB: t}
	h.Clock.Set(servertest.StartOfTime)
	r, err := replica.Open(t.Context(), replica.Config{
		InMemory: true, MaxClockSkew: -1, Store: servertest.SmallStore, Logger: slog.New(slog.DiscardHandler), Now: h.Clock.Now, MaxTokenWait: wait,
	})
	if err != nil {
		t.Fatal(err)
	}
	h.Serve(r, change)
	h.WriteSchema(servertest.SourceSchema)
	return h
}

func TestSourceTokenPositions(t *testing.T) {
	h := startForTokens(t, 50*time.Millisecond, func(c *server.Config) { c.MismatchedToken = server.MismatchMinLatency })
	check := func(code codes.Code, text, mode, token string) {
		t.Helper()
		h.Replies(code, text, "CheckPermission", fmt.Sprintf(`consistency { %s { token: %q } } resource { %v } permission: "viewer" subject { %v }`,
			mode, token, servertest.Object(t, "doc:a"), servertest.Subject(t, "user:ana")))
	}
	const fresh = "at_least_as_fresh"
	check(codes.FailedPrecondition, `"app"`, fresh, "pg.app.1000000.1.12")
	version := h.Transact(t.Context(), codes.OK, servertest.SourceRequest(t, "app", 0, servertest.OwnsViewers))
	check(codes.Unavailable, `"app"`, fresh, "pg.app.1000000.1.12")
	h.Transact(t.Context(), codes.OK, servertest.SourceRequest(t, "app", version, servertest.OwnsViewers+servertest.ReachedPosition, "doc:a#viewer@user:ana"))
	for _, reached := range []string{"1000000.1.9", "1000000.1.12", "5.1.99"} {
		check(codes.OK, "HAS_PERMISSION", fresh, "pg.app."+reached)
	}
	for _, ahead := range []string{"1000000.1.15", "1000000.1.20", fmt.Sprintf("5.%d.9", servertest.StartOfTime.UnixMicro())} {
		check(codes.Unavailable, "lag is 40s", fresh, "pg.app."+ahead)
	}
	for _, malformed := range []string{"pg.", "pg.app.1.1", "pg.app.1.-1.1", "pg.app.1.1.1.1"} {
		check(codes.InvalidArgument, "pg.NAME", fresh, malformed)
	}
	check(codes.InvalidArgument, fresh, "at_exact_snapshot", "pg.app.1000000.1.12")
	h.Replies(codes.InvalidArgument, "token", "WatchService.Watch", `optional_start_cursor { token: "pg.app.1000000.1.12" }`)
}

func TestSourceLagMetric(t *testing.T) {
	p := servertest.Listen(t, func(c *server.Config) { c.Now = func() time.Time { return servertest.StartOfTime } })
	h := &servertest.Harness{TB: t, Conn: p.Dial(t)}
	h.Replies(codes.OK, "", "WriteSchema", fmt.Sprintf("schema: %q", servertest.SourceSchema))
	var version uint64
	for i, field := range []string{`"created": "2026-01-02T03:03:05Z"`, `"position": {"time": "2026-01-02T03:03:06Z"}`} {
		version = h.Transact(t.Context(), codes.OK, servertest.SourceRequest(t, "app", version, servertest.OwnsViewers+","+field))
		if got := servertest.Scrape(t, p)["pemba_source_lag_seconds"].GetMetric(); len(got) != 1 || got[0].GetGauge().GetValue() != float64(60-i) {
			t.Errorf("with %s: %v", field, got)
		}
	}
	h.Transact(t.Context(), codes.OK, servertest.SourceRequest(t, "app", version, servertest.OwnsViewers+`, "repaired": "1970-01-01T00:01:00Z", "kept": 2`))
	if got := servertest.Scrape(t, p)["pemba_source_kept_relationships"].GetMetric(); len(got) != 1 || got[0].GetGauge().GetValue() != 2 {
		t.Errorf("kept: %v", got)
	}
	if got := servertest.Scrape(t, p)["pemba_source_last_repair_timestamp_seconds"].GetMetric(); len(got) != 1 || got[0].GetGauge().GetValue() != 60 {
		t.Errorf("last repair: %v", got)
	}
}

func TestSourceTokenReadPaths(t *testing.T) {
	h := startForTokens(t, time.Millisecond, nil)
	side, err := h.Server.NewHTTP(server.HTTPConfig{})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = side.Close() }()
	listener := httptest.NewServer(side)
	defer listener.Close()
	const lookup = "resource_object_type: 'doc' permission: 'viewer' subject `user:ana` optional_limit: 1 "
	readAll := func(code codes.Code, httpCode int) {
		for method, request := range map[string]string{
			"CheckBulkPermissions":    "items {" + servertest.AnaViews + "}",
			"LookupResources":         lookup,
			"LookupSubjects":          "resource `doc:a` permission: 'viewer' subject_object_type: 'user'",
			"ExpandPermissionTree":    "resource `doc:a` permission: 'viewer'",
			"ReadRelationships":       "relationship_filter { resource_type: 'doc' }",
			"ExportBulkRelationships": "",
			"ListDocuments":           "",
		} {
			h.Replies(code, "", method, servertest.WithSourceToken+request)
		}
		list := pembav1.File_pemba_v1_permission_sets_service_proto.Services().ByName("PermissionSetsService").Methods().ByName("ListRows")
		const follow = "follow { resource_type: 'doc' permission: 'viewer' subject_type: 'user' wildcards: true }"
		if _, _, err := h.Invoke(t.Context(), list, servertest.ParseRequest(t, list.Input(), servertest.WithSourceToken+follow)); status.Code(err) != code {
			t.Errorf("ListRows: got %v, want %v", err, code)
		}
		resp, body := (&servertest.Web{Harness: h, URL: listener.URL}).Do(t, "POST", "/v1/permissions/check", `{"consistency": {"atLeastAsFresh": {"token": "`+servertest.ReachedToken+`"}},
			"resource": {"objectType": "doc", "objectId": "a"}, "permission": "viewer", "subject": {"object": {"objectType": "user", "objectId": "ana"}}}`,
			http.Header{"Content-Type": {"application/json"}})
		if resp.StatusCode != httpCode {
			t.Errorf("HTTP: %s %s", resp.Status, body)
		}
	}
	version := h.Transact(t.Context(), codes.OK, servertest.SourceRequest(t, "app", 0, servertest.OwnsViewers))
	readAll(codes.Unavailable, http.StatusServiceUnavailable)
	h.Transact(t.Context(), codes.OK, servertest.SourceRequest(t, "app", version, servertest.OwnsViewers+servertest.ReachedPosition, "doc:a#viewer@user:ana", "doc:b#viewer@user:ana"))
	readAll(codes.OK, http.StatusOK)
	page, _, err := h.Call(t.Context(), "LookupResources", servertest.ParseRequest(t, servertest.FindMethod(t, "LookupResources").Input(), servertest.WithSourceToken+lookup))
	if err != nil {
		t.Fatal(err)
	}
	h.Replies(codes.OK, `"b"`, "LookupResources", fmt.Sprintf("%s optional_cursor { %v }", servertest.WithSourceToken+lookup, page[0].(*v1.LookupResourcesResponse).AfterResultCursor))
}

// Calls that wait for a stopped follower leave room for other checks, and for its return.
func TestSourceTokenWaitersLeaveRoom(t *testing.T) {
	const calls = 64
	h := startForTokens(t, time.Minute, func(c *server.Config) { c.Limits.Calls = calls })
	version := h.Transact(t.Context(), codes.OK, servertest.SourceRequest(t, "app", 0, servertest.OwnsViewers))
	var waiters sync.WaitGroup
	refused := make(chan error, calls)
	for range calls {
		request := servertest.ParseRequest(t, servertest.FindMethod(t, "CheckPermission").Input(), servertest.WithSourceToken+servertest.AnaViews)
		waiters.Go(func() {
			if got, _, err := h.Call(t.Context(), "CheckPermission", request); err != nil {
				refused <- err
			} else if !strings.Contains(fmt.Sprint(got), "HAS_PERMISSION") {
				t.Errorf("stale answer: %v", got)
			}
		})
	}
	for range calls / 4 {
		if err := <-refused; status.Code(err) != codes.Unavailable {
			t.Error(err)
		}
	}
	h.Replies(codes.OK, "NO_PERMISSION", "CheckPermission", servertest.AnaViews)
	h.Transact(t.Context(), codes.OK, servertest.SourceRequest(t, "app", version, servertest.OwnsViewers+servertest.ReachedPosition, "doc:a#viewer@user:ana"))
	waiters.Wait()
}
