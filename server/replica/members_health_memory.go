package replica

import (
	"sync"
	"time"
)

// lowMemoryReportAge is how long a shortage is reported without a new sample. Sampling a shortage
// collects garbage, which is too expensive for each of the leader's surveys.
const lowMemoryReportAge = 10 * time.Second

// memoryHealth reports whether this member refuses requests for lack of memory. Such a member
// still replicates and votes, so it remains healthy for decisions about the quorum.
type memoryHealth struct {
	mu       sync.Mutex
	sample   func() bool // nil without a memory limit
	lowUntil time.Time
}

func (h *memoryHealth) watch(isLow func() bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.sample = isLow
}

func (h *memoryHealth) isLow() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if time.Now().Before(h.lowUntil) {
		return true
	}
	if h.sample == nil || !h.sample() {
		return false
	}
	h.lowUntil = time.Now().Add(lowMemoryReportAge)
	return true
}
