package replica

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/replica/internal/clocks"
	"github.com/pemba-authz/pemba/internal/replica/internal/diskwatch"
	"github.com/pemba-authz/pemba/internal/replica/internal/writegate"
	"github.com/pemba-authz/pemba/schema"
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

// timekeeper acts on the state of the wall clock, which package clocks determines: it stamps commands
// with the time, keeps the log's time near it, and moves the leadership from an outvoted member.
// logTime has its two locks, which are never held together.
type timekeeper struct {
	config      *Config
	life        *lifecycle
	local       *localMember
	node        *node
	wall        *clocks.Wall
	disk        *diskwatch.Watch
	peers       *peers
	membership  *membership
	headSchema  func() (*schema.Schema, error)
	appendToLog func(ctx context.Context, data []byte, kind writegate.Kind, appended func()) (*applied, error)

	logTime logTime
}

// start compares the wall clock with the voters', and saves the confirmed time.
func (k *timekeeper) start() {
	monitor := &clocks.Monitor{
		Wall: k.wall, Self: k.local.id, Logger: k.config.Logger, Members: k.node.servers, LogAhead: k.logAhead, ResetVersion: formatClocks,
		ReadTime: func(of raft.Server) (time.Time, bool) {
			answer, err := k.peers.askOne(k.life.ctx, k.node.addressOf(of), nil)
			return time.UnixMilli(answer.GetNowUnixMs()), err == nil && answer.GetId() == string(of.ID)
		},
		HasExpirations: func() bool {
			s, err := k.headSchema()
			return err == nil && ExpirationsAffect(s, nil)
		},
		Compared: func(outvoted bool) {
			if err := k.leadByClock(outvoted); err != nil && k.life.ctx.Err() == nil {
				k.life.complain("the leader could not act on a clock problem; retrying", "error", err)
			}
		},
	}
	k.life.running.Go(func() { monitor.Run(k.life.servingStopped) })
	k.life.running.Go(func() { clocks.KeepSaved(k.life.stop, k.save) })
}

// leadByClock transfers the leadership of an outvoted member, and resets the time of an idle log.
func (k *timekeeper) leadByClock(outvoted bool) error {
	if !k.node.established.Load() || k.life.usable() != nil || k.wall.NeedsSample() {
		return nil
	}
	if !outvoted {
		return k.resetLogTime(k.life.ctx)
	}
	heir, err := k.membership.bestSuccessor(k.life.ctx)
	if err != nil || heir.ID == "" {
		return err
	}
	return k.membership.transferred(k.node.raft.LeadershipTransferToServer(heir.ID, heir.Address))
}

const clockNotSaved = "the confirmed time could not be saved"

// load continues from the saved time, or else from that of the log or the backup.
func (k *timekeeper) load(f *files) {
	fallback := k.config.BackupTime
	if ms := k.logTime.ms.Load(); ms != 0 {
		fallback = time.UnixMilli(ms)
	}
	if err := k.wall.Load(f.stable, fallback); err != nil {
		k.life.complain(clockNotSaved, "error", err)
	}
}

func (k *timekeeper) save() {
	if k.life.failure.Load() != nil || k.disk.Stall() != nil {
		return
	}
	if err := k.wall.Save(k.node.files.stable); err != nil {
		k.life.complain(clockNotSaved, "error", err)
	}
}

// awaitSample keeps a member that has just started from acting on an unchecked clock.
// Without a leader there may be nobody to ask, and Config.MaxStaleness decides.
func (k *timekeeper) awaitSample(ctx context.Context) error {
	if !k.wall.NeedsSample() {
		return nil
	}
	sampled := k.wall.FirstSample()
	if leader, _ := k.node.leader(); leader == "" || k.node.alone() {
		return nil
	}
	select {
	case <-sampled:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-k.life.stop:
		return ErrClosed
	case <-time.After(max(k.config.MaxTokenWait, findTimeout)):
		return &UnavailableError{Msg: "this node has not compared its clock with another voter's yet", RetryAfter: time.Second}
	}
}
