package replica

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/replica/internal/writegate"
	"github.com/pemba-authz/pemba/internal/store"
	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// throttledWrites makes writes of a chosen cost. In a bubble, only waiting takes time.
type throttledWrites struct {
	t    *testing.T
	next atomic.Int64
}

// write returns the latency of a write that, during a shortage, delays the next for about cost.
func (w *throttledWrites) write(ctx context.Context, r *Replica, cost time.Duration) time.Duration {
	const idBytes = 500
	texts := make([]string, max(int(cost.Seconds()*writegate.Unit/idBytes), 1))
	for i := range texts {
		texts[i] = fmt.Sprintf("document:%0*d#viewer@user:anne", idBytes, w.next.Add(1))
	}
	began := time.Now()
	if _, err := r.Propose(ctx, Proposal{Tx: touch(w.t, texts...)}); err != nil {
		w.t.Errorf("a write of %d relationships: %v", len(texts), err)
	}
	return time.Since(began)
}

// expect makes two writes, of which a shortage delays the second.
func (w *throttledWrites) expect(r *Replica, throttled bool, when string) {
	w.t.Helper()
	w.write(w.t.Context(), r, 2*time.Second)
	if took := w.write(w.t.Context(), r, 2*time.Second); took >= shortageLease/2 != throttled {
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

func TestAnyVoterThrottlesLargeWrites(t *testing.T) {
	for name, member := range map[string]func(*group) *Replica{"leader": (*group).leader, "follower": (*group).follower} {
		t.Run(name, func(t *testing.T) {
			grouped(t, func(t *testing.T, g *group) {
				g.found(3)
				w := throttledWrites{t: t}
				low := lowOnMemory(t, member(g))
				w.expect(g.leader(), true, "on the leader")
				w.expect(g.follower(), true, "on a follower")

				w.write(t.Context(), g.leader(), 5*time.Second)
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

func TestShortageDelaysOnlyLargeDeletes(t *testing.T) {
	for _, c := range []struct {
		kind    writegate.Kind
		size    int
		outcome store.Outcome
		delays  bool
	}{
		{writegate.Medium, 50_000, store.Outcome{Created: 1000}, true},
		{writegate.Medium, 50_000, store.Outcome{Deleted: 1000}, false},
		{writegate.FilterRevocation, 100, store.Outcome{Deleted: 1000, More: true}, false},
		{writegate.Bulk, 100, store.Outcome{Deleted: 10_000, More: true}, true},
		{writegate.Bulk, 100, store.Outcome{Deleted: 10_000}, false},
	} {
		if got := retainedBytes(c.kind, c.size, &applied{outcome: c.outcome}); got > 0 != c.delays {
			t.Errorf("%+v retains %d bytes", c, got)
		}
	}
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

func TestOnlyRunningVotersThrottle(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.found(3)
		leader := g.leader()
		follower := g.follower()
		w := throttledWrites{t: t}
		lowOnMemory(t, follower)
		g.kill(follower)
		time.Sleep(shortageLease)
		w.expect(leader, false, "after the member has failed")

		c := g.config("reader", 0)
		c.NonVoter = true
		c.Join = []string{leader.config.Network.Address()}
		reader := g.open(c)
		time.Sleep(10 * time.Second)
		if _, joined := leader.node.server(reader.id); !joined {
			t.Fatal("the read replica has not joined")
		}
		for _, id := range []string{"removed", string(reader.id)} {
			if _, err := (service{r: leader}).Throttle(t.Context(), &peerv1.ThrottleRequest{Id: id}); err != nil {
				t.Fatal(err)
			}
			w.expect(leader, false, "after a report of "+id)
		}
	})
}
