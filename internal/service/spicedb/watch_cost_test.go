package spicedb_test

import (
	"context"
	"runtime"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

func TestWatchCostIsIndependentOfRevisionSize(t *testing.T) {
	var allocations [2]float64
	var held [2]int64
	for i, size := range []string{"5000", "20000"} {
		h := servertest.StartWithDefaultThresholds(t, func(c *server.Config) { c.Limits.Updates = 20_000 })
		h.WriteSchema(servertest.WatchSchema)
		h.Write(numbered(size, "document:a-long-name-that-fills-the-window-of-a-stream-%d#viewer@user:anne")...)
		from := h.Head()
		h.RemoveAll(t, "document") // one revision
		unrelated := servertest.WatchEverything(from)
		unrelated.OptionalObjectTypes = []string{"user"}
		allocations[i] = testing.AllocsPerRun(5, func() {
			if got, err := h.Watched(t, unrelated, servertest.ToHead(h.Head())); err != nil || len(got[0].Updates) > 0 {
				t.Fatal(got, err)
			}
		})
		held[i] = heldByStalledWatch(t, h, from)
	}
	if allocations[1] > allocations[0]+5000 {
		t.Errorf("an unrelated watch makes %v allocations", allocations)
	}
	if held[1] > held[0]+1<<20 {
		t.Errorf("a stalled watch holds %v bytes", held)
	}
}

// heldByStalledWatch returns the heap of a watch whose client reads only the first response.
func heldByStalledWatch(t *testing.T, h *servertest.Harness, from string) int64 {
	t.Helper()
	live := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.GC() // empties the pools
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	const watches = 20
	conn := h.Dial(grpc.WithStaticStreamWindowSize(64 << 10)) // a growing window would take the whole revision
	before := live()
	for range watches {
		stream, err := v1.NewWatchServiceClient(conn).Watch(ctx, servertest.WatchEverything(from))
		if err != nil {
			t.Fatal(err)
		}
		if resp, err := stream.Recv(); len(resp.GetUpdates()) != 1000 {
			t.Fatalf("%d updates, %v", len(resp.GetUpdates()), err)
		}
	}
	return (live() - before) / watches
}
