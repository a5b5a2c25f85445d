package migratecmd

import (
	"fmt"
	"log/slog"
	"net"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/pembatest"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func (m *spiceDBMove) finish() *importRun { return m.at(m.to, "import", "spicedb", "--finish") }

// serveWithMetrics starts a server in memory, and returns its address and a reader of its import metrics.
func serveWithMetrics(t *testing.T) (string, func(name string) float64) {
	log := slog.New(slog.DiscardHandler)
	r, err := replica.Open(t.Context(), replica.Config{InMemory: true, Logger: log, VerifyEvery: -1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = r.Close() })
	api, err := server.New(server.Config{Replica: r, Logger: log})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(api.Close)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	g := grpc.NewServer(api.Options()...)
	api.Register(g)
	go func() { _ = g.Serve(listener) }() // until Stop
	t.Cleanup(g.Stop)
	return listener.Addr().String(), func(name string) (value float64) {
		t.Helper()
		page := httptest.NewRecorder()
		api.MetricsHandler().ServeHTTP(page, httptest.NewRequest("GET", "http://127.0.0.1/metrics", nil))
		_, rest, _ := strings.Cut(page.Body.String(), "\npemba_import_spicedb_"+name+" ")
		if _, err := fmt.Sscan(rest, &value); err != nil {
			t.Fatalf("metric %s: %v", name, err)
		}
		return value
	}
}

// firstResult returns nil if the stream delivers a result.
func firstResult[T any](stream grpc.ServerStreamingClient[T], err error) error {
	if err == nil {
		_, err = stream.Recv()
	}
	return err
}

// evaluations makes calls that evaluate a permission, and returns the error of each.
func evaluations(t *testing.T, conn *grpc.ClientConn) map[string]error {
	ctx, c := t.Context(), v1.NewPermissionsServiceClient(conn)
	page := &v1.ObjectReference{ObjectType: "page", ObjectId: "1"}
	ana := &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: "user", ObjectId: "ana"}}
	errs := map[string]error{
		"resources": firstResult(c.LookupResources(ctx, &v1.LookupResourcesRequest{ResourceObjectType: "page", Permission: "read", Subject: ana})),
		"subjects":  firstResult(c.LookupSubjects(ctx, &v1.LookupSubjectsRequest{Resource: page, Permission: "read", SubjectObjectType: "user"})),
	}
	_, errs["check"] = c.CheckPermission(ctx, &v1.CheckPermissionRequest{Resource: page, Permission: "read", Subject: ana})
	_, errs["expand"] = c.ExpandPermissionTree(ctx, &v1.ExpandPermissionTreeRequest{Resource: page, Permission: "read"})
	_, errs["guard"] = pembav1.NewTransactionServiceClient(conn).WriteTransaction(ctx, &pembav1.WriteTransactionRequest{
		Guards: []*pembav1.PermissionGuard{{Requirement: pembav1.PermissionGuard_REQUIREMENT_MUST_HOLD, Resource: page, Permission: "read", Subject: ana}},
		Updates: []*v1.RelationshipUpdate{{
			Operation:    v1.RelationshipUpdate_OPERATION_TOUCH,
			Relationship: &v1.Relationship{Resource: page, Relation: "reader", Subject: ana},
		}},
	})
	return errs
}

