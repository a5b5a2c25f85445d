package replica

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/internal/replica/internal/retention"
	"github.com/pemba-authz/pemba/internal/store"
)

// What the leader proposes by itself, and how often.
const (
	choresEvery = 10 * time.Second

	expiryEvery = time.Minute
	expiryGrace = 10 * time.Minute // after the expiration, before a relationship is removed
	expiryBatch = 1000

	// If there were writes since all members last had the same hash, their hashes
	// are compared again.
	compareEvery = 3 * time.Minute
)

// leaderTasks is when each task was last done.
type leaderTasks struct {
	expiry, compared time.Time
	same             store.Revision // the last revision at which all members had the same hash
	pruner           retention.Pruner
}

// runLeaderTasks does the tasks at intervals until the replica is closed.
func (r *Replica) runLeaderTasks() {
	tick := time.NewTicker(choresEvery)
	defer tick.Stop()
	var done leaderTasks
	for {
		select {
		case <-tick.C:
		case <-r.stop:
			return
		}
		if !r.node.established.Load() {
			continue
		}
		err := r.doLeaderTasks(r.ctx, &done)
		if unavailable := (*UnavailableError)(nil); err != nil && !errors.As(err, &unavailable) && !errors.Is(err, ErrClosed) {
			r.config.Logger.Warn("a background task failed; retrying", "error", err)
		}
	}
}

// doLeaderTasks does the tasks that are due.
func (r *Replica) doLeaderTasks(ctx context.Context, done *leaderTasks) error {
	now := r.config.Now()
	if r.space.requireForUpkeep() != nil { // the other tasks write, and can wait
		return r.compare(ctx, now, done)
	}
	return errors.Join(expireKeys(ctx, r, now), r.moveFloor(ctx, now, &done.pruner), r.removeExpired(ctx, now, done), r.dropStages(ctx, now), r.compare(ctx, now, done))
}

// compare compares the hashes of all members. Each reads its own from the record of
// one revision. StateHash reports members that differ.
func (r *Replica) compare(ctx context.Context, now time.Time, done *leaderTasks) error {
	if now.Sub(done.compared).Abs() < compareEvery || r.Head() == done.same || len(r.node.servers()) < 2 {
		return nil
	}
	done.compared = now
	hashes, err := r.StateHash(ctx, 0)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(hashes, func(h MemberHash) bool { return h.Err != nil || h.Hash != hashes[0].Hash }) {
		done.same = hashes[0].Revision
	}
	return nil
}

// proposeOwn proposes a transaction of the leader.
func (r *Replica) proposeOwn(ctx context.Context, tx store.Transaction) error {
	c := &command{kind: kindTransaction, tx: tx}
	if err := r.space.check(c); err != nil {
		return err
	}
	a, err := r.propose(ctx, c)
	if err != nil {
		return err
	}
	return a.refusal
}

// removeExpired removes relationships that expired some time ago. Each is checked
// again when the entry is applied, because it may have been rewritten.
func (r *Replica) removeExpired(ctx context.Context, now time.Time, done *leaderTasks) error {
	if now.Sub(done.expiry).Abs() < expiryEvery {
		return nil
	}
	done.expiry = now
	return r.deleteExpired(ctx, r.ConfirmedTime(now).Add(-expiryGrace), nil)
}

// expireKeys frees expired idempotency keys. Without it, an idle cluster would keep them, and so
// would one that refuses writes because they fill its memory. The entry takes no revision.
func expireKeys(ctx context.Context, r *Replica, now time.Time) error {
	confirmed := r.ConfirmedTime(now)
	if r.ClockFault() != nil || !r.machine.hasExpiredKeys(now, confirmed) {
		return nil
	}
	_, err := r.propose(ctx, &command{kind: kindExpire, confirmed: confirmed.UnixMilli()})
	return err
}

// dropStages drops abandoned imports.
func (r *Replica) dropStages(ctx context.Context, now time.Time) error {
	ids := r.machine.abandoned(now.Add(-stageAge))
	if len(ids) == 0 || r.ClockFault() != nil {
		return nil
	}
	_, err := r.propose(ctx, &command{kind: kindDrop, drops: ids})
	return err
}
