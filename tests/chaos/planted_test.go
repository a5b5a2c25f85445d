//go:build linux

package chaos

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/testenv"
)

// TestPlanted runs the program with a bug each, has clients work without any fault but
// one that the bug needs, and demands that the checkers object that are there for the bug.
func TestPlanted(t *testing.T) {
	testenv.Long(t, "builds a patched server and injects faults")
	for _, c := range []struct {
		bug      string
		nodes    int
		checkers []string
		course   func(context.Context, *nemesis) error
	}{
		{"deaf_disk", 3, []string{"stalls"}, hangLeader},           // nobody notices that the disk of the leader hangs
		{"any_age", 3, []string{"stale"}, cutOffFollower},          // nobody looks at how old an answer is
		{"read_stale", 3, []string{"linear"}, nil},                 // a follower answers fully consistent reads from what it has
		{"read_unapplied", 3, []string{"fresh"}, nil},              // a fully consistent read has only what was acknowledged
		{"default_stale", 3, []string{"default"}, nil},             // a default read does not ask the leader
		{"lost_retry", 1, []string{"acknowledged"}, nil},           // a repeat with an idempotency key is applied again
		{"lost_entry", 3, []string{"acknowledged", "hashes"}, nil}, // an entry is acknowledged, and one member does not apply it
		{"stale_cache", 1, []string{"fresh"}, nil},                 // a set is answered from the cache after a deletion
		{"old_snapshot", 1, []string{"tokens"}, nil},               // a read is answered from some revision before the newest
		{"watch_gap", 1, []string{"watches"}, nil},                 // a watch that goes on leaves a revision out
	} {
		t.Run(c.bug, func(t *testing.T) {
			r := round{
				setting: setting{nodes: c.nodes, bug: c.bug, args: stallArgs, stale: staleLimit, uneven: c.bug == "read_unapplied"}, seed: seedOf(t), course: c.course,
				writers: 6, readers: 6, streams: 15, limit: 2 * time.Minute,
			}
			if c.bug == "deaf_disk" {
				r.readers = 0 // it shows in the writes, and readers would be busy for all of stallLimit
			}
			// A short round shows most bugs. Only when it does not, a long one has to.
			lengths := []int64{500, 8_000}
			if c.course != nil {
				lengths = lengths[:1] // the fault shows the bug, not the work after it
			}
			var o objections
			for _, r.operations = range lengths {
				t.Run(fmt.Sprint(r.operations), func(t *testing.T) {
					h, _ := r.play(t, newCluster(t, r.setting))
					o = h.check()
				})
				if !slices.ContainsFunc(c.checkers, func(checker string) bool { return !o.of(checker) }) {
					return
				}
			}
			t.Errorf("with %s, not all of %q object; all objections:\n%v", c.bug, c.checkers, o)
		})
	}
}
