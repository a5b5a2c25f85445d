package compaction

import (
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/store"
)

const largeStore = 3 << 30 // about 10^7 relationships

var start = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

func started(history int64) *reclaimPace {
	p := new(reclaimPace)
	p.begin(start, store.Garbage{Bytes: history, TotalBytes: largeStore})
	return p
}

func TestScansAfterStart(t *testing.T) {
	const starts = 10_000
	for _, c := range []struct {
		name        string
		history     int64
		uptime      time.Duration
		least, most int // starts with a scan
	}{
		{"no obsolete history", 0, 1000 * time.Hour, 0, 0},
		{"a little, at the start", 1000, time.Second, 0, 15},
		{"a little, with frequent restarts", 1000, 5 * time.Minute, 50, 300},
		{"a little, without a restart", 1000, 6 * time.Hour, starts, starts},
		{"a tenth", largeStore / 10, 20 * time.Minute, starts, starts},
		{"enough for a compaction", largeStore / 3, 0, starts, starts},
	} {
		scans := 0
		for range starts {
			if started(c.history).due(start.Add(c.uptime)) {
				scans++
			}
		}
		if scans < c.least || scans > c.most {
			t.Errorf("%s: %d scans in %d starts, want %d to %d", c.name, scans, starts, c.least, c.most)
		}
	}
}

func TestMovingFloorAfterStart(t *testing.T) {
	p := started(0)
	p.freed = 1000
	if p.due(start.Add(time.Hour)) || !p.due(start.Add(6*time.Hour)) {
		t.Errorf("a little history does not get the longest pause: %+v", p)
	}
	p.freed = largeStore / 3
	if !p.due(start.Add(time.Minute)) {
		t.Errorf("much history does not get the shortest pause: %+v", p)
	}
}

func TestOnlyAFailedScanIsRepeated(t *testing.T) {
	for _, failed := range []bool{false, true} {
		p := started(largeStore / 3)
		ended := start.Add(time.Second)
		p.scanned(start, ended, store.Garbage{TotalBytes: largeStore}, failed)
		if p.due(ended.Add(time.Second)) || p.due(ended.Add(time.Hour)) != failed {
			t.Errorf("failed: %t; %+v", failed, p)
		}
	}
}
