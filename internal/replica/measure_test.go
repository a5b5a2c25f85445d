package replica

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/testenv/faketime"
)

// TestMeter counts values at, below and above the bounds.
func TestMeter(t *testing.T) {
	m := newMeter(1, 2, 3) // 1, 2, 4
	for _, v := range []float64{0, 1, 1.5, 4, 5, 100} {
		m.note(v)
	}
	d := m.distribution()
	if !slices.Equal(d.Bounds, []float64{1, 2, 4}) || !slices.Equal(d.Counts, []uint64{2, 3, 4}) || d.Count != 6 || d.Sum != 111.5 {
		t.Errorf("%+v", d)
	}
}

// TestLogTook simulates a disk that becomes slow, and then fast again.
func TestLogTook(t *testing.T) {
	m := newMeters()
	recent := func() time.Duration { return time.Duration(m.logRecent.Load()) }
	m.logTook(time.Millisecond)
	if recent() != time.Millisecond {
		t.Errorf("after one write of a millisecond: %v", recent())
	}
	for range 20 {
		m.logTook(time.Second)
	}
	if slow := recent(); slow < 900*time.Millisecond || slow > time.Second {
		t.Errorf("after 20 writes of a second: %v", slow)
	}
	for range 100 {
		m.logTook(time.Millisecond)
	}
	if quick := recent(); quick > 2*time.Millisecond {
		t.Errorf("after 100 writes of a millisecond: %v", quick)
	}
}

// TestSmallWriteIsPublishedBeforeLargeOne runs on the fake clock, so no piece ends because of its duration.
func TestSmallWriteIsPublishedBeforeLargeOne(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		b := newBench(t)
		b.must(schemaOf(testSchema))
		var logs []*raft.Log
		for _, size := range []int{1, 1, 1000, 1} {
			index := b.index + uint64(len(logs)) + 1
			var texts []string
			for i := range size {
				texts = append(texts, fmt.Sprintf("document:%d#viewer@user:u%d", index, i))
			}
			data, err := (&command{kind: kindTransaction, time: b.now, tx: touch(t, texts...)}).encode()
			if err != nil {
				t.Fatal(err)
			}
			logs = append(logs, &raft.Log{Index: index, Type: raft.LogCommand, Data: data})
		}
		var published []uint64
		b.m.moved = func() { published = append(published, uint64(b.m.store.Head())-b.index) }
		measured := &measuredMachine{machine: b.m, meters: newMeters(), gate: newAdmission().gate, committed: func() {}}
		measured.meters.ran = func() time.Duration { return 0 }
		if results := measured.ApplyBatch(logs); len(results) != len(logs) {
			t.Errorf("%d results for %d entries", len(results), len(logs))
		}
		if !slices.Equal(published, []uint64{2, 4}) {
			t.Errorf("revisions were published after %v entries, want after 2 and 4", published)
		}
	})
}
