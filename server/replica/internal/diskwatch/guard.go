package diskwatch

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// Guard decides what a member does about its stalled disk. Such a member still answers checks
// and heartbeats. If the others cannot commit without it, withdrawing would only add an outage of
// checks to that of writes. So it asks the other voters to test their disks, whatever its role.
//
// Invariants:
//   - It gives up leadership and readiness only while it is dispensable: a majority of the voters
//     passed the last test. A voter that does not answer has not passed.
//   - It exits only if such a majority also follows a leader among them, and only after it has been
//     dispensable for all of Grace. Disks that recover one after another thus cause no exit.
//   - The guard never waits for this member's disk, raft's main loop or the logger.
//   - Only availability depends on this rule.
type Guard struct {
	Disk    *Watch
	Self    raft.ServerID
	Members func() []raft.Server
	Exits   bool          // the member may exit at all
	Grace   time.Duration // before it does
	Timeout time.Duration // for one test
	Logger  *slog.Logger
	Exit    func(error)

	// Test returns the leader that a voter follows, and whether its disk works.
	Test func(context.Context, raft.Server) (leader raft.ServerID, passed bool)

	dispensable atomic.Bool
	running     sync.WaitGroup
}

// stallReviewEvery is the time between two tests during a stall.
const stallReviewEvery = time.Second

// Withdrawn returns the current stall if the member is dispensable.
func (g *Guard) Withdrawn() error {
	if !g.dispensable.Load() {
		return nil
	}
	return g.Disk.Err()
}

// Run handles stalls until ctx ends.
func (g *Guard) Run(ctx context.Context) {
	defer g.running.Wait()
	for ctx.Err() == nil {
		select {
		case <-g.Disk.Stalled():
			g.handleStall(ctx)
		case <-ctx.Done():
		}
	}
}

// handleStall returns when the disk has recovered or ctx ends.
func (g *Guard) handleStall(ctx context.Context) {
	defer g.dispensable.Store(false)
	g.log("a disk write is stalled: this node keeps answering checks unless the other voters can work without it")
	var since time.Duration // when the member became dispensable
	for g.Disk.Stall() != nil {
		dispensable := g.survey(ctx, formMajority)
		before := g.dispensable.Swap(dispensable)
		if dispensable && !before {
			since = g.Disk.ran()
			g.log("a disk write is stalled: this node is not ready and does not lead, because the other voters can work without it")
		}
		if dispensable && g.Exits && g.Disk.ran()-since >= g.Grace && g.survey(ctx, haveLeader) {
			if stall := g.Disk.Stall(); stall != nil {
				g.Exit(stall)
			}
		}
		select {
		case <-time.After(stallReviewEvery):
		case <-ctx.Done():
			return
		}
	}
	g.running.Go(func() { g.Logger.Info("the disk has recovered: the stalled write completed") })
}

func (g *Guard) log(message string) {
	if stall := g.Disk.Stall(); stall != nil {
		g.running.Go(func() { g.Logger.Error(message, "write", stall.What, "took", stall.Took.String()) })
	}
}

// workingVoters maps each voter that has passed a test to the leader that it follows.
type workingVoters map[raft.ServerID]raft.ServerID

func formMajority(working workingVoters, majority int) bool { return len(working) >= majority }

func haveLeader(working workingVoters, majority int) bool {
	supporters := map[raft.ServerID]int{}
	for _, leader := range working {
		supporters[leader]++
	}
	for id, leader := range working {
		if id == leader && supporters[id] >= majority {
			return true
		}
	}
	return false
}

// survey tests the other voters, and returns true as soon as those that have passed are sufficient.
func (g *Guard) survey(ctx context.Context, sufficient func(working workingVoters, majority int) bool) bool {
	ctx, cancel := context.WithTimeout(ctx, g.Timeout)
	defer cancel()
	type result struct {
		id, leader raft.ServerID
		passed     bool
	}
	servers := g.Members()
	results := make(chan result, len(servers))
	var voters, asked int
	for _, server := range servers {
		if server.Suffrage == raft.Voter {
			voters++
		}
		if server.Suffrage != raft.Voter || server.ID == g.Self {
			continue
		}
		asked++
		g.running.Go(func() {
			leader, passed := g.Test(ctx, server)
			results <- result{server.ID, leader, passed}
		})
	}
	working := workingVoters{}
	for range asked {
		if r := <-results; r.passed {
			working[r.id] = r.leader
		}
		if sufficient(working, voters/2+1) {
			return true
		}
	}
	return false
}
