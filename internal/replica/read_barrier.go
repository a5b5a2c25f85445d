package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/pemba-authz/pemba/internal/replica/internal/reads"
	"github.com/pemba-authz/pemba/internal/store"
	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// readBarrier makes a read wait until this node's state is recent enough. A fully consistent read is
// linearizable because of these steps, in this order:
//
//  1. The read joins a batch whose request is not sent yet (askIndex).
//  2. The leader notes its commit index, which covers everything acknowledged so far (confirmCommit).
//  3. A majority confirms that it still leads, so no later leader has committed more (reads.Quorum).
//  4. This node waits until it has applied that index (catchUp, in read_barrier_staleness.go).
//
// An Acknowledged read takes the leader's head in step 2, and so waits for no entry that the leader
// has yet to apply. acknowledge.go says why that suffices.
//
// Its only locks are those of package reads.
type readBarrier struct {
	config    *Config
	life      *lifecycle
	local     *localMember
	node      *node
	progress  *progress
	fresh     *reads.Freshness
	head      func() store.Revision
	reportLag func(store.Revision) // called if a revision takes long to apply

	confirmations     reads.Batches // on the leader: confirms its term
	readRequests      reads.Batches // on a follower: asks the leader for allVisible
	freshnessRequests reads.Batches // the same for allAcknowledged
	applied           atomic.Uint64 // the last entry that is completely applied
	headWaiters       *reads.Waiters
	pressure          readPressure

	// On a follower, to explain a timeout: the leader's head in its last response about freshness,
	// and the commit index that this node knew before it asked.
	leaderHead, commitBefore atomic.Uint64
}

// init connects the batches to their requests.
func (b *readBarrier) init() {
	b.headWaiters = reads.NewWaiters()
	b.pressure.elapsed = b.life.elapsed.Now
	b.confirmations.Question = func() (store.Revision, error) { return b.confirmCommit(b.life.ctx, reads.Asker{}) }
	b.readRequests.Question = func() (store.Revision, error) { return b.askLeader(allVisible) }
	b.freshnessRequests.Question = b.askFreshness
}

// readLevel is what a read index must include. Either needs a majority to confirm the leader.
type readLevel bool

const (
	// allVisible is everything that any member has shown to a reader, as a linearizable read needs.
	// A follower may apply an entry before the leader does, so the leader's commit index counts.
	allVisible readLevel = false

	// allAcknowledged is every write that has succeeded. The leader applies a write before any
	// member acknowledges it, so its head suffices, however many entries are queued.
	allAcknowledged readLevel = true
)

// readIndex returns a revision of a level. It retries while there is no leader.
func (b *readBarrier) readIndex(ctx context.Context, level readLevel) (store.Revision, error) {
	if b.node.only() { // nothing to wait for, so no timer is needed
		if rev, err := b.node.lead(); err == nil {
			return rev, nil
		}
	}
	bounded, cancel := context.WithTimeout(ctx, min(b.node.leaderPatience(), b.config.MaxTokenWait))
	defer cancel()
	var last *UnavailableError // the latest reason why there is no answer
	for {
		rev, err := b.askIndex(bounded, level)
		var gone *UnavailableError
		switch {
		case err == nil:
			return rev, nil
		case errors.As(err, &gone) && b.life.usable() == nil:
			last = gone
		case bounded.Err() == nil || ctx.Err() != nil:
			return 0, err
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-bounded.Done():
			if ctx.Err() != nil {
				return 0, ctx.Err()
			}
			return 0, b.whyNoIndex(last, level)
		case <-b.life.stop:
			return 0, ErrClosed
		}
	}
}

// whyNoIndex explains a read that has waited in vain. last is nil if no attempt has failed.
func (b *readBarrier) whyNoIndex(last *UnavailableError, level readLevel) error {
	switch {
	case last != nil:
		return last
	case b.fresh.Age() >= b.config.progressTimeout():
		return errNoLeader(nil)
	case level == allVisible && (b.node.established.Load() || b.leaderHasBacklog()):
		return &UnavailableError{Msg: "the leader is still applying earlier writes, which a fully consistent read must see", RetryAfter: time.Second, Queued: true}
	}
	return &UnavailableError{Msg: "the leader did not respond in time for a consistent read, although it has just answered other requests; a connection to it may be losing packets", RetryAfter: time.Second, Queued: true}
}

// leaderHasBacklog reports whether the leader, when it last responded, had yet to apply committed entries.
func (b *readBarrier) leaderHasBacklog() bool {
	committed, err := b.node.effective(b.commitBefore.Load())
	return err == nil && b.leaderHead.Load() < committed
}

// askFreshness asks the leader for its head, which it returns without waiting for its backlog.
func (b *readBarrier) askFreshness() (store.Revision, error) {
	committed := b.node.raft.CommitIndex()
	head, err := b.askLeader(allAcknowledged)
	if err == nil {
		b.leaderHead.Store(uint64(head))
		b.commitBefore.Store(committed)
	}
	return head, err
}

