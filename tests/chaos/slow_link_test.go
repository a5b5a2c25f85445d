//go:build linux

package chaos

import (
	"io"
	"sync"
	"sync/atomic"
	"time"
)

const (
	slowLinkPiece  = 8 << 10
	slowLinkWindow = 128 << 10             // loopback's own buffers would hide many seconds of data from the sender
	slowLinkBurst  = 50 * time.Millisecond // of unused capacity is kept, to compensate for late timers
)

// slowLink is one direction of a link of limited bandwidth. Unlike with faulty.Way.Rate, all
// connections share it, so heartbeats and probes compete with the log.
type slowLink struct {
	rate    int // bytes per second
	carried atomic.Int64

	mu   sync.Mutex
	free time.Time // when all bytes so far have passed
}

// carry returns when n more bytes have passed.
func (l *slowLink) carry(n int) {
	l.carried.Add(int64(n))
	l.mu.Lock()
	if earliest := time.Now().Add(-slowLinkBurst); l.free.Before(earliest) {
		l.free = earliest
	}
	l.free = l.free.Add(time.Duration(n) * time.Second / time.Duration(l.rate))
	due := l.free
	l.mu.Unlock()
	time.Sleep(time.Until(due))
}

// slowReader reads through a slowLink.
type slowReader struct {
	from io.Reader
	link *slowLink
}

func (r slowReader) Read(p []byte) (int, error) {
	n, err := r.from.Read(p[:min(len(p), slowLinkPiece)])
	r.link.carry(n)
	return n, err
}

// limit restricts the bandwidth of new connections for the bytes that one node sends to another.
func (l *links) limit(from, to, rate int) *slowLink {
	l.mu.Lock()
	defer l.mu.Unlock()
	link := &slowLink{rate: rate}
	l.slow[pair{from, to}] = link
	return link
}

// slowLinkOf returns nil if the bandwidth is unlimited.
func (l *links) slowLinkOf(from, to int) *slowLink {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.slow[pair{from, to}]
}
