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

	"github.com/pemba-authz/pemba/internal/pipe"
	"github.com/pemba-authz/pemba/server/turns"
)

func TestBackpressureDelaysOnlyBursts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var idleAt time.Time
		b := &backpressure{saturated: func() bool { return time.Now().Before(idleAt) }}
		busy, quiet := &peer.Peer{Addr: &net.TCPAddr{}}, &peer.Peer{Addr: &net.TCPAddr{}}
		for _, c := range []struct {
			name                  string
			conn                  *peer.Peer
			calls                 int
			gap, saturation, want time.Duration
		}{
			{"idle server", busy, 10*burstCalls - 1, 0, 0, 0},
			{"beside a burst", quiet, burstCalls - 1, 0, time.Hour, 0},
			{"steady calls", quiet, 100, burstWindow, time.Hour, 0},
			{"pipe", &peer.Peer{Addr: pipe.Addr}, 100, 0, time.Hour, 0},
			{"brief saturation", busy, burstCalls, 0, 3 * burstWindow, 3 * burstWindow},
			{"lasting saturation", busy, 2 * burstCalls, 0, time.Hour, 2 * maxBurstDelay},
		} {
			idleAt = time.Now().Add(c.saturation)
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

func TestRunQueueFull(t *testing.T) {
	await := func(want bool) {
		for deadline := time.Now().Add(30 * time.Second); runQueueFull() != want; runtime.Gosched() {
			if time.Now().After(deadline) {
				t.Errorf("runQueueFull never returned %t", want)
				return
			}
		}
	}
	var stop atomic.Bool
	var running sync.WaitGroup
	for range 4 * maxRunnable * turns.Processors() {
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
