package cpushare

import (
	"runtime"
	"sync/atomic"
	"time"
)

// Yield is called between the steps of long-running work that must not be deferred.
func Yield() {
	OfferCore()
	if spared.Load() == nil { // as in an embedding program
		goroutines.offer(time.Now())
	}
}

// OfferCore is Yield for a long request, which package turns orders among the other requests.
func OfferCore() {
	KeepSpare()
	threads.offer(time.Now())
}

// Parallelism returns the number of goroutines among which such work may be divided now.
func Parallelism() int {
	if shortRequests.expected(time.Now()) {
		return max(Cores()-1, 1)
	}
	return Cores()
}

// yielder offers the caller's core to other threads while short requests are expected. Linux
// would leave a busy thread on its core for milliseconds after another one wakes up.
type yielder struct {
	yield func()
	made  time.Time
	next  atomic.Int64 // since made; no core is offered before then
}

var (
	threads    = yielder{yield: yieldCore, made: epoch}
	goroutines = yielder{yield: runtime.Gosched, made: epoch}
)

// offer lets another thread have the core, if one waits for it. A busy program beside the
// server would keep the core each time, and the caller would hardly work at all. So the next
// offer waits for half of the time that the last one took.
func (y *yielder) offer(now time.Time) {
	began := int64(now.Sub(y.made))
	if !shortRequests.expected(now) || began < y.next.Load() {
		return
	}
	y.yield()
	back := int64(time.Since(y.made))
	y.next.Store(back + (back-began)/2)
}
