package peer

import (
	"context"
	"errors"
	"net"
	"os"
	"sync/atomic"
	"time"
)

// stallChunk is the number of bytes that must be written within times.stall.
const stallChunk = 64 << 10

// conn is a connection to a member. It counts the traffic, and sets the deadlines
// that raft and gRPC do not set.
type conn struct {
	net.Conn          // with TLS, if it is used
	raw      net.Conn // without TLS
	network  *Network
	dialed   bool
	address  string    // that was dialed
	listener *listener // the kind of connection; nil until it is known

	writeBy atomic.Pointer[time.Time] // deadline set by the user; nil for none
	request *requestDeadline          // nil unless raft sends requests here
	asked   bool                      // raft receives requests here, and answers them one by one
	begun   bool                      // with asked: part of a request was read and not answered yet
	dead    atomic.Bool               // reading or writing failed
}

// Read reads within the time that the kind of connection allows.
//
// Raft sets no deadline on the receiving side. Waiting for the next request is fine
// there, but not for the rest of one: if the sender of a snapshot is gone, the
// member could do nothing else. gRPC sets no deadline at all; there, the pings of
// the server show that it is alive.
func (c *conn) Read(p []byte) (int, error) {
	var limit time.Duration
	switch {
	case c.listener.hello == helloCalls && c.dialed:
		limit = c.network.config.times.silence
	case c.asked && c.begun:
		limit = c.network.config.times.stall
	}
	if limit > 0 {
		if err := c.Conn.SetReadDeadline(time.Now().Add(limit)); err != nil {
			return 0, err
		}
	}
	n, err := c.Conn.Read(p)
	if c.asked && n > 0 {
		c.begun = true
	}
	c.listener.read.Add(uint64(n))
	if err != nil {
		c.fail(err)
	}
	return n, err
}

// Write respects the deadline that was set. It writes in pieces, each of which must
// be written in time.
func (c *conn) Write(p []byte) (int, error) {
	written := 0
	for first := true; first || written < len(p); first = false {
		by := time.Now().Add(c.network.config.times.stall)
		if c.request != nil {
			by = by.Add(c.request.writeExtension())
		}
		if set := c.writeBy.Load(); set != nil && set.Before(by) {
			by = *set
		}
		if err := c.Conn.SetWriteDeadline(by); err != nil {
			return written, err
		}
		n, err := c.Conn.Write(p[written:min(len(p), written+stallChunk)])
		written += n
		c.listener.written.Add(uint64(n))
		if err == nil && c.request != nil {
			err = c.request.wrote(c, n)
		}
		if err != nil {
			c.fail(err)
			return written, err
		}
	}
	if c.asked && c.begun {
		c.begun = false
		return written, c.Conn.SetReadDeadline(time.Time{})
	}
	return written, nil
}

// fail records an error of reading or writing.
func (c *conn) fail(err error) {
	c.dead.Store(true)
	if c.request == nil || !errors.Is(err, os.ErrDeadlineExceeded) {
		return
	}
	c.request.timedOut()
	// Discard the unsent bytes on Close, or they would compete with the retry for the link.
	if tcp, ok := c.raw.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // it fails only if the connection is already closed
	}
}

// Close implements net.Conn. After an error it skips the TLS goodbye, which would
// wait in vain.
func (c *conn) Close() error {
	c.network.let(c)
	if c.dead.Load() {
		return c.raw.Close()
	}
	return c.Conn.Close()
}

// listener opens and accepts the connections of one kind, on behalf
// of their server.
type listener struct {
	network *Network
	hello   byte
	conns   chan *conn
	ctx     context.Context // ends with Close
	end     context.CancelFunc

	accepted, dialed, read, written atomic.Uint64
	open                            atomic.Int64
}

func newListener(n *Network, hello byte) *listener {
	d := &listener{network: n, hello: hello, conns: make(chan *conn)}
	d.ctx, d.end = context.WithCancel(n.ctx)
	return d
}

// adopt assigns a connection to the listener; false if the listener is closed.
func (d *listener) adopt(c *conn) bool {
	d.network.mu.Lock()
	defer d.network.mu.Unlock()
	if d.ctx.Err() != nil || !d.network.conns[c] {
		return false
	}
	c.listener = d
	c.asked = d.hello == helloLog && !c.dialed
	if d.hello == helloLog && c.dialed {
		c.request = &requestDeadline{backoff: d.network.backoffFor(c.address), factor: 1}
	}
	d.open.Add(1)
	if c.dialed {
		d.dialed.Add(1)
	} else {
		d.accepted.Add(1)
	}
	return true
}

// hand passes an accepted connection to the listener.
func (d *listener) hand(c *conn) {
	if !d.adopt(c) {
		_ = c.Close()
		return
	}
	select {
	case d.conns <- c:
	case <-d.ctx.Done():
		_ = c.Close()
	}
}

// Accept implements net.Listener.
func (d *listener) Accept() (net.Conn, error) {
	select {
	case c := <-d.conns:
		return c, nil
	case <-d.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Addr implements net.Listener. It is the address that other members use.
func (d *listener) Addr() net.Addr { return d.network.address }

// Close implements net.Listener. It also closes the listener's connections.
func (d *listener) Close() error {
	d.end()
	d.network.hangUp(func(c *conn) bool { return c.listener == d })
	return nil
}
