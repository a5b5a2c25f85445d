package replica

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/sync/semaphore"

	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// A member must apply every committed entry, and the graph's delta and Badger's compactions take
// memory in proportion to the write rate. A member that reaches its memory limit refuses checks.
// So it reports a shortage before that, and the leader limits the rate of large commands until
// merges and compactions have released the memory.
//
// Invariants:
//   - Throttling only delays. It refuses no command, and uses at most half of the time that a
//     command has left.
//   - Small commands, such as a revocation, enter the log without waiting.
//   - A report expires unless it is renewed, so a member that fails cannot throttle the cluster.
//   - A member that throttling does not help stops asking for it, until it has recovered.
const (
	throttledBytesPerSecond = 128 << 10
	maxUnthrottledBytes     = 4 << 10 // about 50 relationships between UUIDs
	bytesPerDelete          = 64      // what a relationship that a filter has deleted counts as

	// Commands wait in short turns, so that one of moderate size overtakes the parts of imports.
	maxThrottleTurn = 50 * time.Millisecond

	// After a shortage, the waiting commands are released one by one, at this multiple of the rate.
	// All at once, they would fill the memory before the next report could stop them.
	releaseFactor = 8

	memorySampleEvery = 100 * time.Millisecond
	shortageLease     = time.Second // how long a report is valid

	maxShortage = 2 * time.Minute // after that, the writes are not its cause

	// Sampling a shortage collects garbage, which is too expensive to repeat often without an end.
	lastingShortageSampleEvery = 30 * time.Second
)

// WatchMemory makes the cluster throttle large writes while isLow reports that this member is low
// on memory, and shows that as Member.LowOnMemory. isLow must not block.
func (r *Replica) WatchMemory(isLow func() bool) {
	r.meters.memory.watch(isLow)
	r.running.Go(func() {
		for r.sleep(memorySampleEvery) {
			head := r.Head()
			r.reportShortage(isLow)
			if _, err := r.headWaiters.wait(r.ctx, r.stop, r.Head, head+1); err != nil {
				return
			}
		}
	})
}

// reportShortage returns when this member has enough memory, or is closed.
func (r *Replica) reportShortage(isLow func() bool) {
	for began := r.clock.now(); r.clock.now()-began < maxShortage; {
		if !isLow() {
			return
		}
		r.requestThrottle()
		if !r.sleep(memorySampleEvery) {
			return
		}
	}
	r.config.Logger.Warn("the node remains low on memory, and no longer throttles writes; raise --memory-limit", "after", maxShortage.String())
	for isLow() {
		if !r.sleep(lastingShortageSampleEvery) {
			return
		}
	}
}

// sleep reports whether the replica is still open after the duration.
func (r *Replica) sleep(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-r.stop:
		return false
	}
}

// requestThrottle ignores errors: the next report follows shortly, and leaders before 0.5.0 do not
// implement the call.
func (r *Replica) requestThrottle() {
	if r.node.established.Load() {
		r.throttle.renew(r.config.Name)
		return
	}
	leader, err := r.toLeader()
	if err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(r.ctx, shortageLease)
	defer cancel()
	_, _ = leader.Throttle(ctx, &peerv1.ThrottleRequest{Id: string(r.id), Name: r.config.Name})
}

// Throttle implements peerv1.PeerServiceServer.
func (s service) Throttle(_ context.Context, req *peerv1.ThrottleRequest) (*peerv1.ThrottleResponse, error) {
	if _, member := s.r.node.server(raft.ServerID(req.GetId())); member {
		s.r.throttle.renew(req.GetName())
	}
	return &peerv1.ThrottleResponse{}, nil
}

// throttle is used only on the leader. No result depends on it.
type throttle struct {
	latest  atomic.Pointer[shortage]
	turn    *semaphore.Weighted // held by one command at a time, so that parallel writers share the rate
	waiting atomic.Int64        // commands
}

// shortage is a member's report that it is low on memory.
type shortage struct {
	member  string
	expires time.Time
}

func newThrottle() *throttle { return &throttle{turn: semaphore.NewWeighted(1)} }

func (t *throttle) renew(member string) {
	t.latest.Store(&shortage{member: member, expires: time.Now().Add(shortageLease)})
}

// current returns nil if no member is low on memory.
func (t *throttle) current() *shortage {
	if s := t.latest.Load(); s != nil && time.Now().Before(s.expires) {
		return s
	}
	return nil
}

// awaitThrottle delays a command while a member is low on memory. It fails only if ctx ends.
func (r *Replica) awaitThrottle(ctx context.Context, size int) error {
	if size <= maxUnthrottledBytes {
		return nil
	}
	s := r.throttle.current()
	if s == nil {
		return nil
	}
	r.complain("large writes are throttled, because a member is low on memory (--memory-limit)", "member", s.member)
	bounded := ctx
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		bounded, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	r.throttle.wait(bounded, time.Duration(size)*time.Second/throttledBytesPerSecond)
	return ctx.Err()
}

// throttleDelete delays the result of a part of a delete by filter, and thereby the next part. The
// command is small, so its cost is known only afterward. The last part is not delayed.
func (r *Replica) throttleDelete(ctx context.Context, a *applied) {
	if a.refusal == nil && a.outcome.More {
		_ = r.awaitThrottle(ctx, a.outcome.Deleted*bytesPerDelete) // it is committed, so the caller gets its result
	}
}

// wait takes turns for a duration in total. It ends early after the shortage, or with ctx.
func (t *throttle) wait(ctx context.Context, total time.Duration) {
	t.waiting.Add(1)
	defer t.waiting.Add(-1)
	for left := total; left > 0; {
		if t.turn.Acquire(ctx, 1) != nil {
			return
		}
		turn := min(left, maxThrottleTurn)
		if t.current() == nil {
			turn = left / releaseFactor
			left = 0
		} else {
			left -= turn
		}
		select {
		case <-time.After(turn):
		case <-ctx.Done():
		}
		t.turn.Release(1)
	}
}
