package replica

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/replica/internal/bootstrap"
	"github.com/pemba-authz/pemba/internal/replica/internal/clocks"
	"github.com/pemba-authz/pemba/internal/replica/internal/diskwatch"
	"github.com/pemba-authz/pemba/internal/replica/internal/reads"
	"github.com/pemba-authz/pemba/internal/replica/internal/verification"
	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// newReplica wires the components, each after those that it uses. Nothing runs until open.
func newReplica(c Config) *Replica {
	r := &Replica{config: c, proposalIDs: newProposalIDs(), meters: newMeters()}
	r.since = time.Now() // c.Now may be set back, as the demo does to write its history
	r.lifecycle.start(c.Logger)
	r.admission = newAdmission()
	r.retention = newRetention(&c)
	r.damage = verification.NewMarker(c.markerPath(), c.Logger)
	r.wall = clocks.NewWall(c.Now, c.MaxClockSkew)
	r.runTime = clocks.NewRunTime(r.elapsed.Now)
	if c.RefuseAfterPause {
		r.pauses = clocks.NewPauses(r.elapsed.Now)
	}
	r.fresh = reads.NewFreshness(r.elapsed)
	r.disk = diskwatch.New(r.runTime.Now, c.hold)
	r.meters.ran = r.runTime.Now
	r.config.Store.Syncing = func() func() { return r.disk.Begin("the database") }
	r.fence = r.newFence()
	r.node = &node{
		config: &r.config, elapsed: r.elapsed, runTime: r.runTime, disk: r.disk, damage: r.damage,
		first: make(chan struct{}), stop: make(chan struct{}),
	}
	r.progress = &progress{
		config: &r.config, life: &r.lifecycle, local: &r.localMember, node: r.node,
		runTime: r.runTime, wall: r.wall, disk: r.disk, fresh: r.fresh, voters: map[raft.ServerID]voterProgress{},
	}
	r.forwarding.send = r.forwardBatch
	r.forwarding.withhold = func(ctx context.Context) *peerv1.Fault { return r.faultOf(r.delayedByPause(ctx)) }
	r.timelines = &timelineWatch{
		config: &r.config, life: &r.lifecycle, local: &r.localMember, node: r.node,
		fresh: r.fresh, applied: func() uint64 { return r.machine.index.Load() },
	}
	r.peers = &peers{
		config: &r.config, life: &r.lifecycle, local: &r.localMember, node: r.node,
		timelines: r.timelines, retention: r.retention,
	}
	r.discovery = &discovery{
		config: &r.config, life: &r.lifecycle, local: &r.localMember, node: r.node,
		peers: r.peers, timelines: r.timelines, retention: r.retention, pledge: bootstrap.NewPledge(c.pledgePath()),
	}
	r.discovery.join.Store(&c.Join)
	settings := func() settings { return r.machine.settings() } // the machine exists once the store is open
	r.survey = &survey{
		config: &r.config, life: &r.lifecycle, local: &r.localMember, node: r.node,
		peers: r.peers, wall: r.wall, settings: settings, ownState: r.self,
	}
	r.space = r.newDiskSpace()
	r.membership = &membership{
		logger: c.Logger, life: &r.lifecycle, local: &r.localMember, node: r.node,
		peers: r.peers, survey: r.survey, settings: settings, propose: r.propose, changeLock: make(chan struct{}, 1),
	}
	r.verifier = r.newVerifier()
	r.autopilot = &autopilot{
		config: &r.config, life: &r.lifecycle, local: &r.localMember, node: r.node,
		survey: r.survey, membership: r.membership, progress: r.progress,
	}
	r.reads = &readBarrier{
		config: &r.config, life: &r.lifecycle, local: &r.localMember, node: r.node,
		progress: r.progress, fresh: r.fresh, head: r.Head, reportLag: r.reportLag,
	}
	r.reads.init()
	r.clock = &timekeeper{
		config: &r.config, life: &r.lifecycle, local: &r.localMember, node: r.node,
		wall: r.wall, disk: r.disk, peers: r.peers, membership: r.membership,
		headSchema: r.headSchema, appendToLog: r.appendToLog, logTime: logTime{resetting: make(chan struct{}, 1)},
	}
	r.hashes = &hashComparer{config: &r.config, node: r.node, survey: r.survey, ownHash: r.hash}
	r.spaceWatch = &spaceWatch{
		config: &r.config, life: &r.lifecycle, node: r.node,
		disk: r.space, survey: r.survey, halt: func(err error) { r.machine.halt(err) },
	}
	r.graph = &graphWatch{logger: c.Logger, life: &r.lifecycle, node: r.node, survey: r.survey}
	r.elections = &elections{config: &r.config, local: &r.localMember, node: r.node, disk: r.disk, meters: r.meters}
	return r
}
