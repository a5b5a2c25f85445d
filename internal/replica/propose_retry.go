package replica

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/replica/internal/writegate"
)

// retryFor is the longest time for which a proposal with an unknown result is
// retried. It is half of the time for which the machine remembers the results.
const retryFor = sessionAge / 2

// retryUntilKnown proposes a command until its result is known. again says whether the machine
// recognizes a repetition.
//
// Patience is for a cluster without a leader. Neither the time in a leader's queue nor a change of
// leader that is making progress uses it up, so a planned change fails no queued write.
func (r *Replica) retryUntilKnown(ctx context.Context, data []byte, w writegate.Write, again bool) (*applied, error) {
	patience := r.node.leaderPatience()
	var firstFailure, failingSince time.Time
	doubt := false // an earlier try may have been applied
	for pause := 5 * time.Millisecond; ; pause = min(2*pause, 200*time.Millisecond) {
		began := time.Now()
		term := r.node.raft.CurrentTerm()
		a, err := r.appendOrForward(ctx, data, w)
		if err == nil {
			return a, nil
		}
		gone, ok := errors.AsType[*UnavailableError](err)
		if !ok {
			if doubt {
				return nil, inDoubt(err)
			}
			return nil, err
		}
		if paused, ok := errors.AsType[*UnavailableError](r.delayedByPause(ctx)); ok {
			paused.MayApply = gone.MayApply
			gone = paused
		}
		now := time.Now()
		switch {
		case firstFailure.IsZero() || (gone.MayApply && !doubt): // the latter lost a leader that had received it
			firstFailure = now
			failingSince = now
		case gone.Paused || r.leaderIsChanging(err):
			failingSince = now
		case r.node.raft.CurrentTerm() != term: // it was queued by a leader that has been replaced
			failingSince = failingSince.Add(now.Sub(began))
		}
		doubt = doubt || gone.MayApply
		exhausted := now.Sub(failingSince) >= patience || now.Sub(firstFailure) >= retryFor-forwardTimeout
		hopeless := r.node.alone()
		if gone.Paused {
			hopeless = !outlastsPause(ctx)
			pause = gone.RetryAfter // earlier tries would look like more of the backlog
		}
		if (doubt && !again) || hopeless || exhausted || r.usable() != nil || r.stuck() != nil {
			gone.MayApply = doubt
			return nil, gone
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			if doubt {
				return nil, inDoubt(ctx.Err())
			}
			return nil, ctx.Err()
		case <-r.stop:
			return nil, &UnavailableError{Msg: ErrClosed.Error(), MayApply: doubt}
		}
	}
}

// leaderIsChanging reports whether a proposal was refused by a live leader that is handing over, or
// that must first apply the entries of its predecessor.
func (r *Replica) leaderIsChanging(err error) bool {
	switch {
	case r.disk.Stall() != nil:
		return false
	case r.node.raft.State() == raft.Leader:
		return !r.node.established.Load() || errors.Is(err, raft.ErrLeadershipTransferInProgress)
	}
	return errors.Is(err, raft.ErrNotLeader) && r.node.leaderless() < r.config.ElectionTimeout
}
