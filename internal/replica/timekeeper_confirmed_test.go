package replica

import (
	"encoding/json"
	"errors"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/replica/internal/clocks"
	"github.com/pemba-authz/pemba/internal/store"
)

// single opens a node with a guest whose access lasts a week.
func (g *group) single(change func(*Config)) (*Replica, *skewedClock) {
	c, wall := g.config("n1", 1), &skewedClock{}
	c.Now = wall.now
	change(&c)
	r := g.open(c)
	propose(g.t, r, Proposal{Tx: schemaOf(testSchema)})
	propose(g.t, r, Proposal{Tx: touch(g.t, expiringIn(guest, week))})
	return r, wall
}

func deleteDocuments() Proposal {
	return Proposal{Tx: store.Transaction{Deletes: []store.FilterDelete{{Filter: store.Filter{ResourceType: "document"}}}}}
}

func TestSingleClockDestroysNothing(t *testing.T) {
	for _, skew := range []time.Duration{month, -month} {
		grouped(t, func(t *testing.T, g *group) {
			r, wall := g.single(func(*Config) {})
			for _, skew := range []time.Duration{skew, skew, 0} {
				wall.set(skew)
				if at := propose(t, r, Proposal{}).Time; (time.Until(at) - skew).Abs() > time.Second {
					t.Errorf("at %v a write is dated %v", skew, at)
				}
				pause(t.Context(), 2*expiryEvery)
				if !readable(t, r, guest) || r.store.Floor() != 0 {
					t.Fatalf("at %v the relationship or its history is gone", skew)
				}
				if skew >= 0 && r.self().GetClockWarning() == "" {
					t.Errorf("no warning at %v", skew)
				}
				g.shut(r)
				r = g.again(r)
			}
			tx := touch(t, guest)
			tx.Updates[0].Op = store.Create
			tx.Preconditions = []store.Precondition{{Filter: store.Filter{ResourceType: "document"}, MustMatch: true}}
			var exists *store.AlreadyExistsError
			if _, err := r.Propose(t.Context(), Proposal{Tx: tx}); !errors.As(err, &exists) {
				t.Errorf("creating it again: %v", err)
			}
		})
	}
}

func TestLongDowntime(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		r, wall := g.single(func(c *Config) { c.Store.Retention = time.Minute })
		g.shut(r)
		wall.set(month)
		r = g.again(r)
		wrote := propose(t, r, Proposal{Tx: schemaOf("definition user {}")})
		var done leaderTasks
		for range 2 {
			if err := r.doLeaderTasks(t.Context(), &done); err != nil {
				t.Fatal(err)
			}
			pause(t.Context(), time.Minute)
		}
		if floor := r.store.Floor(); floor < wrote.Revision {
			t.Errorf("the floor is %d, but revision %d is older than the retention", floor, wrote.Revision)
		}
	})
}

// A short-lived process can stop before the task that saves the clock has started.
func TestClockIsSavedAfterStop(t *testing.T) {
	c := newClock()
	r := open(t, Config{Dir: t.TempDir(), Now: c.now, MaxClockSkew: -1, unsynced: true})
	r.cancel()
	r.running.Wait()
	c.pass(week)
	clocks.KeepSaved(r.stop, r.clock.save)

	data, err := r.node.files.stable.Get([]byte("pemba clock"))
	if err != nil {
		t.Fatal(err)
	}
	var saved struct{ Confirmed time.Time }
	if err := json.Unmarshal(data, &saved); err != nil {
		t.Fatal(err)
	}
	if !saved.Confirmed.Equal(c.now()) {
		t.Errorf("the saved time is %v, want %v", saved.Confirmed, c.now())
	}
}

func TestRestoreWithClockAhead(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		r, _ := g.single(func(c *Config) {
			c.BackupTime, c.Now = time.Now(), func() time.Time { return time.Now().Add(month) }
		})
		pause(t.Context(), 2*expiryEvery)
		if !readable(t, r, guest) {
			t.Error("the restored relationship is gone")
		}
	})
}

func TestDeleteWithClockAhead(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		r, wall := g.single(func(*Config) {})
		propose(t, r, Proposal{Tx: touch(t, expiringIn("document:z#viewer@user:anne", 2*month))})
		wall.set(month)
		if _, err := r.Propose(t.Context(), Proposal{Tx: schemaOf("definition user {}")}); err == nil || !readable(t, r, guest) {
			t.Errorf("a schema that must be refused removed a relationship: %v", err)
		}
		renewed := []engine.Relationship{relationship(t, expiringIn(guest, -time.Hour))}
		if n := propose(t, r, Proposal{Tx: store.Transaction{Expired: renewed}}).Deleted; n != 0 {
			t.Error("a relationship was collected after its renewal")
		}
		p := deleteDocuments()
		p.Tx.Deletes[0].Limit = 1 // the expired one does not count
		if n := propose(t, r, p).Deleted; n != 1 || readable(t, r, guest) {
			t.Errorf("%d were counted, and %d are left", n, r.store.Stats().Relationships)
		}
	})
}
