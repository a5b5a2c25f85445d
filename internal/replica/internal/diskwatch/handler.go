package diskwatch

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// StallHandler decides what a member does about its stalled disk. Such a member still answers checks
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
type StallHandler struct {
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
func (h *StallHandler) Withdrawn() error {
	if !h.dispensable.Load() {
		return nil
	}
	return h.Disk.Err()
}

// Run handles stalls until ctx ends.
func (h *StallHandler) Run(ctx context.Context) {
	defer h.running.Wait()
	for ctx.Err() == nil {
		select {
		case <-h.Disk.Stalled():
			h.handleStall(ctx)
		case <-ctx.Done():
		}
	}
}

// handleStall returns when the disk has recovered or ctx ends.
func (h *StallHandler) handleStall(ctx context.Context) {
	defer h.dispensable.Store(false)
	h.log("a disk write is stalled: this node keeps answering checks unless the other voters can work without it")
	var since time.Duration // when the member became dispensable
	for h.Disk.Stall() != nil {
		dispensable := h.survey(ctx, formMajority)
		before := h.dispensable.Swap(dispensable)
		if dispensable && !before {
			since = h.Disk.ran()
			h.log("a disk write is stalled: this node is not ready and does not lead, because the other voters can work without it")
		}
		if dispensable && h.Exits && h.Disk.ran()-since >= h.Grace && h.survey(ctx, haveLeader) {
			if stall := h.Disk.Stall(); stall != nil {
				h.Exit(stall)
			}
		}
		select {
		case <-time.After(stallReviewEvery):
		case <-ctx.Done():
			return
		}
	}
	h.running.Go(func() { h.Logger.Info("the disk has recovered: the stalled write completed") })
}

func (h *StallHandler) log(message string) {
	if stall := h.Disk.Stall(); stall != nil {
		h.running.Go(func() { h.Logger.Error(message, "write", stall.What, "took", stall.Took.String()) })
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
func (h *StallHandler) survey(ctx context.Context, sufficient func(working workingVoters, majority int) bool) bool {
	ctx, cancel := context.WithTimeout(ctx, h.Timeout)
	defer cancel()
	type result struct {
		id, leader raft.ServerID
		passed     bool
	}
	servers := h.Members()
	results := make(chan result, len(servers))
	var voters, asked int
	for _, server := range servers {
		if server.Suffrage == raft.Voter {
			voters++
		}
		if server.Suffrage != raft.Voter || server.ID == h.Self {
			continue
		}
		asked++
		h.running.Go(func() {
			leader, passed := h.Test(ctx, server)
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
