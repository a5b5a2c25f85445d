package replica

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/pemba-authz/pemba/internal/replica/internal/reads"
)

// The state of a node may be old: it was away and is catching up, it is cut off, or
// its process or machine was paused. The clock of another node cannot tell how old.
// But a question can: if a leader, confirmed by a majority, names the last revision that it may
// have acknowledged, and this node has applied it, then its state is as fresh as the moment at which it asked.
//
// Every node, the leader included, asks this question at intervals, and readers
// compare the time of the last answer with the clock. If it is too old, they ask
// again and wait.

// freshEvery is how often a node asks how fresh it is, unless a small MaxStaleness
// requires more.
const freshEvery = time.Second

// keepFresh asks at intervals until the replica is closed.
func (b *readBarrier) keepFresh() {
	every := freshEvery
	if most := b.config.MaxStaleness; most > 0 {
		every = min(every, max(most/4, 50*time.Millisecond))
	}
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		b.refresh()
		if b.fresh.Age() > every {
			tick.Reset(every / 5) // to be ready soon after an election
		} else {
			tick.Reset(every)
		}
		select {
		case <-tick.C:
		case <-b.life.servingStopped:
			return
		}
	}
}

// freshWait is how long a node waits to apply the revision of an answer. So it is
// also how far a node may be behind and still know its age.
const freshWait = time.Minute

// refresh asks once. Without an answer, the age of the state grows, and readers get
// an error once it is too old.
func (b *readBarrier) refresh() {
	if b.local.timeline.Load().Cluster == 0 {
		return
	}
	asked := b.life.elapsed.Now()
	rev, err := b.askIndex(b.life.ctx, allAcknowledged)
	if err != nil {
		return
	}
	if b.head() >= rev && b.life.damage.Err() == nil {
		b.fresh.Reached(asked)
		return
	}
	// The next question does not wait for this, or the age would reach twice the lag.
	b.life.running.Go(func() {
		ctx, cancel := context.WithTimeout(b.life.ctx, freshWait)
		defer cancel()
		late := time.AfterFunc(maxApplyLag, func() { b.reportLag(rev) })
		defer late.Stop()
		if _, err := b.waitFor(ctx, rev); err == nil {
			b.fresh.Reached(asked)
		}
	})
}

// newest waits until this node has everything that any member has acknowledged or shown.
func (b *readBarrier) newest(ctx context.Context) error { return b.catchUp(ctx, allVisible) }

func (b *readBarrier) catchUp(ctx context.Context, level readLevel) error {
	asked := b.life.elapsed.Now()
	rev, err := b.readIndex(ctx, level)
	if err != nil {
		return err
	}
	if err := b.await(ctx, rev); err != nil {
		return err
	}
	b.fresh.Reached(asked)
	return nil
}

// bounded returns the age of the state for a reader who does not require a certain
// freshness. If it is above Config.MaxStaleness, it waits for a newer state.
func (b *readBarrier) bounded(ctx context.Context) (time.Duration, error) {
	age := b.fresh.Age()
	most := b.config.MaxStaleness
	if most <= 0 || age <= most {
		return age, nil
	}
	if err := b.catchUp(ctx, allAcknowledged); err != nil {
		if ctx.Err() != nil {
			return 0, ctx.Err()
		}
		return 0, &UnavailableError{Msg: tooOld(b.fresh.Age(), most), RetryAfter: time.Second, Err: err, Stale: true}
	}
	return b.fresh.Age(), nil
}

// Stale returns an error if the state is too old for readers who name no revision.
// It never blocks.
func (r *Replica) Stale() error {
	if age, most := r.fresh.Age(), r.config.MaxStaleness; most > 0 && age > most {
		return &UnavailableError{Msg: tooOld(age, most), RetryAfter: time.Second, Stale: true}
	}
	return nil
}

// tooOld says that a state is older than allowed.
func tooOld(age, most time.Duration) string {
	if age == reads.UnknownAge {
		return "the node has not caught up with the leader since it started"
	}
	return fmt.Sprintf("the node's data is %v old, and the staleness limit is %v", age.Round(time.Millisecond), most)
}

// Lagging returns an error if this node cannot serve reads that may be at most this
// old; 0 or less allows any known age. It never blocks.
func (r *Replica) Lagging(most time.Duration) error {
	if err := cmp.Or(r.usable(), r.wall.Unready()); err != nil {
		return err
	}
	if r.draining.Load() {
		return &UnavailableError{Msg: "the node is drained or shutting down"}
	}
	if err := r.DiskHangs(); err != nil {
		return err
	}
	if _, err := r.node.lead(); err != nil {
		if err := r.discovery.whyNoCluster(); err != nil {
			return err
		}
	}
	// Without a limit and without a leader, a restarted node has the best data that there is.
	if r.fresh.Age() == reads.UnknownAge && (r.config.MaxStaleness > 0 || r.node.leaderless() < leastPatience) {
		return &UnavailableError{Msg: tooOld(reads.UnknownAge, most), RetryAfter: time.Second}
	}
	if err := r.progress.disconnected(most); err != nil {
		return err
	}
	return r.graph.passGate()
}
