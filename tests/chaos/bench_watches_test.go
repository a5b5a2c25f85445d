//go:build linux

package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

const (
	importWatches  = 200
	watchedImport  = 250_000 // relationships
	watchMemoryMiB = 512
)

// BenchmarkWatchedImport sends one large revision to many watches, of which every fifth is slow.
// It fails if the node exceeds its memory limit, or a check or a watch fails.
func BenchmarkWatchedImport(b *testing.B) {
	for b.Loop() {
		c := newCluster(b, setting{nodes: 1, plain: true, args: []string{"--memory-limit", fmt.Sprint(watchMemoryMiB, "MiB")}})
		written, err := c.clients[0].WriteSchema(b.Context(), &v1.WriteSchemaRequest{Schema: schemaOf("first", 0)})
		if err != nil {
			b.Fatal(err)
		}
		load, ctx := errgroup.WithContext(b.Context())
		for i := range importWatches {
			stream := c.openWatch(ctx, b, written.WrittenAt)
			load.Go(func() error { return receiveImport(ctx, stream, i%5 == 0) })
		}
		load.Go(func() error { return importUUIDs(ctx, c.clients[0]) })
		var observers errgroup.Group
		var peak, checks int
		observers.Go(func() (err error) {
			peak, err = c.nodes[0].peakAnonymousMiB(ctx)
			return err
		})
		observers.Go(func() (err error) {
			for r := relationship("flag:1", "p"); err == nil && wait(ctx, 10*time.Millisecond) == nil; checks++ {
				_, err = c.clients[0].CheckPermission(b.Context(), &v1.CheckPermissionRequest{Resource: r.Resource, Permission: "lit", Subject: r.Subject})
			}
			return err
		})
		if failed, refused := load.Wait(), observers.Wait(); failed != nil || refused != nil || peak >= watchMemoryMiB {
			b.Fatalf("peak of %d MiB; import and watches: %v; checks: %v", peak, failed, refused)
		}
		b.ReportMetric(float64(peak), "MiB-peak")
		b.ReportMetric(float64(checks), "checks")
	}
}

// openWatch starts a watch on a connection of its own.
func (c *cluster) openWatch(ctx context.Context, b *testing.B, from *v1.ZedToken) grpc.ClientStream {
	b.Helper()
	conn, err := dial(c.nodes[0].grpc())
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = conn.Close() })
	stream, err := newClient(conn).Watch(ctx, &v1.WatchRequest{OptionalStartCursor: from}, grpc.ForceCodec(updateCounter{}))
	if err == nil {
		_, err = stream.Header()
	}
	if err != nil {
		b.Fatal(err)
	}
	return stream
}

// updateCounter is a codec that only counts updates, so that clients are faster than the server.
type updateCounter struct{}

func (updateCounter) Name() string                  { return "proto" }
func (updateCounter) Marshal(v any) ([]byte, error) { return proto.Marshal(v.(proto.Message)) }

func (updateCounter) Unmarshal(data []byte, count any) error {
	for len(data) > 0 {
		field, _, n := protowire.ConsumeField(data)
		if n < 0 {
			return protowire.ParseError(n)
		}
		if data = data[n:]; field == 1 { // WatchResponse.updates
			*count.(*int)++
		}
	}
	return nil
}

func receiveImport(ctx context.Context, stream grpc.ClientStream, slow bool) (err error) {
	for received := 0; received != watchedImport && err == nil; {
		if err = stream.RecvMsg(&received); err == nil && slow && received <= watchedImport/10 {
			err = wait(ctx, time.Second)
		}
	}
	return err
}

func importUUIDs(ctx context.Context, c *client) error {
	uuid := func() string {
		return fmt.Sprintf("%08x-%04x-4%03x-8%03x-%012x", rand.Uint32(), rand.N(1<<16), rand.N(1<<12), rand.N(1<<12), rand.Int64N(1<<48))
	}
	stream, err := c.ImportBulkRelationships(ctx)
	if err != nil {
		return err
	}
	const message = 1000
	for range watchedImport / message {
		r := &v1.ImportBulkRelationshipsRequest{}
		for range message {
			r.Relationships = append(r.Relationships, relationship("flag:"+uuid(), uuid()))
		}
		if stream.Send(r) != nil {
			break // CloseAndRecv says why
		}
	}
	_, err = stream.CloseAndRecv()
	return err
}

// peakAnonymousMiB samples the memory that the kernel cannot reclaim, until ctx ends.
func (n *node) peakAnonymousMiB(ctx context.Context) (peak int, _ error) {
	for wait(ctx, 5*time.Millisecond) == nil {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.pid()))
		if err != nil {
			return 0, err
		}
		var kib int
		_, rest, _ := strings.Cut(string(text), "RssAnon:")
		if _, err := fmt.Sscan(rest, &kib); err != nil {
			return 0, err
		}
		peak = max(peak, kib>>10)
	}
	return peak, nil
}
