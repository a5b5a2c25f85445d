package peer

import (
	"maps"
	"sync"
	"time"
)

const (
	// This factor lets buffers drain at 4 KiB/s. A larger one would not help, because a link
	// without buffers must carry stallChunk within times.stall, which is about 6 KiB/s.
	maxBackoff = 16

	// A dead connection takes longer to detect during a backoff, so it must not last forever.
	backoffLifetime = 30 * time.Minute
)

// linkBackoff extends the deadlines of large requests to one address after such a request timed out.
// The sender cannot see the progress of bytes that are buffered in sockets and proxies, so a slow
// link looks like a dead one. Only a longer wait can distinguish them.
type linkBackoff struct {
	mu      sync.Mutex
	raised  int
	expires time.Time
}

// factor returns how many times longer than usual the buffers may take to drain.
func (b *linkBackoff) factor() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.current()
}

// current is factor for a caller that holds mu.
func (b *linkBackoff) current() int {
	if time.Now().Before(b.expires) {
		return b.raised
	}
	return 1
}

// raise records a timeout of a request that had the given factor. Concurrent requests with the same
// factor therefore count once.
func (b *linkBackoff) raise(insufficient int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.raised = min(max(2*insufficient, b.current()), maxBackoff)
	b.expires = time.Now().Add(backoffLifetime)
}

// backoffFor returns the backoff that all connections to an address share. The caller holds mu.
func (n *Network) backoffFor(address string) *linkBackoff {
	if n.backoffs[address] == nil {
		n.forgetBackoffs()
		n.backoffs[address] = &linkBackoff{}
	}
	return n.backoffs[address]
}

// forgetBackoffs frees those that have no effect and no connection, because members may get a new
// address at each start. The caller holds mu.
func (n *Network) forgetBackoffs() {
	inUse := map[*linkBackoff]bool{}
	for c := range n.conns {
		if c.request != nil {
			inUse[c.request.backoff] = true
		}
	}
	maps.DeleteFunc(n.backoffs, func(_ string, b *linkBackoff) bool { return !inUse[b] && b.factor() == 1 })
}
