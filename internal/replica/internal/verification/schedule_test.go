package verification

import (
	"testing"
	"time"
)

// TestVerifyTurns simulates the verifications of the members for a month, with
// different clocks and restarts. Each must verify about once a day, and no two may
// start together.
func TestVerifyTurns(t *testing.T) {
	const every, members = 24 * time.Hour, 3
	start := time.Date(2030, 1, 1, 5, 0, 0, 0, time.UTC)
	var last [members]time.Time
	var passes [members]int
	var newest time.Time
	for now := start; now.Before(start.Add(30 * every)); now = now.Add(10 * time.Second) {
		for rank := range members {
			if !isDue(now, start, last[rank], every, rank, members) {
				continue
			}
			if gap := now.Sub(newest); !newest.IsZero() && gap < stagger-time.Minute {
				t.Errorf("member %d begins %v after another", rank, gap)
			}
			if gap := now.Sub(last[rank]); !last[rank].IsZero() && gap > every*3/2+time.Minute {
				t.Errorf("member %d was not verified for %v", rank, gap)
			}
			last[rank], newest = now, now
			passes[rank]++
		}
	}
	for rank, n := range passes {
		if n < 28 || n > 32 {
			t.Errorf("member %d verified %d times in 30 days", rank, n)
		}
	}
}
