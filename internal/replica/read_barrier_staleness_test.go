package replica

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/store"
)

// TestStaleReads disconnects a member, removes somebody's access, and asks the
// member. It may answer only as long as its state is new enough, and again after it
// has caught up.
func TestStaleReads(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.found(3)
		const rel = "document:a#viewer@user:anne"
		propose(t, g.leader(), Proposal{Tx: schemaOf(testSchema)})
		wrote := propose(t, g.leader(), Proposal{Tx: touch(t, rel)})
		cut := g.follower()
		read := func(c Consistency) (granted bool, age time.Duration, err error) {
			sn, err := cut.Snapshot(t.Context(), c)
			if err != nil {
				return false, 0, err
			}
			defer sn.Close()
			r := relationship(t, rel)
			_, granted, err = sn.Find(r.Resource, r.Relation, r.Subject)
			return granted, sn.Age(), err
		}
		if granted, age, err := read(Consistency{AtLeastAsFresh, wrote.Token}); !granted || err != nil || age < 0 || age > 2*freshEvery {
			t.Fatalf("before: %t, %v old, %v", granted, age, err)
		}
		g.ether.isolate(cut.config.Network.Address(), true)
		away := time.Now()
		propose(t, g.leader(), Proposal{Tx: removal(t, rel)})
		last := time.Duration(0)
		for range 200 {
			granted, age, err := read(Consistency{})
			if err != nil {
				break
			}
			if last = time.Since(away); !granted || age > DefaultMaxStaleness {
				t.Fatalf("after %v: %t, %v old", last, granted, age)
			}
			pause(t.Context(), 100*time.Millisecond)
		}
		if last < DefaultMaxStaleness-2*freshEvery || last > DefaultMaxStaleness {
			t.Errorf("it answered for %v", last)
		}
		for _, c := range []Consistency{{Mode: MinimizeLatency}, {AtLeastAsFresh, wrote.Token}, {Mode: FullyConsistent}} {
			var unavailable *UnavailableError
			began := time.Now()
			if _, _, err := read(c); !errors.As(err, &unavailable) || unavailable.RetryAfter == 0 {
				t.Errorf("%+v: %v", c, err)
			} else if unavailable.Stale != (c.Mode != FullyConsistent) {
				t.Errorf("%+v: Stale is %t: %v", c, unavailable.Stale, err)
			}
			if waited := time.Since(began); waited > 2*time.Second {
				t.Errorf("%+v: that was said after %v", c, waited)
			}
		}
		if granted, age, err := read(Consistency{AtExactSnapshot, wrote.Token}); !granted || age >= 0 || err != nil {
			t.Errorf("at a revision that was named: %t, %v, %v", granted, age, err)
		}
		g.ether.isolate(cut.config.Network.Address(), false)
		g.until("it answers again", func() bool {
			granted, _, err := read(Consistency{})
			if granted {
				t.Fatal("what was taken away is granted")
			}
			return err == nil
		})
	})
}

// TestStaleAfterStart starts a member after access was removed while it was down.
// It does not know how long it was down, so its first answer must wait until it has
// caught up.
func TestStaleAfterStart(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.found(3)
		const rel = "document:a#viewer@user:anne"
		propose(t, g.leader(), Proposal{Tx: schemaOf(testSchema)})
		propose(t, g.leader(), Proposal{Tx: touch(t, rel)})
		away := g.follower()
		g.kill(away)
		propose(t, g.leader(), Proposal{Tx: removal(t, rel)})
		away = g.again(away)
		g.until("it answers", func() bool {
			sn, err := away.Snapshot(t.Context(), Consistency{})
			if err != nil {
				return false
			}
			defer sn.Close()
			r := relationship(t, rel)
			if _, granted, err := sn.Find(r.Resource, r.Relation, r.Subject); granted || err != nil {
				t.Fatalf("what was taken away: %t, %v", granted, err)
			}
			return true
		})
	})
}

// TestAnyAge checks that a member without a limit answers from a state of any age.
func TestAnyAge(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.found(3)
		r := g.follower()
		g.shut(r)
		r.config.MaxStaleness = -1
		r = g.again(r)
		g.until("it is ready", func() bool { return r.Lagging(0) == nil })
		g.ether.isolate(r.config.Network.Address(), true)
		pause(t.Context(), 2*time.Minute)
		sn, err := r.Snapshot(t.Context(), Consistency{})
		if err != nil {
			t.Fatal(err)
		}
		defer sn.Close()
		if sn.Age() < time.Minute {
			t.Errorf("it is %v old", sn.Age())
		}
		if err := r.Lagging(30 * time.Second); err == nil || !strings.Contains(err.Error(), "old") {
			t.Errorf("it is ready, or says %v", err)
		}
	})
}

// TestNoLeader takes away the majority. Writes and fresh reads must fail within
// seconds, and at once if the majority has been missing for long. Both must succeed
// when the others are back.
func TestNoLeader(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.found(3)
		propose(t, g.leader(), Proposal{Tx: schemaOf(testSchema)})
		left := g.follower()
		g.ether.isolate(left.config.Network.Address(), true)
		g.until("it has lost the leader", func() bool {
			id, _ := left.node.leader()
			return id == ""
		})
		for _, most := range []time.Duration{leastPatience + time.Second, 2 * time.Second} {
			began := time.Now()
			var unavailable *UnavailableError
			if _, err := left.Propose(t.Context(), Proposal{Tx: touch(t, "document:a#viewer@user:anne")}); !errors.As(err, &unavailable) {
				t.Errorf("a write: %v", err)
			}
			if took := time.Since(began); took > most {
				t.Errorf("a write was refused after %v; want %v", took, most)
			}
			began = time.Now()
			if _, err := left.Snapshot(t.Context(), Consistency{Mode: FullyConsistent}); !errors.As(err, &unavailable) {
				t.Errorf("a read: %v", err)
			}
			if took := time.Since(began); took > most {
				t.Errorf("a read was refused after %v; want %v", took, most)
			}
			pause(t.Context(), time.Minute)
		}
		g.ether.isolate(left.config.Network.Address(), false)
		g.until("it hears of the leader", func() bool { return left.Serving() == nil })
		propose(t, left, Proposal{Tx: touch(t, "document:a#viewer@user:anne")})
	})
}

// A write that was forwarded to a lost leader gets a full wait after that call has failed.
func TestNoLeaderAfterForwarding(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.found(3)
		propose(t, g.leader(), Proposal{Tx: schemaOf(testSchema)})
		left := g.follower()
		time.Sleep(time.Second) // without the schema, the follower would not forward the write
		g.ether.isolate(left.config.Network.Address(), true)
		defer g.ether.isolate(left.config.Network.Address(), false)
		began := time.Now()
		_, err := left.Propose(t.Context(), Proposal{Tx: touch(t, "document:a#viewer@user:anne")})
		if unavailable, ok := errors.AsType[*UnavailableError](err); !ok || !unavailable.MayApply {
			t.Errorf("the write is not in doubt: %v", err)
		}
		const most = silence + leastPatience + time.Second
		if took := time.Since(began); took > most {
			t.Errorf("the write was refused after %v; want %v", took, most)
		}
	})
}

// removal returns a transaction that deletes a relationship.
func removal(t *testing.T, text string) store.Transaction {
	return store.Transaction{Updates: []store.Update{{Op: store.Delete, Relationship: relationship(t, text)}}}
}
