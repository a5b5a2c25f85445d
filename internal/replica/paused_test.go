package replica

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pemba-authz/pemba/internal/replica/internal/clocks"
)

// pauseProcess makes a member notice a pause that ends now.
func pauseProcess(r *Replica) {
	var elapsed time.Duration
	pauses := clocks.NewPauses(func() time.Duration { return elapsed })
	stopped := make(chan struct{})
	close(stopped)
	pauses.Run(stopped)
	elapsed = time.Minute
	synctest.Wait()
	r.pauses = pauses
}

func TestPausedMemberAppliesNoEarlierWrite(t *testing.T) {
	for _, role := range []string{"leader", "follower", "busy follower"} {
		grouped(t, func(t *testing.T, g *group) {
			g.found(3)
			before := propose(t, g.leader(), Proposal{Tx: schemaOf(testSchema)})
			r := g.follower()
			switch role {
			case "leader":
				r = g.leader()
			case "busy follower": // it forwards in batches
				r.forwarding.calls = maxForwardCalls
			}
			grant := Proposal{Tx: touch(t, "document:a#viewer@user:anne")}
			sent := WithArrival(t.Context())
			pauseProcess(r)
			began := time.Now()
			_, err := r.Propose(sent, grant)
			if refusal, ok := errors.AsType[*UnavailableError](err); !ok || !refusal.Paused || refusal.MayApply || time.Since(began) > time.Second {
				t.Errorf("%s: %v after %v, want a refusal without retries", role, err, time.Since(began))
			}
			time.Sleep(3 * time.Second)
			if head := g.leader().Head(); head != before.Revision {
				t.Errorf("%s: revision %d follows %d", role, head, before.Revision)
			}
			if _, err := r.Propose(WithArrival(t.Context()), grant); err != nil {
				t.Errorf("%s: a later write: %v", role, err)
			}
		})
	}
}

// The follower's caller may have left while the write waited in the leader's socket.
func TestPausedLeaderReturnsForwardedWrites(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.found(3)
		propose(t, g.leader(), Proposal{Tx: schemaOf(testSchema)})
		follower := g.follower()
		before := follower.forwarded.Load()
		pauseProcess(g.leader())
		propose(t, follower, Proposal{Tx: touch(t, "document:a#viewer@user:anne")})
		if sent := follower.forwarded.Load() - before; sent < 2 {
			t.Errorf("the write was sent %d times, want it returned and sent again", sent)
		}
	})
}

func TestLongCallsOutlastAPause(t *testing.T) {
	for _, role := range []string{"only member", "leader", "follower", "busy follower"} {
		for _, call := range []string{"stream", "second transaction", "abandoned stream"} {
			grouped(t, func(t *testing.T, g *group) {
				if role == "only member" {
					g.found(1)
				} else {
					g.found(3)
				}
				r := g.leader()
				if strings.HasSuffix(role, "follower") {
					r = g.follower()
				}
				if role == "busy follower" {
					r.forwarding.calls = maxForwardCalls
				}
				ctx, cancel := context.WithCancel(WithArrival(t.Context()))
				defer cancel()
				if call == "second transaction" {
					ctx = context.WithValue(ctx, ReceiptKey{}, &Receipt{})
				} else {
					ctx = context.WithValue(ctx, StreamKey{}, true)
				}
				before, err := r.Propose(ctx, Proposal{Tx: schemaOf(testSchema)})
				if err != nil {
					t.Fatal(err)
				}
				pauseProcess(r)
				abandoned := call == "abandoned stream"
				if abandoned { // the server reads the cancellation within the backlog
					time.AfterFunc(400*time.Millisecond, cancel)
				}
				_, err = r.Propose(ctx, Proposal{Tx: touch(t, "document:a#viewer@user:anne")})
				time.Sleep(3 * time.Second)
				applied := g.leader().Head() != before.Revision
				if applied == abandoned || (err != nil) != abandoned {
					t.Errorf("%s, %s: applied: %t, error: %v", role, call, applied, err)
				}
			})
		}
	}
}
