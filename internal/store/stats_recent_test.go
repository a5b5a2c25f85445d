package store

import (
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv"
)

func TestRecentStatsDoNotWaitForAWrite(t *testing.T) {
	s := open(t, Config{InMemory: true})
	before := s.RecentStats()
	sn, err := s.Snapshot(0)
	if err != nil {
		t.Fatal(err)
	}
	defer sn.Close()
	s.mu.Lock() // as Apply does
	for range 100 {
		if got := s.RecentStats(); got.Snapshots != before.Snapshots {
			t.Errorf("%d snapshots during the write, and %d before it", got.Snapshots, before.Snapshots)
		}
	}
	if waiting := s.recent.overdue.Load(); waiting != 1 {
		t.Errorf("%d goroutines wait for the write", waiting)
	}
	s.mu.Unlock()
	testenv.Eventually(t, "the statistics are current again", func() bool { return s.RecentStats().Snapshots > before.Snapshots })
}
