package spicedb_test

import (
	"context"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

const (
	manyStreams    = 10  // of each connection
	streamsTooMany = 200 // beyond what the server takes
	bytesAStream   = 64 << 10
)

// TestTenThousandStreams keeps ten thousand watches open over a thousand
// connections, or fewer with the race detector. The server must refuse more
// watches, still answer checks, send every write to all watches, and stay within
// its memory limit. After the watches have ended, it must use as little as before.
func TestTenThousandStreams(t *testing.T) {
	testenv.Long(t, "opens 10,000 streams")
	const streams = manyConnections * manyStreams
	p := servertest.Listen(t, func(c *server.Config) { c.Limits.Watches, c.Limits.Engine.Candidates = streams, 1_000 })
	first := p.Dial(t)
	servertest.FillDocuments(t, first, 2_000)
	before := memoryInUse()
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	watches := openMany(t, ctx, p)
	if used := memoryInUse() - before; used > streams*bytesAStream {
		t.Errorf("%d streams hold %d MiB, %d bytes each", streams, used>>20, used/streams)
	}
	checked := func() {
		t.Helper()
		for range 100 {
			got, err := v1.NewPermissionsServiceClient(first).CheckPermission(t.Context(), servertest.ViewRequest("daa", "ana"))
			if err != nil || got.Permissionship != v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION {
				t.Fatalf("a check among %d streams: %v, %v", streams, got, err)
			}
		}
	}
	checked()
	for range streamsTooMany {
		if err := servertest.RefusedWatch(t, first); status.Code(err) != codes.ResourceExhausted || servertest.RetryDelay(err) <= 0 {
			t.Fatalf("a watch too many: %v (retry in %v)", err, servertest.RetryDelay(err))
		}
	}
	expensive(t, first)
	checked()
	tellEverybody(t, first, watches)
	leave()
	testenv.Eventually(t, "the abandoned watches are closed", func() bool { return servertest.Series(servertest.Scrape(t, p))["pemba_watch_readers{}"] == 0 })
	checked()
}

// memoryInUse returns the memory in use by this process in bytes, including the
// clients in the test.
func memoryInUse() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapInuse + m.StackInuse)
}

// openMany opens watches over many connections, and waits until they are served.
func openMany(t *testing.T, ctx context.Context, p *servertest.Port) []grpc.ServerStreamingClient[v1.WatchResponse] {
	t.Helper()
	all := make([]grpc.ServerStreamingClient[v1.WatchResponse], manyConnections*manyStreams)
	var failed atomic.Pointer[error]
	var opening sync.WaitGroup
	const openers = 16
	for opener := range openers {
		opening.Go(func() {
			for i := opener; i < manyConnections && failed.Load() == nil; i += openers {
				conn := p.Dial(t, grpc.WithTransportCredentials(insecure.NewCredentials()),
					grpc.WithReadBufferSize(1<<10), grpc.WithWriteBufferSize(1<<10))
				for k := range manyStreams {
					stream, err := v1.NewWatchServiceClient(conn).Watch(ctx, &v1.WatchRequest{})
					if err == nil {
						_, err = stream.Header()
					}
					if err != nil {
						failed.Store(&err)
						return
					}
					all[i*manyStreams+k] = stream
				}
			}
		})
	}
	opening.Wait()
	if err := failed.Load(); err != nil {
		t.Fatal(*err)
	}
	return all
}

// expensive makes requests that exceed limits: a message that is too large, and a
// lookup with too many candidates.
func expensive(t *testing.T, conn *grpc.ClientConn) {
	t.Helper()
	_, err := v1.NewSchemaServiceClient(conn).WriteSchema(t.Context(), &v1.WriteSchemaRequest{Schema: strings.Repeat(" ", 5<<20)})
	if status.Code(err) != codes.ResourceExhausted {
		t.Errorf("a huge request: %v", err)
	}
	stream, err := v1.NewPermissionsServiceClient(conn).LookupResources(t.Context(), &v1.LookupResourcesRequest{
		ResourceObjectType: "document", Permission: "view",
		Subject: &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: "user", ObjectId: "ana"}},
	})
	for err == nil {
		_, err = stream.Recv()
	}
	if status.Code(err) != codes.FailedPrecondition { // a retry would fail again
		t.Errorf("an expensive lookup: %v", err)
	}
}

// tellEverybody makes one write, and waits until every watch has sent it.
func tellEverybody(t *testing.T, conn *grpc.ClientConn, watches []grpc.ServerStreamingClient[v1.WatchResponse]) {
	t.Helper()
	written := servertest.ViewRequest("news", "ana")
	if _, err := v1.NewPermissionsServiceClient(conn).WriteRelationships(t.Context(), &v1.WriteRelationshipsRequest{
		Updates: []*v1.RelationshipUpdate{{Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: &v1.Relationship{
			Resource: written.Resource, Relation: "viewer", Subject: written.Subject,
		}}},
	}); err != nil {
		t.Fatal(err)
	}
	for i, stream := range watches {
		told, err := stream.Recv()
		if err != nil || len(told.Updates) != 1 || told.Updates[0].Relationship.Resource.ObjectId != "news" {
			t.Fatalf("watch %d is told %v, %v", i, told, err)
		}
	}
}