func TestImportSpiceDBMaxStaleness(t *testing.T) {
	testenv.Long(t, "waits for a copy to become stale")
	m := newSpiceDBMove(t)
	address, metric := serveWithMetrics(t)
	m.to = &pembatest.Server{Address: address} // commands need only the address
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })

	m.finish().ends(cli.ExitConflict, "no import")
	m.start("--finish").ends(cli.ExitUsage, "--finish")
	m.start("--max-staleness=1m").ends(cli.ExitUsage, "requires --follow")
	m.start("--follow", "--max-staleness=1s").ends(cli.ExitUsage, "at least 3s")
	began := time.Now().Truncate(time.Second)
	for _, args := range [][]string{{"--follow", "--max-staleness=3s"}, {"--follow"}} { // a restart keeps the limit
		run := m.start(args...)
		run.prints("waiting for changes")
		run.interrupt()
		run.ends(cli.ExitOK, "older than 3s")
	}
	testenv.Eventually(t, "the copy is stale", func() bool { return metric("age_seconds") > 3 })
	age, follower, limit := metric("age_seconds"), metric("follower_expected"), metric("max_staleness_seconds")
	if elapsed := time.Since(began).Seconds(); age > elapsed || follower != 1 || limit != 3 {
		t.Errorf("age %g, follower expected %g, limit %g; want at most %g, 1, 3", age, follower, limit, elapsed)
	}
	for call, err := range evaluations(t, conn) {
		if status.Code(err) != codes.FailedPrecondition || !strings.Contains(err.Error(), "is stale") {
			t.Errorf("%s on a stale copy: %v", call, err)
		}
	}
	m.same() // reads still work, and the guarded write changed nothing
	m.start().ends(cli.ExitOK, "verified")

	m.finish().ends(cli.ExitOK, "finished")
	for call, err := range evaluations(t, conn) {
		if err != nil {
			t.Errorf("%s after --finish: %v", call, err)
		}
	}
	m.at(m.to, "check", "page:1", "read", "user:ana").ends(cli.ExitOK, "allow")
	for _, name := range []string{"age_seconds", "follower_expected", "max_staleness_seconds"} {
		if got := metric(name); got != 0 {
			t.Errorf("%s after --finish: %g, want 0", name, got)
		}
	}
}

func TestImportSpiceDBKeepsRevocations(t *testing.T) {
	m := newSpiceDBMove(t)
	run := m.start("--follow", "--replace")
	run.prints("waiting for changes")
	m.at(m.to, "relationship", "delete", "team:a", "member", "user:ana").ends(cli.ExitOK)
	m.from.Load(movedSchema + "\ndefinition other {}") // this source cannot compare schemas, which forces a new copy
	run.ends(cli.ExitConflict, "another client changed")
	m.start("--follow").ends(cli.ExitConflict, "another client changed")
	m.start("--follow", "--replace").ends(cli.ExitConflict, "another client changed")
	m.at(m.to, "check", "page:1", "read", "user:ana").ends(cli.ExitNegative, "deny")

	m.start("--replace", m.start("--replace").consent()).ends(cli.ExitOK)
	run = m.start("--follow")
	run.prints("waiting for changes")
	m.finish().ends(cli.ExitOK)
	m.start().ends(cli.ExitOK, "verified")
	m.from.Load("", "page:7#reader@user:ed")
	run.ends(cli.ExitConflict, "was finished")
	m.start("--follow", "--replace").ends(cli.ExitConflict, "was finished")
	m.finish().ends(cli.ExitOK)
}

func TestImportSpiceDBOldJob(t *testing.T) {
	m := newSpiceDBMove(t)
	revoke := func() { m.at(m.to, "relationship", "delete", "team:a", "member", "user:ana").ends(cli.ExitOK) }
	m.start("--replace").ends(cli.ExitOK)
	m.finish().ends(cli.ExitOK)
	m.start("--replace").ends(cli.ExitOK) // no client has written
	revoke()
	m.finish().ends(cli.ExitOK)
	consent := m.start("--replace").consent()
	m.start("--replace", "--discard-through=1000000").ends(cli.ExitConflict, "newest revision is")
	m.start(consent).ends(cli.ExitUsage, "requires --replace")
	m.at(m.to, "check", "page:1", "read", "user:ana").ends(cli.ExitNegative, "deny")

	m.start("--replace", consent).ends(cli.ExitOK, "1 relationship written")
	revoke()
	m.start("--replace", consent).consent()
	m.at(m.to, "check", "page:1", "read", "user:ana").ends(cli.ExitNegative, "deny")
}
