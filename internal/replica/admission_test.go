package replica

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pemba-authz/pemba/internal/replica/internal/writegate"
	"github.com/pemba-authz/pemba/internal/store"
)

func TestKindsOfWrites(t *testing.T) {
	grant := touch(t, "document:a#viewer@user:anne").Updates
	revocation := []store.Update{{Op: store.Delete, Relationship: grant[0].Relationship}}
	guards := []store.Guard{{}}
	object := store.Filter{ResourceType: "document", ResourceID: "a"}
	one := object
	one.Subject = &store.SubjectFilter{Type: "user", ID: "anne"}
	for name, c := range map[string]struct {
		tx   store.Transaction
		size int
		want writegate.Kind
	}{
		"a grant":                 {store.Transaction{Updates: grant}, 100, writegate.Small},
		"a compare-and-swap":      {store.Transaction{Updates: grant, Preconditions: []store.Precondition{{Filter: one}}}, 100, writegate.Small},
		"a broad precondition":    {store.Transaction{Updates: grant, Preconditions: []store.Precondition{{Filter: object}}}, 100, writegate.Reading},
		"a guarded grant":         {store.Transaction{Updates: grant, Guards: guards}, 100, writegate.Reading},
		"a schema":                {schemaOf(testSchema), 100, writegate.Reading},
		"a named delete":          {store.Transaction{Updates: revocation}, 100, writegate.Small},
		"a deleted tuple":         {store.Transaction{Tuples: []store.TupleUpdate{{Op: store.Delete}}}, 100, writegate.Small},
		"a filter for one":        {store.Transaction{Deletes: []store.FilterDelete{{Filter: one}}}, 100, writegate.Small},
		"a deleted object":        {store.Transaction{Deletes: []store.FilterDelete{{Filter: object}}}, 100, writegate.FilterRevocation},
		"a replaced owner":        {store.Transaction{Updates: grant, Deletes: []store.FilterDelete{{Filter: object}}}, 100, writegate.FilterRevocation},
		"a guarded delete":        {store.Transaction{Updates: revocation, Guards: guards}, 100, writegate.GuardedRevocation},
		"many named deletes":      {store.Transaction{Updates: revocation}, 50_000, writegate.Medium},
		"a large revocation":      {store.Transaction{Updates: revocation}, 500_000, writegate.BulkRevocation},
		"a whole cascade":         {store.Transaction{Updates: revocation, Label: store.Label{ID: 1}, PartOf: []store.Deletion{{More: true}}}, 500_000, writegate.BulkRevocation},
		"part of a cascade":       {store.Transaction{Updates: revocation, Label: store.Label{ID: 1, More: true}}, 500_000, writegate.Bulk},
		"part of a listed delete": {store.Transaction{Updates: revocation, PartOf: []store.Deletion{{More: true}}}, 500_000, writegate.Bulk},
		"small part of an import": {store.Transaction{Updates: grant, Label: store.Label{ID: 1, More: true}}, 50_000, writegate.Bulk},
		"part of an import":       {store.Transaction{Updates: grant}, 500_000, writegate.Bulk},
		"part of a large delete":  {store.Transaction{Deletes: []store.FilterDelete{{Filter: object, Limit: 10_000, Partial: true}}}, 100, writegate.Bulk},
	} {
		if got := (&command{kind: kindTransaction, tx: c.tx}).asWrite(c.size).Kind; got != c.want {
			t.Errorf("%s is of kind %d, want %d", name, got, c.want)
		}
	}
}

func TestKindsOfStagedWrites(t *testing.T) {
	for name, c := range map[string]struct {
		command command
		want    writegate.Kind
	}{
		"staging":               {command{kind: kindStage}, writegate.BulkRevocation},
		"the commit of deletes": {command{kind: kindTransaction, stagedOps: []byte{byte(store.Delete) | stagedLenient}}, writegate.BulkRevocation},
		"the commit of touches": {command{kind: kindTransaction, stagedOps: []byte{byte(store.Touch)}}, writegate.Bulk},
		"the commit of creates": {command{kind: kindImport}, writegate.Bulk},
	} {
		if got := c.command.asWrite(writegate.Unit).Kind; got != c.want {
			t.Errorf("%s is of kind %d, want %d", name, got, c.want)
		}
	}
}

// slowDown makes each piece of a batch take a member that long to apply.
func slowDown(r *Replica, each time.Duration) {
	synctest.Wait()
	moved := r.machine.moved
	r.machine.moved = func() {
		time.Sleep(each)
		moved()
	}
}

func TestRevocationOvertakesQueuedWrites(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		const queued = 60
		g.found(3)
		leader := g.leader()
		members := []*Replica{leader, g.follower()}
		propose(t, leader, Proposal{Tx: schemaOf(testSchema)})
		slowDown(leader, 2*writegate.MaxLag)
		var writers sync.WaitGroup
		defer writers.Wait()
		for i := range queued {
			tx := touch(t, fmt.Sprintf("document:d%d#viewer@user:anne", i))
			tx.Preconditions = []store.Precondition{{Filter: store.Filter{ResourceType: "document", ResourceID: "lock"}}}
			writers.Go(func() {
				if _, err := members[i%2].Propose(t.Context(), Proposal{Tx: tx}); err != nil {
					t.Error(err)
				}
			})
		}
		for _, r := range members {
			time.Sleep(2 * time.Second)
			propose(t, r, Proposal{Tx: store.Transaction{Deletes: []store.FilterDelete{{Filter: store.Filter{ResourceType: "document"}}}}})
			if waiting := leader.Status().WaitingWrites; waiting < queued/2 {
				t.Errorf("after a revocation on %s, only %d of %d writes still wait", r.config.Name, waiting, queued)
			}
		}
	})
}

