package replica

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/server/replica/internal/clocks"
)

// DefaultMaxClockSkew is the default of Config.MaxClockSkew.
const DefaultMaxClockSkew = clocks.DefaultMaxSkew

// ClockStatus describes a node's wall clock.
type ClockStatus = clocks.Status

// ClockFault returns an *UnavailableError while this node's clock is disputed: a voter
// contradicts it, and no majority supports it. It never blocks.
func (r *Replica) ClockFault() error { return r.wall.Fault() }

// ConfirmedTime returns now, or an earlier time if neither the other voters nor the monotonic
// clock confirm that it is that late. Whatever deletes data because of its age must use it.
// While the clock is disputed, it returns the Unix epoch.
func (r *Replica) ConfirmedTime(now time.Time) time.Time { return r.wall.ConfirmedTime(now) }

// startClocks compares the wall clock with the voters', and saves the confirmed time.
func (r *Replica) startClocks() {
	monitor := &clocks.Monitor{
		Wall: r.wall, Self: r.id, Logger: r.config.Logger, Members: r.node.servers, LogAhead: r.logAhead, ResetVersion: formatClocks,
		ReadTime: func(of raft.Server) (time.Time, bool) {
			answer, err := r.peers.askOne(r.ctx, r.node.addressOf(of), nil)
			return time.UnixMilli(answer.GetNowUnixMs()), err == nil && answer.GetId() == string(of.ID)
		},
		HasExpirations: func() bool {
			s, err := r.headSchema()
			return err == nil && ExpirationsAffect(s, nil)
		},
		Compared: func(outvoted bool) {
			if err := r.leadByClock(outvoted); err != nil && r.ctx.Err() == nil {
				r.complain("the leader could not act on a clock problem; retrying", "error", err)
			}
		},
	}
	r.running.Go(func() { monitor.Run(r.servingStopped) })
	r.running.Go(func() { clocks.KeepSaved(r.stop, r.saveClock) })
}

// leadByClock transfers the leadership of an outvoted member, and resets the time of an idle log.
func (r *Replica) leadByClock(outvoted bool) error {
	if !r.node.established.Load() || r.usable() != nil || r.wall.NeedsSample() {
		return nil
	}
	if !outvoted {
		return r.resetLogTime(r.ctx)
	}
	heir, err := r.membership.bestSuccessor(r.ctx)
	if err != nil || heir.ID == "" {
		return err
	}
	return r.membership.transferred(r.node.raft.LeadershipTransferToServer(heir.ID, heir.Address))
}

const clockNotSaved = "the confirmed time could not be saved"

// loadClock continues from the saved time, or else from that of the log or the backup.
func (r *Replica) loadClock(f *files) {
	fallback := r.config.BackupTime
	if ms := r.logTime.ms.Load(); ms != 0 {
		fallback = time.UnixMilli(ms)
	}
	if err := r.wall.Load(f.stable, fallback); err != nil {
		r.complain(clockNotSaved, "error", err)
	}
}

func (r *Replica) saveClock() {
	if r.failure.Load() != nil || r.disk.Stall() != nil {
		return
	}
	if err := r.wall.Save(r.node.files.stable); err != nil {
		r.complain(clockNotSaved, "error", err)
	}
}

// awaitClockSample keeps a member that has just started from acting on an unchecked clock.
// Without a leader there may be nobody to ask, and Config.MaxStaleness decides.
func (r *Replica) awaitClockSample(ctx context.Context) error {
	if !r.wall.NeedsSample() {
		return nil
	}
	sampled := r.wall.FirstSample()
	if leader, _ := r.node.leader(); leader == "" || r.node.alone() {
		return nil
	}
	select {
	case <-sampled:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-r.stop:
		return ErrClosed
	case <-time.After(max(r.config.MaxTokenWait, findTimeout)):
		return &UnavailableError{Msg: "this node has not compared its clock with another voter's yet", RetryAfter: time.Second}
	}
}
