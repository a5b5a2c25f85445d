package replica

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/replica/internal/clocks"
	"github.com/pemba-authz/pemba/internal/replica/internal/diskwatch"
	"github.com/pemba-authz/pemba/internal/replica/internal/reads"
)

// Raft keeps a leader whose small outgoing heartbeats succeed. Serving needs more: a working disk,
// entries that commit, and followers that can call the leader with large messages (progress_probe.go).
// A node that lacks one of these is ineligible: it sends no raft messages, so it loses leadership
// and wins no election. It still votes and replicates.
//
// Invariants:
//   - Only availability depends on this rule.
//   - A leader steps down only if the other voters that respond are a majority. Unless its disk
//     is stalled (disk_stall.go), it is eligible again soon if they elect nobody.
//   - Timeouts double while stepping down does not help.

// minProgressTimeout tolerates garbage collection and CPU saturation.
const minProgressTimeout = 3 * time.Second

func (c *Config) progressTimeout() time.Duration { return max(4*c.ElectionTimeout, minProgressTimeout) }

// slowDisk is the age of a pending write at which probes report a slow disk.
func (c *Config) slowDisk() time.Duration { return c.progressTimeout() / 2 }

// progress decides whether this node is eligible. Its times are of clocks.RunTime, so that a paused
// node does not blame others. While it holds mu, it takes only raft's locks and those of the clocks.
type progress struct {
	config  *Config
	life    *lifecycle
	local   *localMember
	node    *node
	runTime *clocks.RunTime
	wall    *clocks.Wall
	disk    *diskwatch.Watch
	fresh   *reads.Freshness

	mu        sync.Mutex
	voters    map[raft.ServerID]voterProgress
	term      uint64        // in which this node last led
	elected   time.Duration // when that began
	commit    uint64
	committed time.Duration // when the commit index last moved, or nothing was pending
	stepDowns int           // since this node last reached another leader

	fault      error
	faultUntil time.Duration
	isolated   error // why clients should use another member

	leader       string
	leaderCtx    context.Context // ends when another leader is known
	cancelLeader context.CancelFunc
}

// voterProgress has the times at which a voter last answered raft, completed a probe, and reported
// a slow disk; 0 for never.
type voterProgress struct{ responded, probed, slowDisk time.Duration }

func (p *progress) noteVoter(id raft.ServerID, note func(v *voterProgress, now time.Duration)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	v := p.voters[id]
	note(&v, p.runTime.Now())
	p.voters[id] = v
}

func (p *progress) noteResponse(id raft.ServerID) {
	p.noteVoter(id, func(v *voterProgress, now time.Duration) { v.responded = now })
}

// ineligible returns why this node must not lead although its disk works, or nil.
func (p *progress) ineligible() error {
	if p.wall.Outvoted() {
		return errors.New("a majority of the voters rejects this node's clock")
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.fault != nil && p.runTime.Now() >= p.faultUntil {
		p.fault = nil
	}
	return p.fault
}

// checkLeadership makes a leader ineligible that makes no progress. It must not wait for raft's main
// loop or the disk.
func (p *progress) checkLeadership() {
	n := p.node
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.runTime.Now()
	p.trackLeader()
	if n.raft.State() != raft.Leader {
		return
	}
	if term := n.raft.CurrentTerm(); term != p.term {
		p.term = term
		p.elected = now
		p.committed = now
		p.isolated = nil
		clear(p.voters)
	}
	if commit := n.raft.CommitIndex(); commit != p.commit || commit >= n.raft.LastIndex() {
		p.commit = commit
		p.committed = now
	}
	if fault := p.leaderFault(now); fault != nil && p.fault == nil {
		p.fault = fault
		p.faultUntil = now + 3*p.config.progressTimeout()
		p.stepDowns = min(p.stepDowns+1, 10)
		n.running.Go(func() { p.config.Logger.Error("the leader makes no progress, and steps down", "reason", fault) })
	}
}

// leaderFault returns why other voters would make a better leader. The caller holds mu.
func (p *progress) leaderFault(now time.Duration) error {
	timeout := p.config.progressTimeout()
	within := func(at, d time.Duration) bool { return at > 0 && now-at <= d }
	voters := 1
	connected := 1
	successors := 0
	for _, s := range p.node.servers() {
		if s.Suffrage != raft.Voter || s.ID == p.local.id {
			continue
		}
		v := p.voters[s.ID]
		voters++
		if now-max(v.probed, p.elected) <= timeout<<p.stepDowns {
			connected++
		}
		if within(v.responded, timeout/2) && !within(v.slowDisk, timeout) {
			successors++
		}
	}
	switch stalled := now - p.committed; {
	case successors <= voters/2:
	case connected <= voters/2:
		return errors.New("most voters receive its heartbeats, but cannot exchange large messages with its peer port: check firewalls and the MTU")
	case stalled > max(timeout, p.config.DiskStall)<<p.stepDowns:
		return fmt.Errorf("no pending entry has been committed for %v", stalled.Round(time.Second))
	}
	return nil
}

// trackLeader updates leaderCtx. The caller holds mu.
func (p *progress) trackLeader() {
	if id, _ := p.node.leader(); (id != "" && id != p.leader) || p.leaderCtx == nil {
		if p.leaderCtx != nil {
			p.cancelLeader()
		}
		p.leader = id
		p.leaderCtx, p.cancelLeader = context.WithCancel(context.Background())
	}
}

// untilFailover ends a call to the leader when it is replaced, so that the call is retried at once.
func (p *progress) untilFailover(ctx context.Context) (_ context.Context, release func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.trackLeader()
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(p.leaderCtx, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

// watchProgress must not wait for raft's main loop or the disk.
func (r *Replica) watchProgress() {
	r.disk.Check(r.config.DiskStall)
	r.elections.pace()
	r.progress.checkLeadership()
}
