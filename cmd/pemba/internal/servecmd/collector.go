package servecmd

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// Bounds of the headroom: how much a small heap may grow between two garbage collections.
const (
	maxHeadroom     = 512 << 20
	headroomDivisor = 8 // of the memory limit
)

// Values of GOGC. It moves in steps, because each change stops all goroutines.
const (
	defaultGCPercent = 100
	maxGCPercent     = 400
	gcPercentStep    = 50
)

// keepHeadroom makes collections of a small heap rarer until ctx ends, because each delays checks.
// Unlike a high GOGC, it adds nothing to a large heap. A limit of 0 allows no headroom.
func keepHeadroom(ctx context.Context, memoryLimit int64) {
	if os.Getenv("GOGC") != "" {
		return
	}
	var adjust func(current int)
	adjust = func(current int) {
		if ctx.Err() != nil {
			debug.SetGCPercent(defaultGCPercent)
			return
		}
		next := gcPercent(liveBytes(), memoryLimit)
		if next != current {
			debug.SetGCPercent(next)
		}
		afterCollection(adjust, next)
	}
	afterCollection(adjust, defaultGCPercent)
}

func afterCollection(run func(int), argument int) {
	runtime.AddCleanup(new(*byte), run, argument) // an object without a pointer could share its block with a live one
}

// liveBytes returns the size to which the runtime applies GOGC.
func liveBytes() (size int64) {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/stack:bytes"}, {Name: "/gc/scan/globals:bytes"}}
	metrics.Read(samples)
	for _, sample := range samples {
		size += int64(sample.Value.Uint64())
	}
	return size
}

func gcPercent(live, memoryLimit int64) int {
	percent := 100 * min(maxHeadroom, memoryLimit/headroomDivisor) / max(live, 1)
	return int(min(max(percent-percent%gcPercentStep, defaultGCPercent), maxGCPercent))
}
