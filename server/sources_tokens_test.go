package server_test

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/replica"
)

const (
	reachedPosition = `, "position": {"snapshot": "10:20:10,15", "start": "1970-01-01T00:00:01Z", "time": "2026-01-02T03:03:25Z"}`
	reachedToken    = "pg.app.1000000.1.12"
	withSourceToken = `consistency { at_least_as_fresh { token: "` + reachedToken + `" } } `
	anaViews        = "resource `doc:a` permission: 'viewer' subject `user:ana`"
)

func startForTokens(t *testing.T, wait time.Duration, change func(*server.Config)) *harness {
	h := &harness{TB: t}
	h.clock.set(startOfTime)
	r, err := replica.Open(t.Context(), replica.Config{
		InMemory: true, MaxClockSkew: -1, Store: smallStore, Logger: slog.New(slog.DiscardHandler), Now: h.clock.now, MaxTokenWait: wait,
	})
	if err != nil {
		t.Fatal(err)
	}
	h.serve(r, change)
	h.writeSchema(sourceSchema)
	return h
}

func TestSourceTokenPositions(t *testing.T) {
	h := startForTokens(t, 50*time.Millisecond, func(c *server.Config) { c.MismatchedToken = server.MismatchMinLatency })
	check := func(code codes.Code, text, mode, token string) {
		t.Helper()
		h.replies(code, text, "CheckPermission", fmt.Sprintf(`consistency { %s { token: %q } } resource { %v } permission: "viewer" subject { %v }`,
			mode, token, object(t, "doc:a"), subject(t, "user:ana")))
	}
	const fresh = "at_least_as_fresh"
	check(codes.FailedPrecondition, `"app"`, fresh, "pg.app.1000000.1.12")
	version := h.transact(t.Context(), codes.OK, sourceRequest(t, "app", 0, ownsViewers))
	check(codes.Unavailable, `"app"`, fresh, "pg.app.1000000.1.12")
	h.transact(t.Context(), codes.OK, sourceRequest(t, "app", version, ownsViewers+reachedPosition, "doc:a#viewer@user:ana"))
	for _, reached := range []string{"1000000.1.9", "1000000.1.12", "5.1.99"} {
		check(codes.OK, "HAS_PERMISSION", fresh, "pg.app."+reached)
	}
	for _, ahead := range []string{"1000000.1.15", "1000000.1.20", fmt.Sprintf("5.%d.9", startOfTime.UnixMicro())} {
		check(codes.Unavailable, "lag is 40s", fresh, "pg.app."+ahead)
	}
	for _, malformed := range []string{"pg.", "pg.app.1.1", "pg.app.1.-1.1", "pg.app.1.1.1.1"} {
		check(codes.InvalidArgument, "pg.NAME", fresh, malformed)
	}
	check(codes.InvalidArgument, fresh, "at_exact_snapshot", "pg.app.1000000.1.12")
	h.replies(codes.InvalidArgument, "token", "WatchService.Watch", `optional_start_cursor { token: "pg.app.1000000.1.12" }`)
}

func TestSourceLagMetric(t *testing.T) {
	p := listen(t, func(c *server.Config) { c.Now = func() time.Time { return startOfTime } })
	h := &harness{TB: t, conn: p.dial(t)}
	h.replies(codes.OK, "", "WriteSchema", fmt.Sprintf("schema: %q", sourceSchema))
	var version uint64
	for i, field := range []string{`"created": "2026-01-02T03:03:05Z"`, `"position": {"time": "2026-01-02T03:03:06Z"}`} {
		version = h.transact(t.Context(), codes.OK, sourceRequest(t, "app", version, ownsViewers+","+field))
		if got := scrape(t, p)["pemba_source_lag_seconds"].GetMetric(); len(got) != 1 || got[0].GetGauge().GetValue() != float64(60-i) {
			t.Errorf("with %s: %v", field, got)
		}
	}
	h.transact(t.Context(), codes.OK, sourceRequest(t, "app", version, ownsViewers+`, "repaired": "1970-01-01T00:01:00Z"`))
	if got := scrape(t, p)["pemba_source_last_repair_timestamp_seconds"].GetMetric(); len(got) != 1 || got[0].GetGauge().GetValue() != 60 {
		t.Errorf("last repair: %v", got)
	}
}

