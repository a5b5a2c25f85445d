package turns

import (
	"runtime"
	"sync/atomic"
	"time"
)

// spareLinger is how long the spare processor stays at least after a long call has worked.
const spareLinger = time.Second

// spare adds a processor while there are long calls.
type spare struct {
	processors int // of the machine
	set        func(processors int)

	state atomic.Int32
}

// States of the spare processor.
const (
	absent = iota
	unused // no long call has worked since the last look
	used
)

// spared is set by Spare.
var spared atomic.Pointer[spare]

// Spare gives Go one processor more than the machine has while long calls work, which
// never use it. Go checks the network when a processor is idle, or else only every 10 ms.
// So without an idle processor, a new short call would have to wait that long. The
// operating system shares the real processors much faster.
//
// Without long calls the processor is taken away again, because its search for work
// costs short calls about 5 % more processor time. A program must call Spare before New.
func Spare() {
	// With a single processor, any work in the background would keep short calls waiting.
	s := &spare{processors: runtime.GOMAXPROCS(0), set: func(n int) { runtime.GOMAXPROCS(max(n, 2)) }}
	if spared.CompareAndSwap(nil, s) {
		s.set(s.processors) // from now on, Go does not change the number by itself
	}
}

// Processors returns the number of processors for calls.
func Processors() int {
	if s := spared.Load(); s != nil {
		return s.processors
	}
	return runtime.GOMAXPROCS(0)
}

// use notes that a long call works. s can be nil.
func (s *spare) use() {
	if s != nil && s.state.Swap(used) == absent {
		go s.keep() // changing the processors waits for the end of a garbage collection
	}
}

// keep adds the processor, and ends when it has taken it away again.
func (s *spare) keep() {
	look := time.NewTicker(spareLinger)
	defer look.Stop()
	for {
		s.set(s.processors + 1)
		<-look.C
		if s.state.Swap(unused) == used {
			continue
		}
		s.set(s.processors)
		if s.state.CompareAndSwap(unused, absent) { // otherwise a long call came just now
			return
		}
	}
}
