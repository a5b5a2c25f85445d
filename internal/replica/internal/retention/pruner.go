package retention

import (
	"time"

	"github.com/pemba-authz/pemba/internal/store"
)

const (
	// The floor is raised by at least floorStep revisions or floorBytes of history, or once
	// in floorInterval, because raising it takes a revision too.
	floorStep     = 1000
	floorBytes    = 64 << 10
	floorInterval = time.Hour

	// How far pruning may lag behind a retention.
	pruneLag          = floorInterval + time.Minute
	pruneLagRevisions = 100_000
)

// Pruner decides when the floor is raised. The zero value is ready, for one goroutine.
type Pruner struct {
	last time.Time // when it last named a floor
	ages revisionAges
}

// Times are the clocks of a member.
type Times struct {
	Now       time.Time
	Confirmed time.Time // a lower bound of the true time

	// Uptime is read after the head, so that no revision seems older than it is.
	Uptime func() time.Duration
}

// NextFloor returns the floor to propose, or 0 if raising it is not worth a revision yet.
func (p *Pruner) NextFloor(policy *Policy, s *store.Store, at Times) (store.Revision, error) {
	keep, err := policy.Resolve(s)
	if err != nil {
		return 0, err
	}
	target, err := s.FloorFor(at.Confirmed, keep.Age, keep.Revisions)
	if err != nil {
		return 0, err
	}
	head := s.Head()
	target = max(target, p.ages.floor(at.Uptime(), head, keep.Age))
	floor := s.Floor()
	if target <= floor {
		return 0, nil
	}
	recent := at.Now.Sub(p.last).Abs() < floorInterval
	if recent && target-floor < floorStep && s.HistoryBytes(floor, target) < floorBytes {
		return 0, nil
	}
	p.last = at.Now
	policy.recordInferred()
	return target, nil
}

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
		a.aged = a.marks[0].head
		a.marks = a.marks[1:]
	}
	if n := len(a.marks); n == 0 || uptime-a.marks[n-1].uptime >= retention/marksPerRetention {
		a.marks = append(a.marks, revisionMark{uptime, head})
	}
	return a.aged
}
