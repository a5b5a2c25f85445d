package replica

import (
	"sync/atomic"
	"time"
)

// readPressureLasts is longer than a large transaction takes to apply, so that its proposer hears of
// the reads that began to wait for it.
const readPressureLasts = 5 * time.Second

// readPressure is the time at which a consistent read last had to wait for the leader to apply a write.
// The leader sees the reads of all members, and tells a follower in its responses to proposals.
type readPressure struct {
	elapsed func() time.Duration
	until   atomic.Int64 // by elapsed
}

func (p *readPressure) note() { p.until.Store(int64(p.elapsed() + readPressureLasts)) }

func (p *readPressure) recent() bool { return p.elapsed() < time.Duration(p.until.Load()) }

// WritesDelayReads reports whether fully consistent reads have recently waited for writes, on any
// member. A large change should then use small transactions. No result may depend on it.
func (r *Replica) WritesDelayReads() bool { return r.reads.pressure.recent() }