// askIndex asks once for such a revision.
func (b *readBarrier) askIndex(ctx context.Context, level readLevel) (store.Revision, error) {
	switch {
	case b.node.only():
		// This is the only member, so nobody else can have become leader or have
		// shown a newer revision to readers.
		return b.node.lead()
	case b.node.established.Load():
		return b.confirmed(ctx, level, reads.Asker{})
	case level == allAcknowledged:
		return b.freshnessRequests.Ask(ctx)
	}
	return b.readRequests.Ask(ctx)
}

// askLeader asks for a read index, for all callers that are waiting for one. The leader may have to
// apply entries first, so it gets as long as these callers wait.
func (b *readBarrier) askLeader(level readLevel) (store.Revision, error) {
	ctx, cancel := context.WithTimeout(b.life.ctx, b.config.confirmTimeout()+b.config.MaxTokenWait)
	defer cancel()
	ctx, release := b.progress.untilFailover(ctx)
	defer release()
	peer, err := b.node.toLeader()
	if err != nil {
		return 0, err
	}
	h := b.local.timeline.Load()
	term := b.node.raft.CurrentTerm() // only now, when no further read can join the batch: see reads.Quorum
	answer, err := peer.ReadIndex(ctx, &peerv1.ReadIndexRequest{
		Cluster: h.Cluster, Epoch: h.LegacyEpoch(), History: h.Message(), Acknowledged: level == allAcknowledged,
		Member: string(b.local.id), Term: term,
	})
	if err != nil {
		return 0, unreachable(b.life.ctx, err, false)
	}
	return store.Revision(answer.GetRevision()), faultError(answer.GetFault())
}

// confirmed returns a read index on the leader. Reads without an asker share their confirmation.
func (b *readBarrier) confirmed(ctx context.Context, level readLevel, from reads.Asker) (store.Revision, error) {
	var committed store.Revision
	var err error
	if from == (reads.Asker{}) {
		committed, err = b.confirmations.Ask(ctx)
	} else {
		committed, err = b.confirmCommit(ctx, from)
	}
	if err == nil && level == allVisible {
		if max(b.head(), store.Revision(b.applied.Load())) < committed {
			b.pressure.note()
		}
		_, err = b.headWaiters.Wait(ctx, b.life.stop, func() store.Revision { return store.Revision(b.applied.Load()) }, committed)
	}
	if err == nil {
		err = b.life.up() // a state machine that has failed also counts the entries that it could not apply
	}
	if err != nil {
		return 0, err
	}
	return b.head(), nil
}

// confirmTimeout is for the heartbeats of one confirmation. It involves neither a disk nor a queue, and a
// leader whose heartbeats take longer loses its lease.
func (c *Config) confirmTimeout() time.Duration { return 2 * c.ElectionTimeout }

// confirmCommit returns the last committed entry, once a majority has confirmed that this node leads.
func (b *readBarrier) confirmCommit(ctx context.Context, from reads.Asker) (store.Revision, error) {
	term := b.node.term.Load()
	if _, err := b.node.lead(); err != nil {
		return 0, err
	}
	last, err := b.node.effective(b.node.raft.CommitIndex())
	if err == nil {
		err = b.node.quorum.Confirm(ctx, term, from)
	}
	if err != nil {
		return 0, errNoLeader(err)
	}
	return store.Revision(last), nil
}

// appliedIndex returns the last entry that the machine is done with. Raft's own index also counts
// those that it has only handed over.
func (b *readBarrier) appliedIndex() uint64 {
	dispatched := b.node.raft.AppliedIndex()
	applied := b.applied.Load()
	if last, err := b.node.effective(dispatched); err == nil && last <= applied {
		return dispatched
	}
	return applied
}

// await waits until the head has reached a revision, but not longer than
// Config.MaxTokenWait.
func (b *readBarrier) await(ctx context.Context, rev store.Revision) error {
	if b.head() >= rev {
		return nil
	}
	bounded, cancel := context.WithTimeout(ctx, b.config.MaxTokenWait)
	defer cancel()
	if _, err := b.waitFor(bounded, rev); err != nil {
		if ctx.Err() == nil && errors.Is(err, context.DeadlineExceeded) {
			return &UnavailableError{Msg: fmt.Sprintf("this node has not reached revision %d yet", rev), RetryAfter: time.Second}
		}
		return err
	}
	return nil
}

// waitFor implements Replica.WaitFor.
func (b *readBarrier) waitFor(ctx context.Context, rev store.Revision) (store.Revision, error) {
	if err := b.life.damage.Err(); err != nil {
		return b.head(), err
	}
	head, err := b.headWaiters.Wait(ctx, b.life.servingStopped, b.head, rev)
	if errors.Is(err, ErrClosed) {
		err = cmp.Or(b.life.usable(), err)
	}
	return head, err
}
