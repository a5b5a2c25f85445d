package diskwatch

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/testenv/faketime"
)

// TestStallHandler stalls voter a for good. The disks of b and c work, except during an interruption.
func TestStallHandler(t *testing.T) {
	const limit, exitAfter = 8 * time.Second, 30 * time.Second
	type leaders = map[raft.ServerID]raft.ServerID
	elected := leaders{"b": "b", "c": "b"}
	for name, c := range map[string]struct {
		leaders     leaders
		exitOff     bool
		interrupted bool // from second 20 to 40
		exitsAt     int  // second; 0 for never
	}{
		"the others have a leader": {leaders: elected, exitsAt: 30},
		"exiting is off":           {leaders: elected, exitOff: true},
		"the others pause too":     {leaders: elected, interrupted: true, exitsAt: 62},
		"the others elect nobody":  {},
		"the stalled member leads": {leaders: leaders{"b": "a", "c": "a"}},
		"the leader is a minority": {leaders: leaders{"b": "b"}},
	} {
		faketime.Test(t, func(t *testing.T) {
			began := time.Now()
			second := func() int { return int(time.Since(began).Seconds()) }
			disk := New(func() time.Duration { return time.Since(began) }, nil)
			disk.Begin(LogWrites)
			time.Sleep(limit + 100*time.Millisecond)
			disk.Check(limit)
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			exitedAt := 0
			handler := &StallHandler{
				Disk: disk, Self: "a", Exits: !c.exitOff, Grace: exitAfter - limit, Timeout: limit, Logger: slog.New(slog.DiscardHandler),
				Members: func() []raft.Server { return []raft.Server{{ID: "a"}, {ID: "b"}, {ID: "c"}} },
				Test: func(_ context.Context, s raft.Server) (raft.ServerID, bool) {
					return c.leaders[s.ID], !c.interrupted || second() < 20 || second() >= 40
				},
				Exit: func(error) {
					exitedAt = second()
					cancel()
				},
			}
			handler.Run(ctx)
			if exitedAt != c.exitsAt {
				t.Errorf("%s: it exited in second %d, want %d", name, exitedAt, c.exitsAt)
			}
		})
	}
}
