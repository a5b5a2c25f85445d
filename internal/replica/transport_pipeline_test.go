package replica

import (
	"io"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/replica/internal/raftfix"
	"github.com/pemba-authz/pemba/internal/replica/internal/timeline"
)

// TestPipelineWithoutReader sends entries to a member that refuses them, and does
// not read the answers, as raft does after the first refusal. Sending must still
// end, and the answers must be available.
func TestPipelineWithoutReader(t *testing.T) {
	network := func() *raft.NetworkTransport {
		n, err := raft.NewTCPTransport("127.0.0.1:0", nil, 1, 10*time.Second, io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = n.Close() })
		return n
	}
	ours, theirs := network(), network()
	unknown := func() timeline.Timeline { return timeline.Timeline{} }
	from, to := newRaftTransport(ours, "from", unknown), newRaftTransport(theirs, "to", unknown)
	defer from.close()
	to.start()
	defer to.close()
	ended := make(chan struct{})
	defer close(ended)
	go func() {
		for {
			select {
			case call := <-to.Consumer():
				call.Respond(&raft.AppendEntriesResponse{}, nil)
			case <-ended:
				return
			}
		}
	}()

	p, err := from.AppendEntriesPipeline("to", theirs.LocalAddr())
	if err != nil {
		t.Fatal(err)
	}
	const entries = 20
	sent := make(chan error, entries)
	go func() {
		for term := range uint64(entries) {
			_, err := p.AppendEntries(&raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ID: []byte("from")}, Term: term}, new(raft.AppendEntriesResponse))
			sent <- err
		}
	}()
	late := time.After(20 * time.Second)
	for range entries {
		select {
		case err := <-sent:
			if err != nil {
				t.Fatal(err)
			}
		case <-late:
			t.Fatal("sending waits for the reader of the answers")
		}
	}
	for term := range uint64(entries) {
		answer := <-p.Consumer()
		if err := answer.Error(); err != nil || answer.Request().Term != term || answer.Response().Success {
			t.Fatalf("answer %d: %+v, %v", term, answer.Response(), err)
		}
	}
	if err := p.Close(); err != nil {
		t.Fatal(err)
	}
	if err := p.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestBacklogDrains pauses a follower's disk during a burst of writes. It must then catch up from
// the idle leader at two requests per round trip of the fake clock, and receive no entry twice.
func TestBacklogDrains(t *testing.T) {
	const (
		requests  = 10
		roundTrip = 20 * time.Millisecond
	)
	grouped(t, func(t *testing.T, g *group) {
		g.pipes = &pipes{latency: roundTrip / 2}
		brakes := braked(g)
		leader := g.leader()
		follower := g.follower()
		propose(t, leader, Proposal{Tx: schemaOf(testSchema)})
		traffic := func() int64 {
			before := g.pipes.sent.Load()
			time.Sleep(3 * time.Second)
			return g.pipes.sent.Load() - before
		}
		idle := traffic()

		release := brakes[follower.config.Name].hang()
		defer release()
		var writers sync.WaitGroup
		for range raftfix.MaxAppendEntries {
			writers.Go(func() {
				for range requests {
					propose(t, leader, Proposal{Tx: touch(t, "document:a#viewer@user:anne")})
				}
			})
		}
		writers.Wait()
		head := leader.Head()
		release()
		time.Sleep((requests/2 + 2) * roundTrip)
		if follower.Head() < head {
			t.Errorf("the follower has revision %d of %d", follower.Head(), head)
		}
		if after := traffic(); after > 2*idle {
			t.Errorf("the idle cluster sent %d bytes, and %d before the writes", after, idle)
		}
		g.same()
	})
}
