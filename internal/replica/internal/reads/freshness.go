package reads

import (
	"math"
	"sync/atomic"
	"time"

	"github.com/pemba-authz/pemba/internal/replica/internal/clocks"
)

// Freshness knows when this node last had everything that was committed.
type Freshness struct {
	clock *clocks.Elapsed
	as    atomic.Int64 // that time, by clock; never if it has not happened yet
}

const never = math.MinInt64

// NewFreshness returns a state of unknown age.
func NewFreshness(c *clocks.Elapsed) *Freshness {
	f := &Freshness{clock: c}
	f.as.Store(never)
	return f
}

// Reached records that the node has everything that was committed at a time.
func (f *Freshness) Reached(at time.Duration) {
	for {
		old := f.as.Load()
		if int64(at) <= old || f.as.CompareAndSwap(old, int64(at)) {
			return
		}
	}
}

// UnknownAge is the age of a state that nobody knows.
const UnknownAge = time.Duration(math.MaxInt64)

// Age returns how old the state of the node may be.
func (f *Freshness) Age() time.Duration {
	as := f.as.Load()
	if as == never {
		return UnknownAge
	}
	return max(f.clock.Now()-time.Duration(as), 0)
}
