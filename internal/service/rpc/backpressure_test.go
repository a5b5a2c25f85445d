package rpc

import (
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/peer"

	"github.com/pemba-authz/pemba/internal/lib/fairqueue"
	"github.com/pemba-authz/pemba/internal/lib/pipe"
)

func TestBackpressureDelaysOnlyBursts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const overload = overloadQueue + 1
		b := &backpressure{}
		busy, quiet := &peer.Peer{Addr: &net.TCPAddr{}}, &peer.Peer{Addr: &net.TCPAddr{}}
		for _, c := range []struct {
			name             string
			conn             *peer.Peer
			calls, queue     int
			gap, lasts, want time.Duration
		}{
			{"moderate load", busy, 10*burstCalls - 1, overloadQueue, 0, time.Hour, 0},
			{"beside a burst", quiet, burstCalls - 1, overload, 0, time.Hour, 0},
			{"steady calls", quiet, 100, overload, burstWindow, time.Hour, 0},
			{"pipe", &peer.Peer{Addr: pipe.Addr}, 100, overload, 0, time.Hour, 0},
			{"lasting overload", busy, 2 * burstCalls, overload, 0, time.Hour, 2 * maxBurstDelay},
			{"draining", busy, burstCalls, targetQueue, 0, 3 * burstWindow, 3 * burstWindow},
			{"idle", quiet, 1, 0, overloadPeriod, 0, 0},
			{"moderate load again", busy, 100, overloadQueue, 0, time.Hour, 0},
		} {
			idleAt := time.Now().Add(c.lasts)
			b.runQueue = func() int {
				if time.Now().Before(idleAt) {
					return c.queue
				}
				return 0
			}
			var delay time.Duration
			for range c.calls {
				time.Sleep(c.gap)
				began := time.Now()
				b.wait(c.conn)
				delay += time.Since(began)
			}
			if delay != c.want {
				t.Errorf("%s: delayed for %v, want %v", c.name, delay, c.want)
			}
		}
	})
}

func TestRunQueueLength(t *testing.T) {
	await := func(want bool) {
		for deadline := time.Now().Add(30 * time.Second); (runQueueLength() > targetQueue) != want; runtime.Gosched() {
			if time.Now().After(deadline) {
				t.Errorf("the run queue has the length %d; want long: %t", runQueueLength(), want)
				return
			}
		}
	}
	var stop atomic.Bool
	var running sync.WaitGroup
	for range 4 * targetQueue * fairqueue.Processors() {
		running.Go(func() {
			for !stop.Load() {
				runtime.Gosched()
			}
		})
	}
	await(true)
	stop.Store(true)
	running.Wait()
	await(false)
}