func TestSourceTokenReadPaths(t *testing.T) {
	h := startForTokens(t, time.Millisecond, nil)
	side, err := h.server.NewHTTP(server.HTTPConfig{})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = side.Close() }()
	listener := httptest.NewServer(side)
	defer listener.Close()
	const lookup = "resource_object_type: 'doc' permission: 'viewer' subject `user:ana` optional_limit: 1 "
	readAll := func(code codes.Code, httpCode int) {
		for method, request := range map[string]string{
			"CheckBulkPermissions":    "items {" + anaViews + "}",
			"LookupResources":         lookup,
			"LookupSubjects":          "resource `doc:a` permission: 'viewer' subject_object_type: 'user'",
			"ExpandPermissionTree":    "resource `doc:a` permission: 'viewer'",
			"ReadRelationships":       "relationship_filter { resource_type: 'doc' }",
			"ExportBulkRelationships": "",
			"ListDocuments":           "",
		} {
			h.replies(code, "", method, withSourceToken+request)
		}
		list := pembav1.File_pemba_v1_permission_sets_service_proto.Services().ByName("PermissionSetsService").Methods().ByName("ListRows")
		const follow = "follow { resource_type: 'doc' permission: 'viewer' subject_type: 'user' wildcards: true }"
		if _, _, err := h.invoke(t.Context(), list, parseRequest(t, list.Input(), withSourceToken+follow)); status.Code(err) != code {
			t.Errorf("ListRows: got %v, want %v", err, code)
		}
		resp, body := (&web{h, listener.URL}).do(t, "POST", "/v1/permissions/check", `{"consistency": {"atLeastAsFresh": {"token": "`+reachedToken+`"}},
			"resource": {"objectType": "doc", "objectId": "a"}, "permission": "viewer", "subject": {"object": {"objectType": "user", "objectId": "ana"}}}`,
			http.Header{"Content-Type": {"application/json"}})
		if resp.StatusCode != httpCode {
			t.Errorf("HTTP: %s %s", resp.Status, body)
		}
	}
	version := h.transact(t.Context(), codes.OK, sourceRequest(t, "app", 0, ownsViewers))
	readAll(codes.Unavailable, http.StatusServiceUnavailable)
	h.transact(t.Context(), codes.OK, sourceRequest(t, "app", version, ownsViewers+reachedPosition, "doc:a#viewer@user:ana", "doc:b#viewer@user:ana"))
	readAll(codes.OK, http.StatusOK)
	page, _, err := h.call(t.Context(), "LookupResources", parseRequest(t, findMethod(t, "LookupResources").Input(), withSourceToken+lookup))
	if err != nil {
		t.Fatal(err)
	}
	h.replies(codes.OK, `"b"`, "LookupResources", fmt.Sprintf("%s optional_cursor { %v }", withSourceToken+lookup, page[0].(*v1.LookupResourcesResponse).AfterResultCursor))
}

// Calls that wait for a stopped follower leave room for other checks, and for its return.
func TestSourceTokenWaitersLeaveRoom(t *testing.T) {
	const calls = 64
	h := startForTokens(t, time.Minute, func(c *server.Config) { c.Limits.Calls = calls })
	version := h.transact(t.Context(), codes.OK, sourceRequest(t, "app", 0, ownsViewers))
	var waiters sync.WaitGroup
	refused := make(chan error, calls)
	for range calls {
		request := parseRequest(t, findMethod(t, "CheckPermission").Input(), withSourceToken+anaViews)
		waiters.Go(func() {
			if got, _, err := h.call(t.Context(), "CheckPermission", request); err != nil {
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
	h.replies(codes.OK, "NO_PERMISSION", "CheckPermission", anaViews)
	h.transact(t.Context(), codes.OK, sourceRequest(t, "app", version, ownsViewers+reachedPosition, "doc:a#viewer@user:ana"))
	waiters.Wait()
}

// BenchmarkSourceToken repeats the cheapest check, where a token's share of the cost is largest.
func BenchmarkSourceToken(b *testing.B) {
	n := startNode(b)
	n.writeSchema(b, sourceSchema)
	h := &harness{TB: b, conn: n.conn}
	version := h.transact(b.Context(), codes.OK, sourceRequest(b, "app", 0, ownsViewers))
	h.transact(b.Context(), codes.OK, sourceRequest(b, "app", version, ownsViewers+reachedPosition, "doc:a#viewer@user:ana"))
	with := func(name, consistency string) contender {
		request := parseRequest(b, findMethod(b, "CheckPermission").Input(), consistency+anaViews).(*v1.CheckPermissionRequest)
		return contender{name, func(*rand.Rand) (int, error) {
			_, err := n.permissions.CheckPermission(b.Context(), request)
			return 1, err
		}}
	}
	contest(b, 32, with("latency", "consistency { minimize_latency: true } "), with("token", withSourceToken))
}
