package replica

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
	"github.com/pemba-authz/pemba/server/store"
)

// throttledWrites makes writes of a chosen cost. In a bubble, only waiting takes time.
type throttledWrites struct {
	t    *testing.T
	next atomic.Int64
}

// write returns the latency of a write that the throttle delays for about cost.
func (w *throttledWrites) write(ctx context.Context, r *Replica, cost time.Duration) time.Duration {
	const idBytes = 500
	texts := make([]string, max(int(cost.Seconds()*throttledBytesPerSecond/idBytes), 1))
	for i := range texts {
		texts[i] = fmt.Sprintf("document:%0*d#viewer@user:anne", idBytes, w.next.Add(1))
	}
	began := time.Now()
	if _, err := r.Propose(ctx, Proposal{Tx: touch(w.t, texts...)}); err != nil {
		w.t.Errorf("a write of %d relationships: %v", len(texts), err)
	}
	return time.Since(began)
}

// expect makes a write that costs two seconds.
func (w *throttledWrites) expect(r *Replica, throttled bool, when string) {
	w.t.Helper()
	if took := w.write(w.t.Context(), r, 2*time.Second); took >= 2*time.Second != throttled {
		w.t.Errorf("%s, a large write took %v", when, took)
	}
}

// lowOnMemory returns once the member has reported a shortage. The result ends it.
func lowOnMemory(t *testing.T, r *Replica) *atomic.Bool {
	low := new(atomic.Bool)
	r.WatchMemory(low.Load)
	time.Sleep(time.Second)
	low.Store(true)
	propose(t, r, Proposal{Tx: schemaOf(testSchema)}) // only a write makes a member sample its memory
	time.Sleep(2 * memorySampleEvery)
	return low
}

func TestAnyMemberThrottlesLargeWrites(t *testing.T) {
	for name, member := range map[string]func(*group) *Replica{"leader": (*group).leader, "follower": (*group).follower} {
		t.Run(name, func(t *testing.T) {
			grouped(t, func(t *testing.T, g *group) {
				g.found(3)
				w := throttledWrites{t: t}
				low := lowOnMemory(t, member(g))
				w.expect(g.leader(), true, "on the leader")
				w.expect(g.follower(), true, "on a follower")

				time.AfterFunc(time.Second, func() { low.Store(false) })
				if took := w.write(t.Context(), g.leader(), 5*time.Second); took > 3*time.Second {
					t.Errorf("a write waited for %v, although the shortage had ended", took)
				}
				w.expect(g.leader(), false, "after the shortage")
				g.same()
			})
		})
	}
}

func TestThrottleIsSharedFairly(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.found(3)
		leader := g.leader()
		w := throttledWrites{t: t}
		lowOnMemory(t, g.follower())
		const imports, cost = 4, 3 * time.Second
		began := time.Now()
		var running sync.WaitGroup
		for range imports {
			running.Go(func() { w.write(t.Context(), leader, cost) })
		}
		time.Sleep(time.Second)
		if waiting := leader.Status().WaitingWrites; waiting != imports {
			t.Errorf("%d of %d writes are reported as waiting", waiting, imports)
		}
		if took := w.write(t.Context(), g.follower(), 0); took >= maxThrottleTurn {
			t.Errorf("a small write waited for %v", took)
		}
		if took := w.write(t.Context(), g.follower(), 2*maxThrottleTurn); took > cost/2 {
			t.Errorf("a write of moderate size waited for %v", took)
		}
		hurried, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		w.write(hurried, g.follower(), cost)
		running.Wait()
		if took := time.Since(began); took < imports*cost {
			t.Errorf("parallel writes took only %v", took)
		}
	})
}

func TestThrottleReleasesWritesOneByOne(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.found(3)
		leader := g.leader()
		w := throttledWrites{t: t}
		low := lowOnMemory(t, g.follower())
		time.AfterFunc(time.Second, func() { low.Store(false) })
		latencies := make([]time.Duration, 4)
		var running sync.WaitGroup
		for i := range latencies {
			running.Go(func() { latencies[i] = w.write(t.Context(), leader, 4*time.Second) })
		}
		running.Wait()
		slices.Sort(latencies)
		for i := 1; i < len(latencies); i++ {
			if latencies[i]-latencies[i-1] < 2*memorySampleEvery {
				t.Errorf("writes were released too fast for another report to stop them: %v", latencies)
			}
		}
	})
}

func TestDeleteInPartsIsThrottled(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.found(3)
		follower := g.follower()
		lowOnMemory(t, g.leader())
		const part = 200
		texts := make([]string, 2*part)
		for i := range texts {
			texts[i] = fmt.Sprintf("document:d%d#viewer@user:anne", i)
		}
		propose(t, follower, Proposal{Tx: touch(t, texts...)})
		tx := store.Transaction{Deletes: []store.FilterDelete{{Filter: store.Filter{ResourceType: "document"}, Limit: part, Partial: true}}}
		for _, more := range []bool{true, false} {
			began := time.Now()
			result := propose(t, follower, Proposal{Tx: tx})
			took := time.Since(began)
			if result.Deleted != part || result.More != more || took >= maxThrottleTurn != more {
				t.Errorf("deleting %d with More %v took %v", result.Deleted, result.More, took)
			}
		}
	})
}

func TestLastingShortageStopsThrottling(t *testing.T) {
	log := &sharedLog{}
	grouped(t, func(t *testing.T, g *group) {
		c := g.config("alone", 1)
		c.Logger = slog.New(slog.NewTextHandler(log, nil))
		g.open(c)
		r := g.leader()
		w := throttledWrites{t: t}
		low := lowOnMemory(t, r)
		w.expect(r, true, "at first")
		time.Sleep(maxShortage)
		for range 2 {
			w.expect(r, false, "during a lasting shortage")
			time.Sleep(lastingShortageSampleEvery)
		}

		low.Store(false)
		time.Sleep(lastingShortageSampleEvery + time.Second)
		low.Store(true)
		w.write(t.Context(), r, 0)
		time.Sleep(2 * memorySampleEvery)
		w.expect(r, true, "in the next shortage")
	})
	for _, want := range []string{"member=alone", "no longer throttles writes"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log lacks %q:\n%s", want, log)
		}
	}
}

func TestOnlyRunningMembersThrottle(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.found(3)
		leader := g.leader()
		follower := g.follower()
		w := throttledWrites{t: t}
		lowOnMemory(t, follower)
		g.kill(follower)
		time.Sleep(shortageLease)
		w.expect(leader, false, "after the member has failed")

		if _, err := (service{r: leader}).Throttle(t.Context(), &peerv1.ThrottleRequest{Id: "removed"}); err != nil {
			t.Fatal(err)
		}
		if s := leader.throttle.current(); s != nil {
			t.Errorf("a node outside the cluster throttles it: %+v", s)
		}
	})
}
