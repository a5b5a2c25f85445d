package cpushare

import (
	"sync/atomic"
	"time"
)

// expectedFor is how long after a request another one is expected.
const expectedFor = time.Second

// epoch lets a monotonic time fit in an atomic integer.
var epoch = time.Now()

// arrivals remembers when the last request of a kind began.
type arrivals struct{ until atomic.Int64 }

// Work is deferred for all requests. It yields only for short ones, or a lookup would yield for itself.
var requests, shortRequests arrivals

// NoteRequest records that a client's request begins.
func NoteRequest(now time.Time) { requests.note(now) }

// NoteShortRequest records that a request such as a check is being evaluated.
func NoteShortRequest(now time.Time) { shortRequests.note(now) }

// note rarely writes, because all cores share the value.
func (a *arrivals) note(now time.Time) {
	until := now.Sub(epoch) + expectedFor
	if (until - time.Duration(a.until.Load())).Abs() > expectedFor/16 {
		a.until.Store(int64(until))
	}
}

func (a *arrivals) expected(now time.Time) bool {
	left := time.Duration(a.until.Load()) - now.Sub(epoch)
	return left > 0 && left < 2*expectedFor // under a test's fake clock, now precedes the epoch
}