// The caller's own writes queue, so the revocation overtakes some of them.
func TestAbandonedGrantNeverFollowsItsRevocation(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		const trials = 90
		members := g.found(3)
		leader := g.leader()
		propose(t, leader, Proposal{Tx: schemaOf(testSchema)})
		slowDown(leader, 2*writegate.MaxLag)
		grant := func(i int) string { return fmt.Sprintf("document:d%d#viewer@user:anne", i) }
		var callers sync.WaitGroup
		for i := range trials {
			time.Sleep(70 * time.Millisecond)
			tx := touch(t, grant(i))
			revocation := store.Transaction{Updates: []store.Update{{Op: store.Delete, Relationship: tx.Updates[0].Relationship}}}
			if i%2 == 0 {
				tx.Preconditions = []store.Precondition{{Filter: store.Filter{ResourceType: "document", ResourceID: "lock"}}}
			}
			const patience = 300 * time.Millisecond
			ctx, cancel := context.WithCancel(t.Context())
			time.AfterFunc(patience+writegate.Grace/2, cancel) // the cancellation is slower than the revocation
			callers.Go(func() { _, _ = members[i%3].Propose(ctx, Proposal{Tx: tx}) })
			callers.Go(func() {
				time.Sleep(patience)
				propose(t, members[i/3%3], Proposal{Tx: revocation})
			})
		}
		callers.Wait()
		propose(t, leader, Proposal{Tx: touch(t, grant(trials))})
		for i := range trials {
			if readable(t, leader, grant(i)) {
				t.Errorf("%s has outlived its revocation", grant(i))
			}
		}
	})
}

// A leader that is slow to apply has acknowledged nothing that the others lack.
func TestQueuedWritesLeaveChecksAlone(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.found(3)
		leader, follower := g.leader(), g.follower()
		propose(t, leader, Proposal{Tx: schemaOf(testSchema)})
		proceed := make(chan struct{})
		synctest.Wait()
		moved := leader.machine.moved
		leader.machine.moved = func() {
			moved()
			<-proceed
		}
		forwarded := follower.forwarded.Load()
		written := make(chan error)
		writers := []*Replica{leader, leader, follower}
		for i, r := range writers {
			text := fmt.Sprintf("document:d%d#viewer@user:anne", i)
			go func() {
				_, err := r.Propose(t.Context(), Proposal{Tx: touch(t, text)})
				written <- err
			}()
			time.Sleep(writegate.MaxLag * 3 / 4) // the second enters the log, and the third waits at the gate
		}

		time.Sleep(2 * DefaultMaxStaleness)
		for name, r := range g.nodes {
			if err := r.Lagging(DefaultMaxStaleness); err != nil {
				t.Errorf("%s is not ready: %v", name, err)
			}
		}
		if s := leader.Status(); s.Applied >= s.LastIndex {
			t.Errorf("the leader reports entry %d of %d as applied", s.Applied, s.LastIndex)
		}
		for _, r := range []*Replica{leader, follower} {
			err := r.reads.newest(t.Context())
			if e, ok := errors.AsType[*UnavailableError](err); !ok || !e.Queued || !strings.Contains(e.Msg, "still applying") {
				t.Errorf("a consistent read on %s: %v", r.config.Name, err)
			}
		}
		close(proceed)
		for range writers {
			if err := <-written; err != nil {
				t.Error(err)
			}
		}
		if tries := follower.forwarded.Load() - forwarded; tries != 1 {
			t.Errorf("the follower forwarded its write %d times", tries)
		}
	})
}

// A leader without a backlog is not blamed for one.
func TestLostReadRequestGivesItsCause(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.found(3)
		follower := g.follower()
		propose(t, g.leader(), Proposal{Tx: schemaOf(testSchema)})
		synctest.Wait()
		lost := make(chan struct{})
		defer close(lost)
		follower.reads.readRequests.Question = func() (store.Revision, error) {
			<-lost
			return 0, ErrClosed
		}
		err := follower.reads.newest(t.Context())
		if e, ok := errors.AsType[*UnavailableError](err); !ok || !strings.Contains(e.Msg, "did not respond in time") {
			t.Errorf("a consistent read: %v", err)
		}
	})
}

func TestStagingWaitsForItsBytes(t *testing.T) {
	r := &Replica{admission: newAdmission()}
	if !r.admission.staging.TryAcquire(maxStagingBytes) {
		t.Fatal("an idle node cannot stage")
	}
	c := &command{key: newIdempotencyKey("app", "import"), tx: touch(t, "document:a#viewer@user:anne")}
	c.tx.Updates[0].Op = store.Create
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	if _, err := r.proposeBulk(ctx, c); err != context.DeadlineExceeded {
		t.Errorf("got %v, want to wait for the transaction that is being staged", err)
	}
}
