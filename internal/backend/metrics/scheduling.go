package metrics

import (
	"context"
	"runtime"
	"time"
)

const (
	// probeInterval is no divisor of 100 ms, the usual period of a CPU quota.
	probeInterval = 47 * time.Millisecond

	// maxMissedProbes bounds the weight of one suspension of the process.
	maxMissedProbes = 200
)

// ProbeScheduling measures until ctx ends how long a request would wait before its handler starts.
// Go's own scheduling latency omits the time until a busy process notices an event, and the time
// for which the operating system withholds the CPU.
func (m *Set) ProbeScheduling(ctx context.Context) {
	// A timer's goroutine runs next, while that of a request joins the run queue.
	probeScheduling(ctx, runtime.Gosched, func(delay time.Duration) { m.scheduling.Observe(delay.Seconds()) })
}

// probeScheduling also reports the probes that were due during a delay, as requests keep arriving.
func probeScheduling(ctx context.Context, queue func(), report func(time.Duration)) {
	due := time.Now().Add(probeInterval)
	timer := time.NewTimer(probeInterval)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
		case <-ctx.Done():
			return
		}
		queue()
		delay := min(time.Since(due), maxMissedProbes*probeInterval)
		for ; delay >= 0; delay -= probeInterval {
			report(delay)
		}
		due = time.Now().Add(-delay)
		timer.Reset(-delay)
	}
}
