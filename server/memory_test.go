package server_test

import (
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// limitAt returns the memory limit of which the process uses a share until the test ends.
func limitAt(t *testing.T, share float64) int64 {
	ballast := make([]byte, 1<<30) // it is never touched, and dwarfs what the test allocates
	t.Cleanup(func() { runtime.KeepAlive(ballast) })
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(float64(m.HeapAlloc) / share)
}

func openLogged(t *testing.T, log *servertest.PortLog) *replica.Replica {
	r, err := replica.Open(t.Context(), replica.Config{InMemory: true, Store: servertest.SmallStore, Logger: slog.New(slog.NewTextHandler(log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = r.Close() })
	return r
}

func TestChecksAreRefusedLast(t *testing.T) {
	r := openLogged(t, &servertest.PortLog{})
	servertest.FillDocuments(t, servertest.SecondServer(t, r, func(*server.Config) {}), 1)
	check := &v1.CheckPermissionRequest{
		Resource: &v1.ObjectReference{ObjectType: "document", ObjectId: "any"}, Permission: "viewer",
		Subject: &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: "user", ObjectId: "ana"}},
	}
	limit := limitAt(t, 0.93)
	conn := servertest.SecondServer(t, r, func(c *server.Config) { c.Limits.Memory = limit })
	if _, err := v1.NewSchemaServiceClient(conn).ReadSchema(t.Context(), &v1.ReadSchemaRequest{}); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("another request near the limit: %v", err)
	}
	if _, err := v1.NewPermissionsServiceClient(conn).CheckPermission(t.Context(), check); err != nil {
		t.Errorf("a check near the limit: %v", err)
	}
	conn = servertest.SecondServer(t, r, func(c *server.Config) { c.Limits.Memory = limit / 10 * 9 })
	if _, err := v1.NewPermissionsServiceClient(conn).CheckPermission(t.Context(), check); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("a check above the limit: %v", err)
	}
}

func TestStatusReportsLowMemory(t *testing.T) {
	runtime.GC() // the live heap is unknown before the first collection
	for limit, want := range map[int64]bool{1: true, 1 << 50: false} {
		r := openLogged(t, &servertest.PortLog{})
		conn := servertest.SecondServer(t, r, func(c *server.Config) { c.Limits.Memory = limit })
		s, err := pembav1.NewClusterServiceClient(conn).Status(t.Context(), &pembav1.StatusRequest{})
		if err != nil || s.Members[0].LowOnMemory != want {
			t.Errorf("with a limit of %d bytes: %v, %v", limit, s, err)
		}
	}
}

func TestMemoryLimitThrottlesWrites(t *testing.T) {
	log := &servertest.PortLog{}
	r := openLogged(t, log)
	servertest.SecondServer(t, r, func(c *server.Config) { c.Limits.Memory = 1 })
	for i := 0; !strings.Contains(log.Text(), "large writes are throttled"); i++ {
		if i == 1000 {
			t.Fatalf("no write was throttled:\n%s", log.Text())
		}
		text := fmt.Sprintf("// %d %s\ndefinition user {}", i, strings.Repeat("-", 5000))
		if _, err := r.Propose(t.Context(), replica.Proposal{Tx: store.Transaction{Schema: &text}}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Millisecond)
	}
}
