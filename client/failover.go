package client

import (
	"errors"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/internal/lib/retry"
)

// failover is what one call has learned about the members.
//
// A call proceeds in rounds, and pauses only between them. A round asks each member at most once,
// and none before the delay that it requested of this call. A delay requested of another call only
// lowers a member's priority, because it may depend on the size of that request.
type failover struct {
	asked   []*member // in this round
	retryAt map[*member]time.Time
	hangs   int // attempts that ended with errHung
}

// failed records an attempt that may be repeated.
func (f *failover) failed(m *member, err error) {
	f.asked = append(f.asked, m)
	if errors.Is(err, errHung) {
		f.hangs++
	}
	delete(f.retryAt, m)
	if delay := retry.RequestedPause(err); delay > 0 {
		if f.retryAt == nil {
			f.retryAt = map[*member]time.Time{}
		}
		f.retryAt[m] = time.Now().Add(delay)
	}
}

// allows reports whether the current round may ask m.
func (f *failover) allows(m *member) bool {
	return !slices.Contains(f.asked, m) && f.delay(m) <= 0
}

// delay returns how long the call must wait before it asks m.
func (f *failover) delay(m *member) time.Duration {
	if at, ok := f.retryAt[m]; ok {
		return time.Until(at)
	}
	for _, at := range f.retryAt {
		// A short wait for a member that answers is better than one that probably hangs.
		if time.Until(at) < probeInterval && m.condition() == silent {
			return probeInterval
		}
	}
	return 0
}

// endRound returns the error of a round whose last attempt failed with err.
func (f *failover) endRound(all []*member, err error) error {
	f.asked = nil
	shortest := f.delay(all[0])
	for _, m := range all[1:] {
		shortest = min(shortest, f.delay(m))
	}
	return roundError{err, shortest}
}

// roundError gives retry.Loop the shortest delay of all members, instead of that of the last.
type roundError struct {
	error
	delay time.Duration
}

func (e roundError) Unwrap() error             { return e.error }
func (e roundError) RetryAfter() time.Duration { return e.delay }
