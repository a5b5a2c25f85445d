package graphindex

import (
	"runtime"
	"time"
)

// Yielder lets requests go before background work, without starving it. Under overload a yield
// waits for every runnable request, and the overload can last until the graph is built.
type Yielder struct{ next time.Time }

// Yield does nothing until the caller has had as much time as its last yield took.
func (y *Yielder) Yield() { y.yield(runtime.Gosched) }

func (y *Yielder) yield(wait func()) {
	if began := time.Now(); !began.Before(y.next) {
		wait()
		y.next = time.Now().Add(time.Since(began))
	}
}
