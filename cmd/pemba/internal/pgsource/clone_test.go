package pgsource

import (
	"testing"
	"time"
)

func TestServersAtANewAddress(t *testing.T) {
	start, now := time.Unix(1, 0), time.Unix(1000, 0)
	for _, c := range []struct {
		name  string
		run   serverRun
		round int64
		want  bool
	}{
		{"same server", serverRun{start: start, recovered: true}, 5, true},
		{"moved", serverRun{start: now}, 5, true},
		{"old cold backup", serverRun{start: now}, 4, false},
		{"fresh base backup", serverRun{now, now, true, false}, 5, false},
		{"failover", serverRun{now, now, true, true}, 4, true},
		{"promoted long ago", serverRun{now, start, true, true}, 4, false},
	} {
		s := &Source{stamped: c.round}
		s.doc.Begun, s.doc.Position.Start, s.doc.Position.Time = 5, start, now
		if got := s.continuedBy(c.run); got != c.want {
			t.Errorf("%s: followed: %t", c.name, got)
		}
	}
}
