package turns

import (
	"sync/atomic"
	"time"
)

// shortExpected is how long after a short call another one is expected.
const shortExpected = time.Second

// yielder has long calls offer their cores to other threads while short calls are expected.
//
// The queue never lets a short call wait for a long one, but the operating system does: Linux
// leaves a busy thread on its core for milliseconds after another one wakes up.
type yielder struct {
	yield func()
	made  time.Time // the times below count from it

	until atomic.Int64 // short calls are expected until then
	next  atomic.Int64 // no core is offered before then
}

// expectShort notes that a short call begins.
func (y *yielder) expectShort(now time.Time) { y.until.Store(int64(now.Sub(y.made) + shortExpected)) }

// offer lets another thread have the core, if one waits for it. A busy program beside the
// server would keep the core each time, and long calls would hardly work at all. So the next
// offer waits for half of the time that the last one took.
func (y *yielder) offer(now time.Time) {
	began := int64(now.Sub(y.made))
	if began >= y.until.Load() || began < y.next.Load() {
		return
	}
	y.yield()
	back := int64(time.Since(y.made))
	y.next.Store(back + (back-began)/2)
}
