package server_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

// watch opens a watch and waits until the server serves it.
func watch(t *testing.T, conn *grpc.ClientConn) grpc.ServerStreamingClient[v1.WatchResponse] {
	t.Helper()
	stream, err := v1.NewWatchServiceClient(conn).Watch(t.Context(), &v1.WatchRequest{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := stream.Header(); err != nil {
		t.Fatal(err)
	}
	return stream
}

func TestTooManyWatches(t *testing.T) {
	p := servertest.Listen(t, func(c *server.Config) { c.Limits.Watches = 2 })
	conn := p.Dial(t)
	ctx, leave := context.WithCancel(t.Context())
	first, err := v1.NewWatchServiceClient(conn).Watch(ctx, &v1.WatchRequest{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := first.Header(); err != nil {
		t.Fatal(err)
	}
	watch(t, conn)
	if err := servertest.RefusedWatch(t, conn); status.Code(err) != codes.ResourceExhausted || servertest.RetryDelay(err) <= 0 {
		t.Errorf("the third watch: %v (retry in %v)", err, servertest.RetryDelay(err))
	}
	if _, err := v1.NewSchemaServiceClient(conn).ReadSchema(t.Context(), &v1.ReadSchemaRequest{}); status.Code(err) != codes.NotFound {
		t.Errorf("other calls go on: %v", err)
	}
	leave()
	testenv.Eventually(t, "the ended watch frees its slot", func() bool {
		third, err := v1.NewWatchServiceClient(conn).Watch(t.Context(), &v1.WatchRequest{})
		if err != nil {
			t.Fatal(err)
		}
		md, err := third.Header()
		return err == nil && len(md.Get("content-type")) > 0 && len(third.Trailer()) == 0
	})
}

// TestPlacesForOthers lets one caller use all places for watches. Another caller
// must still get some, but only up to the number of extra places.
func TestPlacesForOthers(t *testing.T) {
	const heavy, other = "a-key-with-many-watches", "a-key-with-one-watch"
	p := servertest.Listen(t, func(c *server.Config) {
		c.Limits.Watches, c.Limits.Heartbeat = 8, 10*time.Millisecond
		servertest.WithKeys(t, heavy, other)(c)
	})
	client := v1.NewWatchServiceClient(p.Dial(t))
	open := func(key string) error {
		stream, err := client.Watch(servertest.As(t.Context(), key), &v1.WatchRequest{OptionalUpdateKinds: []v1.WatchKind{v1.WatchKind_WATCH_KIND_INCLUDE_CHECKPOINTS}})
		if err == nil {
			_, err = stream.Recv()
		}
		return err
	}
	for i := range 8 {
		if err := open(heavy); err != nil {
			t.Fatalf("watch %d of one caller: %v", i+1, err)
		}
	}
	for _, c := range []struct {
		what, key string
		want      codes.Code
	}{
		{"one more of the same caller", heavy, codes.ResourceExhausted},
		{"the first of another", other, codes.OK},
		{"the second of the other", other, codes.ResourceExhausted},
	} {
		if err := open(c.key); status.Code(err) != c.want {
			t.Errorf("%s: %v, want %s", c.what, err, c.want)
		}
	}
}

// TestBulkCheckPauses checks that a long bulk check gives way to other calls, whether its
// items are about one subject or about many.
func TestBulkCheckPauses(t *testing.T) {
	h := servertest.Start(t, nil)
	h.WriteSchema("definition user {}\ndefinition document {\n\trelation viewer: user\n}")
	for _, subjects := range []int{1, 50, 1000} {
		var items []*v1.CheckBulkPermissionsRequestItem
		for i := range 1000 {
			items = append(items, &v1.CheckBulkPermissionsRequestItem{
				Resource: &v1.ObjectReference{ObjectType: "document", ObjectId: fmt.Sprint(i)}, Permission: "viewer",
				Subject: servertest.Subject(t, fmt.Sprintf("user:%d", i%subjects)),
			})
		}
		if pauses, err := h.Server.BulkPauses(t.Context(), items); err != nil || pauses < 30 {
			t.Errorf("1,000 checks for %d subjects pause %d times, with the error %v; want at least 30 times", subjects, pauses, err)
		}
	}
}

// TestStalledStream starts an import and sends nothing.
func TestStalledStream(t *testing.T) {
	p := servertest.Listen(t, func(c *server.Config) { c.Limits.SlowReader = 20 * time.Millisecond })
	stream, err := v1.NewPermissionsServiceClient(p.Dial(t)).ImportBulkRelationships(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := stream.RecvMsg(&v1.ImportBulkRelationshipsResponse{}); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("%v, want ResourceExhausted", err)
	}
}

// TestSlowReader exports more than a connection can buffer to a client that does
// not read.
func TestSlowReader(t *testing.T) {
	p := servertest.Listen(t, func(c *server.Config) { c.Limits.SlowReader = 500 * time.Millisecond })
	conn := p.Dial(t, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithInitialWindowSize(64<<10), grpc.WithInitialConnWindowSize(64<<10), grpc.WithStaticStreamWindowSize(64<<10))
	servertest.FillDocuments(t, conn, 20_000)
	export, err := v1.NewPermissionsServiceClient(conn).ExportBulkRelationships(t.Context(), &v1.ExportBulkRelationshipsRequest{OptionalLimit: 500})
	if err != nil {
		t.Fatal(err)
	}
	testenv.Eventually(t, "the export ends although nothing is read", func() bool { return strings.Contains(p.Logs.Text(), "ExportBulkRelationships") })
	for {
		if _, err = export.Recv(); err != nil {
			break
		}
	}
	if status.Code(err) != codes.ResourceExhausted {
		t.Errorf("%v, want ResourceExhausted", err)
	}
}

func TestMessageLimit(t *testing.T) {
	p := servertest.Listen(t, func(c *server.Config) { c.Limits.Message = 1000 })
	_, err := v1.NewSchemaServiceClient(p.Dial(t)).WriteSchema(t.Context(), &v1.WriteSchemaRequest{Schema: strings.Repeat(" ", 1001)})
	if status.Code(err) != codes.ResourceExhausted {
		t.Errorf("%v, want ResourceExhausted", err)
	}
}

// TestMemoryGate sets a memory limit below what the test itself uses.
func TestMemoryGate(t *testing.T) {
	p := servertest.Listen(t, func(c *server.Config) { c.Limits.Memory = 1 })
	conn := p.Dial(t)
	_, err := v1.NewSchemaServiceClient(conn).ReadSchema(t.Context(), &v1.ReadSchemaRequest{})
	if status.Code(err) != codes.ResourceExhausted || servertest.RetryDelay(err) <= 0 {
		t.Errorf("%v (retry in %v), want ResourceExhausted", err, servertest.RetryDelay(err))
	}
	if _, err := healthv1.NewHealthClient(conn).Check(t.Context(), &healthv1.HealthCheckRequest{}); err != nil {
		t.Errorf("health: %v", err)
	}
}

// TestDrain checks that draining ends watches, changes the health, and lets running
// calls finish.
func TestDrain(t *testing.T) {
	p := servertest.Listen(t, nil)
	conn := p.Dial(t)
	servertest.FillDocuments(t, conn, 10)
	stream := watch(t, conn)
	half, err := v1.NewPermissionsServiceClient(conn).ImportBulkRelationships(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	one := &v1.Relationship{
		Resource: &v1.ObjectReference{ObjectType: "document", ObjectId: "last"}, Relation: "viewer",
		Subject: &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: "user", ObjectId: "ana"}},
	}
	if err := half.Send(&v1.ImportBulkRelationshipsRequest{Relationships: []*v1.Relationship{one}}); err != nil {
		t.Fatal(err)
	}
	p.Drain()
	p.Drain()
	if p.Ready() == nil {
		t.Error("it is ready while it drains")
	}
	health, err := healthv1.NewHealthClient(conn).Check(t.Context(), &healthv1.HealthCheckRequest{})
	if err != nil || health.Status != healthv1.HealthCheckResponse_NOT_SERVING {
		t.Errorf("health is %v, %v", health, err)
	}
	if _, err := stream.Recv(); status.Code(err) != codes.Unavailable {
		t.Errorf("the watch: %v, want Unavailable", err)
	}
	if done, err := half.CloseAndRecv(); err != nil || done.NumLoaded != 1 {
		t.Errorf("the import that was running: %v, %v", done, err)
	}
}

// TestSlowCheckIsTraced configures the server so that every call is slow.
func TestSlowCheckIsTraced(t *testing.T) {
	p := servertest.Listen(t, func(c *server.Config) { c.Limits.Slow = 1 })
	conn := p.Dial(t)
	servertest.FillDocuments(t, conn, 10)
	_, err := v1.NewPermissionsServiceClient(conn).CheckPermission(t.Context(), &v1.CheckPermissionRequest{
		Resource: &v1.ObjectReference{ObjectType: "document", ObjectId: "daa"}, Permission: "view",
		Subject: &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: "user", ObjectId: "ana"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(p.Logs.Text()) {
		if strings.Contains(line, "CheckPermission") {
			if !strings.Contains(line, "slow=true") || !strings.Contains(line, "viewer") || !strings.Contains(line, "level=WARN") {
				t.Errorf("the line of a slow check: %s", line)
			}
			return
		}
	}
	t.Errorf("no line of the check: %s", p.Logs.Text())
}

// TestLogLines checks that each write and error has one log line, and that
// successful reads have none.
func TestLogLines(t *testing.T) {
	var log servertest.PortLog
	p := servertest.Listen(t, func(c *server.Config) {
		c.Logger = slog.New(slog.NewTextHandler(&log, nil))
		c.Limits.Slow = time.Hour
		servertest.WithKeys(t, "a-secret-of-the-caller")(c)
	})
	conn := p.Dial(t, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithUnaryInterceptor(
		func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoker grpc.UnaryInvoker, opts ...grpc.CallOption) error {
			return invoker(servertest.As(ctx, "a-secret-of-the-caller"), method, req, reply, cc, opts...)
		}))
	schemas := v1.NewSchemaServiceClient(conn)
	for _, text := range []string{"definition user {}", "definition {"} {
		_, err := schemas.WriteSchema(t.Context(), &v1.WriteSchemaRequest{Schema: text})
		if (err == nil) != (text == "definition user {}") {
			t.Fatal(err)
		}
	}
	if _, err := schemas.ReadSchema(t.Context(), &v1.ReadSchemaRequest{}); err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(log.Text()), "\n")
	if len(lines) != 2 {
		t.Fatalf("%d lines, want 2:\n%s", len(lines), log.Text())
	}
	for i, want := range [][]string{
		{"level=INFO", "WriteSchema", "code=OK", "revision=", "caller=preshared", "role=admin", "request_id=", "peer=127.0.0.1"},
		{"level=INFO", "WriteSchema", "code=InvalidArgument", "error="},
	} {
		for _, part := range want {
			if !strings.Contains(lines[i], part) {
				t.Errorf("%q is missing: %s", part, lines[i])
			}
		}
	}
	if strings.Contains(log.Text(), "a-secret") {
		t.Error("the log holds a token")
	}
}
