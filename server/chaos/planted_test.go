//go:build linux

package chaos

import (
	"context"
	"testing"
	"time"
)

// TestPlanted runs the program with a bug each, has clients work without any fault but
// one that the bug needs, and demands that the checkers object that are there for the bug.
func TestPlanted(t *testing.T) {
	for _, c := range []struct {
		bug      string
		nodes    int
		checkers []string
		course   func(context.Context, *nemesis) error
	}{
		{"deaf_disk", 3, []string{"stalls"}, hangLeader},           // nobody notices that the disk of the leader hangs
		{"any_age", 3, []string{"stale"}, cutOffFollower},          // nobody looks at how old an answer is
		{"read_stale", 3, []string{"linear"}, nil},                 // a follower answers fully consistent reads from what it has
		{"lost_retry", 1, []string{"acknowledged"}, nil},           // a repeat with an idempotency key is applied again
		{"lost_entry", 3, []string{"acknowledged", "hashes"}, nil}, // an entry is acknowledged, and one member does not apply it
		{"stale_cache", 1, []string{"fresh"}, nil},                 // a set is answered from the cache after a deletion
		{"old_snapshot", 1, []string{"tokens"}, nil},               // a read is answered from some revision before the newest
		{"watch_gap", 1, []string{"watches"}, nil},                 // a watch that goes on leaves a revision out
	} {
		t.Run(c.bug, func(t *testing.T) {
			r := round{
				setting: setting{nodes: c.nodes, bug: c.bug, args: stallArgs, stale: staleLimit}, seed: seedOf(t), course: c.course,
				writers: 6, readers: 6, operations: 8_000, streams: 15, limit: 2 * time.Minute,
			}
			if c.course != nil {
				r.operations = 500 // the fault shows the bug, not the work after it
			}
			h, _ := r.play(t, newCluster(t, r.setting))
			o := h.check()
			for _, checker := range c.checkers {
				if !o.of(checker) {
					t.Errorf("with %s, %q does not object; all objections:\n%v", c.bug, checker, o)
				}
			}
		})
	}
}
