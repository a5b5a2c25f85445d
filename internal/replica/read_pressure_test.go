package replica

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestProposersHearOfWaitingReads(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.found(3)
		leader, followers := g.leader(), g.followers()
		writer, reader := followers[0], followers[1]
		read := func() {
			if err := reader.reads.newest(t.Context()); err != nil {
				t.Error(err)
			}
		}
		propose(t, writer, Proposal{Tx: schemaOf(testSchema)})
		time.Sleep(2 * readPressureLasts)
		read()
		propose(t, writer, Proposal{Tx: touch(t, "document:a#viewer@user:anne")})
		if leader.WritesDelayReads() || writer.WritesDelayReads() {
			t.Error("a read between two writes counts as waiting")
		}

		// The leader's state machine stops after one write, and the next is committed meanwhile.
		resume := make(chan struct{})
		synctest.Wait()
		moved := leader.machine.moved
		leader.machine.moved = func() {
			moved()
			<-resume
		}
		var running sync.WaitGroup
		for _, text := range []string{"document:b#viewer@user:anne", "document:c#viewer@user:anne"} {
			write := Proposal{Tx: touch(t, text)}
			running.Go(func() {
				if _, err := writer.Propose(t.Context(), write); err != nil {
					t.Error(err)
				}
			})
			time.Sleep(100 * time.Millisecond)
		}
		running.Go(read)
		time.Sleep(100 * time.Millisecond)
		close(resume)
		running.Wait()
		if !leader.WritesDelayReads() || !writer.WritesDelayReads() {
			t.Errorf("the leader knows: %t; the writer knows: %t", leader.WritesDelayReads(), writer.WritesDelayReads())
		}
		time.Sleep(readPressureLasts)
		if leader.WritesDelayReads() || writer.WritesDelayReads() {
			t.Error("the pressure outlasts the reads")
		}
	})
}
