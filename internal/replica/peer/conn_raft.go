package peer

import (
	"errors"
	"sync"
	"time"
)

// Raft allows a fixed time for a request, whatever its size, and repeats it unchanged. So a member
// behind a slow link would never receive a large one. On raft's outgoing connections, only a lack of
// progress ends a write, and the response gets extra time for what may still be buffered on the way.
// Where buffers hide the progress, both limits grow on retry (backoff.go).
const (
	slowestLink = 64 << 10 // bytes per second at which buffers are assumed to drain, without a backoff
	maxBuffered = 16 << 20 // bytes between two members: in sockets, proxies and routers
)

// requestDeadline is the deadline for responses on one such connection. A pipeline writes and reads
// in different goroutines.
type requestDeadline struct {
	backoff *linkBackoff

	mu      sync.Mutex
	factor  int       // of the backoff, when the current request began
	set     time.Time // by raft; zero for none
	written time.Time // when the last bytes were
	bytes   [2]int    // of the current request and the one before it, which a pipeline may not have had answered
}

func (d *requestDeadline) beginRequest(pipelined bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.bytes[1] = 0
	if pipelined {
		d.bytes[1] = d.bytes[0]
	}
	d.bytes[0] = 0
	d.factor = d.backoff.factor()
}

// drain returns how long the written bytes may stay in buffers without a backoff. The caller holds mu.
func (d *requestDeadline) drain() time.Duration {
	return time.Duration(min(d.bytes[0]+d.bytes[1], maxBuffered)) * time.Second / slowestLink
}

// writeExtension returns the extra time for a write. A blocked write resumes only when a large part
// of the buffers has drained: on Linux, a third of the socket's.
func (d *requestDeadline) writeExtension() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.drain() * time.Duration(d.factor-1)
}

// timedOut gives the retry more time, unless the request was too small for bandwidth to matter.
func (d *requestDeadline) timedOut() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.bytes[0]+d.bytes[1] >= stallChunk {
		d.backoff.raise(d.factor)
	}
}

// update changes the deadline and applies the result to a connection.
func (d *requestDeadline) update(c *conn, change func()) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	change()
	if d.set.IsZero() {
		return c.Conn.SetReadDeadline(d.set)
	}
	by := d.written.Add(c.network.config.times.stall + d.drain()*time.Duration(d.factor))
	if d.set.After(by) {
		by = d.set
	}
	return c.Conn.SetReadDeadline(by)
}

func (d *requestDeadline) wrote(c *conn, n int) error {
	return d.update(c, func() {
		d.written = time.Now()
		d.bytes[0] += n
	})
}

// SetDeadline implements net.Conn. Raft calls it before each request outside a pipeline.
func (c *conn) SetDeadline(t time.Time) error {
	if c.request == nil {
		return errors.Join(c.Conn.SetReadDeadline(t), c.SetWriteDeadline(t))
	}
	c.request.beginRequest(false)
	return c.SetReadDeadline(t)
}

// SetWriteDeadline implements net.Conn. Raft calls it before each request in a pipeline.
func (c *conn) SetWriteDeadline(t time.Time) error {
	switch {
	case c.request != nil:
		c.request.beginRequest(true)
		return nil
	case t.IsZero():
		c.writeBy.Store(nil)
	default:
		c.writeBy.Store(&t) // a time.Time also has the monotonic clock, which setting the clock does not affect
	}
	return c.Conn.SetWriteDeadline(t)
}

// SetReadDeadline implements net.Conn.
func (c *conn) SetReadDeadline(t time.Time) error {
	if c.request == nil {
		return c.Conn.SetReadDeadline(t)
	}
	return c.request.update(c, func() { c.request.set = t })
}
