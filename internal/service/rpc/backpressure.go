package rpc

import (
	"runtime"
	"runtime/metrics"
	"sync"
	"time"

	"google.golang.org/grpc/peer"

	"github.com/pemba-authz/pemba/internal/lib/fairqueue"
	"github.com/pemba-authz/pemba/internal/lib/pipe"
)

const (
	burstCalls  = 8 // from one connection within burstWindow
	burstWindow = time.Millisecond

	// A run queue longer than overloadQueue is held at targetQueue for overloadPeriod. Both count
	// goroutines per processor. Under a lighter load, delays would only cost throughput.
	overloadQueue  = 64
	targetQueue    = 8
	overloadPeriod = 250 * time.Millisecond

	// maxBurstDelay keeps a connection from starving if other work fills the run queue.
	maxBurstDelay = 20 * time.Millisecond
)

// backpressure delays bursts of calls while the processors are saturated. gRPC starts a goroutine
// for each call that it reads, and a check never blocks, so thousands would otherwise wait in Go's
// run queue, ahead of other callers and out of reach of package turns. Instead they stay in the
// buffers of their own connection.
type backpressure struct {
	runQueue func() int

	mu         sync.Mutex
	overloaded time.Time
	since      time.Time
	calls      map[*peer.Peer]int // in the current window
}

// wait runs in the goroutine that reads the connection, before each call. A pipe is never delayed,
// because all HTTP clients share it.
func (b *backpressure) wait(conn *peer.Peer) {
	now := time.Now()
	if conn.Addr == pipe.Addr || b.count(conn, now)%burstCalls != 0 || !b.saturated() {
		return
	}
	runtime.Gosched() // usually enough for a single connection, and it leaves no processor idle
	for time.Since(now) < maxBurstDelay && b.saturated() {
		time.Sleep(burstWindow) // Go polls the network when its run queue is empty
	}
}

func (b *backpressure) count(conn *peer.Peer, now time.Time) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	if now.Sub(b.since) >= burstWindow {
		b.since = now
		b.calls = map[*peer.Peer]int{}
	}
	b.calls[conn]++
	return b.calls[conn]
}

func (b *backpressure) saturated() bool {
	length := b.runQueue()
	now := time.Now()
	b.mu.Lock()
	defer b.mu.Unlock()
	if length > overloadQueue {
		b.overloaded = now
	}
	return length >= targetQueue && now.Sub(b.overloaded) < overloadPeriod
}

func runQueueLength() int {
	sample := []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}}
	metrics.Read(sample)
	return int(sample[0].Value.Uint64()) / fairqueue.Processors()
}
