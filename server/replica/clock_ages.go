package replica

import (
	"time"

	"github.com/pemba-authz/pemba/server/store"
)

// revisionAges measures the age of revisions with the monotonic clock, so that retention
// continues while their recorded times are unconfirmed or in the future.
type revisionAges struct {
	marks []revisionMark // oldest first
	aged  store.Revision
}

type revisionMark struct {
	uptime time.Duration
	head   store.Revision
}

const marksPerRetention = 1000

// floor notes the head, and returns a revision that was the head at least a retention ago.
func (a *revisionAges) floor(uptime time.Duration, head store.Revision, retention time.Duration) store.Revision {
	for len(a.marks) > 0 && uptime-a.marks[0].uptime >= retention {
		a.aged, a.marks = a.marks[0].head, a.marks[1:]
	}
	if n := len(a.marks); n == 0 || uptime-a.marks[n-1].uptime >= retention/marksPerRetention {
		a.marks = append(a.marks, revisionMark{uptime, head})
	}
	return a.aged
}
