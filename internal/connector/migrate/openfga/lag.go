package openfga

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/pemba-authz/pemba/internal/connector/migrate"
	"github.com/pemba-authz/pemba/internal/lib/retry"
)

// standing is how current a store is. It is immutable.
type standing struct {
	at      time.Time // Pemba has all that the source showed then; zero if unknown
	busy    bool      // the last step changed something
	problem string    // why the store is not a usable copy
	failure error
}

func (st *standing) ended() bool {
	_, conflict := errors.AsType[*migrate.ConflictError](st.failure)
	return conflict
}

// stand records a step.
func (s *store) stand(at time.Time, busy bool) {
	next := &standing{at: at, busy: busy}
	switch n := len(s.models); {
	case s.state.GetSuspended() != "":
		next.at = s.standing.Load().at
		next.problem = "it is suspended: " + s.state.GetSuspended()
	case s.differs:
		next.problem = "its tuples differ from the source's"
	case n > 0 && s.models[n-1].invalid != "" && !s.models[n-1].refused:
		next.problem = "only the source can use its newest model"
	}
	s.standing.Store(next)
}

func (s *store) fail(err error) {
	s.standing.Store(&standing{at: s.standing.Load().at, problem: err.Error(), failure: err})
}

// listing is the stores that the source had at a time.
type listing struct {
	at         time.Time
	stores     []*store
	beforeCopy bool // it lacks the stores that were created during the copy
}

// lagReport prints how far Pemba is behind. It calls no server, so that it goes on while
// one hangs.
type lagReport struct {
	*Import
	listed atomic.Pointer[listing]
}

// lagEvery is how often a lag is printed, and by how much a poll of an idle store may be late.
const lagEvery = 5 * time.Second

func (l *lagReport) run(ctx context.Context) {
	told := ""
	toldAt := time.Time{}
	wasIdle := true
	for retry.Sleep(ctx, min(l.Interval, time.Second)) == nil {
		applied := l.followed.Load()
		line, idle := l.describe()
		line += fmt.Sprintf("; %d applied since the copy", applied)
		if (idle && line != told) || (!idle && (wasIdle || time.Since(toldAt) >= lagEvery)) {
			told = line
			toldAt = time.Now()
			wasIdle = idle
			l.Reporter.Note("%s", line)
		}
	}
}

// describe bounds the age of the oldest change that is not applied.
func (l *lagReport) describe() (line string, idle bool) {
	listed := l.listed.Load()
	oldest := listed.at
	where := "the list of stores"
	busy := listed.beforeCopy
	problems := 0
	example := ""
	for _, s := range listed.stores {
		st := s.standing.Load()
		busy = busy || st.busy
		if st.at.Before(oldest) {
			oldest = st.at
			where = "store " + s.ID
		}
		if st.problem != "" {
			problems++
			example = s.ID + ": " + st.problem
		}
	}
	switch lag := time.Since(oldest); {
	case problems == 0 && !busy && lag < l.Interval+lagEvery:
		return "0 behind", true
	case oldest.IsZero():
		line = "behind by an unknown time"
	default:
		line = fmt.Sprintf("up to %.1fs behind (%s)", lag.Seconds(), where)
	}
	if problems > 0 {
		line += fmt.Sprintf("; %d of %d stores not ready (%s)", problems, len(listed.stores), example)
	}
	return line, false
}
