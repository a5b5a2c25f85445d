package cpushare

import (
	"runtime"
	"sync/atomic"
	"time"
)

// spareProcessors are for the work that no Pacer reaches: the state machine, Badger's flush and the
// garbage collector. The number does not grow with the cores, because each can use up a CPU quota sooner.
const spareProcessors = 3

// spareLinger is how long the spare processors stay at least after long-running work.
const spareLinger = time.Second

// spare adds processors while there is long-running work.
type spare struct {
	cores int
	set   func(processors int)

	state atomic.Int32
}

// States of the spare processors.
const (
	absent = iota
	unused // no work has asked for them since the last look
	used
)

// spared is set by EnableSpare.
var spared atomic.Pointer[spare]

// EnableSpare gives Go more processors than there are cores during long-running work. Go checks
// the network when a processor is idle, or else only every 10 ms, and lets a goroutine run for as
// long. So without an idle processor, a request waits that long at each goroutine that it passes.
// The operating system shares the cores much faster.
//
// Afterward they are removed, because their search for work costs requests about 5 % more CPU time.
func EnableSpare() {
	// With a single processor, any work in the background would keep short calls waiting.
	s := &spare{cores: runtime.GOMAXPROCS(0), set: func(n int) { runtime.GOMAXPROCS(max(n, 2)) }}
	if spared.CompareAndSwap(nil, s) {
		s.set(s.cores) // from now on, Go does not change the number by itself
	}
}

// Cores returns the number of cores that the process may use, which follows a container's quota.
func Cores() int {
	if s := spared.Load(); s != nil {
		return s.cores
	}
	return runtime.GOMAXPROCS(0)
}

// KeepSpare is called before long-running work. It never blocks.
func KeepSpare() { spared.Load().use() }

// use notes that there is long-running work. s can be nil.
func (s *spare) use() {
	if s != nil && s.state.Load() != used && s.state.Swap(used) == absent {
		go s.keep() // changing the processors waits for the end of a garbage collection
	}
}

// keep adds the processors, and ends when it has removed them.
func (s *spare) keep() {
	look := time.NewTicker(spareLinger)
	defer look.Stop()
	for {
		if shortRequests.expected(time.Now()) {
			s.set(s.cores + spareProcessors)
		} else { // more would only slow the work, and this one lets the first request in
			s.set(s.cores + 1)
		}
		<-look.C
		if s.state.Swap(unused) == used {
			continue
		}
		s.set(s.cores)
		if s.state.CompareAndSwap(unused, absent) { // otherwise more work came just now
			return
		}
	}
}
