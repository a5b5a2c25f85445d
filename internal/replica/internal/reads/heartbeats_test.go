package reads

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// simulatedVoters respond to heartbeats after their latency. A negative one fails at once.
type simulatedVoters struct {
	heartbeats
	servers []raft.Server
	latency [2]atomic.Int64
	asked   [2]atomic.Int64
}

func newSimulatedVoters() *simulatedVoters {
	v := &simulatedVoters{servers: []raft.Server{{ID: "a"}, {ID: "b"}}}
	v.send = func(to raft.Server, _ uint64) (bool, error) {
		i := slices.Index(v.servers, to)
		v.asked[i].Add(1)
		latency := time.Duration(v.latency[i].Load())
		if latency < 0 {
			return false, errors.New("connection refused")
		}
		time.Sleep(latency)
		return true, nil
	}
	return v
}

func (v *simulatedVoters) confirm(t *testing.T) error {
	return awaitHeartbeats(t.Context(), v.ranked(v.servers, v.servers, 1), 1, time.Second)
}

// TestLeaderPrefersTheFastestVoter runs on the fake clock, so latencies are exact.
func TestLeaderPrefersTheFastestVoter(t *testing.T) {
	const near, far, paused, down = 200 * time.Microsecond, time.Millisecond, 10 * time.Second, -1
	synctest.Test(t, func(t *testing.T) {
		v := newSimulatedVoters()
		defer v.close()
		for _, phase := range []struct {
			name    string
			latency [2]time.Duration
			fastest int
		}{
			{"the first is far", [2]time.Duration{far, near}, 1},
			{"they swap", [2]time.Duration{near, far}, 0},
			{"the preferred one is down", [2]time.Duration{down, far}, 1},
			{"it is back", [2]time.Duration{near, far}, 0},
			{"it is paused", [2]time.Duration{paused, far}, 1},
		} {
			for i, latency := range phase.latency {
				v.latency[i].Store(int64(latency))
				v.asked[i].Store(0)
			}
			const reads = 2000
			best := phase.latency[phase.fastest]
			slower := 0
			for range reads {
				began := time.Now()
				if err := v.confirm(t); err != nil {
					t.Fatalf("%s: %v", phase.name, err)
				}
				took := time.Since(began)
				if took > spareDelay+best {
					t.Fatalf("%s: a read took %v", phase.name, took)
				}
				if took > best {
					slower++
				}
			}
			if other := v.asked[1-phase.fastest].Load(); slower > reads/10 || other > reads/10 {
				t.Errorf("%s: of %d reads, %d took longer than %v, and %d asked the other voter", phase.name, reads, slower, best, other)
			}
		}
		for _, s := range v.senders {
			s.mu.Lock()
			if len(s.waiting) > 0 {
				t.Errorf("%d ended confirmations wait for voter %s", len(s.waiting), s.to.ID)
			}
			s.mu.Unlock()
		}
	})
}

// TestConfirmationsEnd: none waits longer than its timeout, or for a sender that has stopped.
func TestConfirmationsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := newSimulatedVoters()
		v.latency[0].Store(int64(time.Minute))
		v.latency[1].Store(int64(time.Minute))
		if v.confirm(t) == nil {
			t.Error("paused voters have confirmed a read")
		}
		var running sync.WaitGroup
		for range 3 {
			running.Go(func() {
				began := time.Now()
				if err := v.confirm(t); err == nil || time.Since(began) >= time.Second {
					t.Errorf("after %v: %v", time.Since(began), err)
				}
			})
		}
		time.Sleep(10 * time.Millisecond)
		v.close()
		running.Wait()
		if v.confirm(t) == nil {
			t.Error("a read was confirmed after close")
		}
	})
}
