package graphindex

import (
	"runtime"
	"runtime/metrics"
	"time"
)

// Yielder lets requests go before background work, without starving it. Under overload a yield
// waits for every runnable request, and the overload can last until the graph is built.
type Yielder struct{ next time.Time }

// Yield does nothing until the caller has had as much time as its last yield took.
func (y *Yielder) Yield() { y.yield(runtime.Gosched, 1) }

// lowPriorityRatio is how much longer work of low priority may wait than it runs.
const lowPriorityRatio = 4

// sleepIfBusy frees the processor if other goroutines wait for one. After Gosched alone, it would
// resume the caller instead of taking work from other processors.
func sleepIfBusy() {
	runtime.Gosched()
	sample := []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}}
	if metrics.Read(sample); sample[0].Value.Uint64() > 0 {
		time.Sleep(time.Millisecond)
	}
}

func (y *Yielder) yield(wait func(), ratio int) {
	if began := time.Now(); !began.Before(y.next) {
		wait()
		y.next = time.Now().Add(time.Since(began) / time.Duration(ratio))
	}
}
