package decisionlog

import (
	"testing"

	"github.com/pemba-authz/pemba/engine"
)

// The log of this test has no writer, so its queue only fills.
func TestContextualBoundsTheQueueAndAWrite(t *testing.T) {
	l := &Log{queue: make(chan Record, 4096)}
	large := Record{Contextual: make([]engine.Relationship, 1000)}
	for range 100 {
		l.Add(large)
	}
	l.Add(Record{})
	if _, full, _ := l.Counts(); full != 34 || len(l.queue) != 67 {
		t.Fatalf("%d records are queued, and %d were dropped", len(l.queue), full)
	}
	if n := len(l.take(nil, false)); n != 20 {
		t.Errorf("a write has %d records", n)
	}
	l.Add(large)
	if _, full, _ := l.Counts(); full != 34 {
		t.Error("a record was dropped after the write had made room")
	}
}
