package servecmd

import (
	"context"
	"math"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv"
)

func TestHeadroomIsBounded(t *testing.T) {
	for _, limit := range []int64{0, 128 << 20, 1 << 30, 20 << 30, math.MaxInt64} {
		for live := int64(1 << 20); live < 4<<30; live += live / 7 {
			growth := live * int64(gcPercent(live, limit)) / 100
			if growth < live || growth > max(live, min(limit/8, 512<<20)) {
				t.Errorf("with a limit of %d, a heap of %d may grow by %d", limit, live, growth)
			}
		}
	}
}

func TestHeadroomFollowsTheHeap(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(defaultGCPercent))
	isRaised := func() bool {
		runtime.GC()
		sample := []metrics.Sample{{Name: "/gc/gogc:percent"}}
		metrics.Read(sample)
		return sample[0].Value.Uint64() > defaultGCPercent
	}
	isDefault := func() bool { return !isRaised() }
	ctx, stop := context.WithCancel(t.Context())
	defer stop()

	t.Setenv("GOGC", "100")
	keepHeadroom(ctx, math.MaxInt64)
	for range 10 {
		if isRaised() {
			t.Fatal("GOGC was overridden")
		}
	}

	t.Setenv("GOGC", "")
	headroom := 3 * liveBytes()
	keepHeadroom(ctx, headroomDivisor*headroom)
	testenv.Eventually(t, "a small heap has headroom", isRaised)
	large := make([]byte, headroom)
	testenv.Eventually(t, "a large heap has none", isDefault)
	runtime.KeepAlive(large)
	testenv.Eventually(t, "the headroom returns", isRaised)
	stop()
	testenv.Eventually(t, "the headroom ends with the server", isDefault)
}
