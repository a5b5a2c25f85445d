// Package grpcconn lies between grpc-go's server and a connection, above TLS, and adds what grpc-go
// has no API for:
//
//   - GOAWAY on one connection. grpc-go sends it on request only by stopping the whole server, and
//     first waits for every pending handshake.
//   - How much of a response is still queued. A send returns once its message is queued, and a
//     handler's status is queued behind that. grpc-go frees both only when it has written them, when
//     the client resets the stream, or when the connection closes.
//   - Resetting one stream. The server and the client each receive RST_STREAM, as if from the other.
//
// Frames are inserted only between frames and outside of header blocks. They use neither flow
// control nor HPACK, so the state that both ends keep for the connection stays the same.
package grpcconn

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/http2"
)

// Conn is the server's end of a connection. Only one goroutine may call Read.
type Conn struct {
	net.Conn
	release func() bool // called by Close; can be nil
	closed  atomic.Bool

	streams sync.Map // the tracked ones: *Stream by uint32
	tracked atomic.Int64

	writes       atomic.Uint64 // odd during Write
	writeMu      sync.Mutex    // guards the next four; held for as long as the client takes nothing
	out          scanner
	unannounced  []*Stream // reset for the server, but not yet for the client
	goAwayWanted bool
	goAwaySent   bool

	// Reset interrupts Read with a deadline. resetMu guards that deadline and resets.
	resetMu     sync.Mutex
	resets      []*Stream
	interrupted atomic.Bool

	// Only Read uses these.
	in          scanner
	due         []*Stream // to be reset after the current frame
	injecting   []byte    // frames for the server
	injected    []*Stream // whose resets those are
	hadDeadline bool
}

func newConn(secured net.Conn) *Conn {
	return &Conn{Conn: secured, in: scanner{filled: frameHeaderSize, left: len(http2.ClientPreface)}}
}

// GoAway asks the client to open no more streams. It can block as long as Write.
func (c *Conn) GoAway() {
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	c.goAwayWanted = true
	_ = c.insert() // the server notices a broken connection itself
}

// announce sends the client the resets that the server has received.
func (c *Conn) announce(streams []*Stream) {
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	c.unannounced = append(c.unannounced, streams...)
	_ = c.insert() // the server notices a broken connection itself
}

func (c *Conn) mustInsert() bool {
	return c.out.between && (len(c.unannounced) > 0 || (c.goAwayWanted && !c.goAwaySent))
}

func (c *Conn) insert() error {
	if !c.mustInsert() {
		return nil
	}
	frames := resetFrames(c.unannounced)
	if c.goAwayWanted && !c.goAwaySent {
		c.goAwaySent = true
		frames = append(frames, goAwayFrame...)
	}
	_, err := c.Conn.Write(frames)
	// The goroutine that writes also frees the queues, and it is no longer blocked.
	for _, s := range c.unannounced {
		s.forget(0)
	}
	c.unannounced = nil
	return err
}

// Write implements net.Conn.
func (c *Conn) Write(p []byte) (written int, err error) {
	c.writes.Add(1)
	defer c.writes.Add(1)
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	for written < len(p) && err == nil {
		rest := p[written:]
		var n int
		n, err = c.Conn.Write(rest[:c.scanOutput(rest)])
		written += n
		if err == nil {
			err = c.insert()
		}
	}
	return written, err
}

// scanOutput follows the frames in p until one must be inserted, and returns the number of bytes before that.
func (c *Conn) scanOutput(p []byte) (scanned int) {
	for scanned < len(p) && !c.mustInsert() {
		n, payload, complete := c.out.advance(p[scanned:])
		scanned += n
		if len(payload) == 0 && !complete {
			continue
		}
		switch kind := c.out.kind(); {
		case kind == http2.FrameGoAway: // a later one must not raise the stream ID
			c.goAwaySent = true
		case kind == http2.FrameData:
			if s := c.stream(c.out.streamID()); s != nil {
				s.wrote(payload)
			}
		case kind == http2.FrameRSTStream, kind == http2.FrameHeaders && c.out.has(http2.FlagHeadersEndStream):
			if s := c.stream(c.out.streamID()); s != nil {
				s.forget(0)
			}
		}
	}
	return scanned
}

// stream returns a tracked stream, or nil. It takes no lock, because every call passes here.
func (c *Conn) stream(id uint32) *Stream {
	if c.tracked.Load() == 0 {
		return nil
	}
	found, _ := c.streams.Load(id)
	s, _ := found.(*Stream)
	return s
}

// Read implements net.Conn.
func (c *Conn) Read(p []byte) (int, error) {
	for {
		if c.interrupted.Load() {
			c.takeResets()
		}
		if c.prepareInjection() {
			n := copy(p, c.injecting)
			c.injecting = c.injecting[n:]
			return n, nil
		}
		into := p
		if len(c.due) > 0 {
			into = p[:min(len(p), c.in.needs())]
		}
		n, err := c.Conn.Read(into)
		c.scanInput(into[:n])
		if err == nil || !c.isInterruption(err) {
			return n, err
		}
		c.takeResets()
		if n > 0 {
			return n, nil
		}
	}
}

// prepareInjection reports whether the server must next read injecting.
func (c *Conn) prepareInjection() bool {
	if len(c.injecting) > 0 {
		return true
	}
	if len(c.injected) > 0 { // the server asks for more, so it has handled them
		go c.announce(c.injected) // ends with the connection at the latest
		c.injected = nil
	}
	if len(c.due) == 0 || !c.in.between {
		return false
	}
	c.injecting = resetFrames(c.due)
	c.injected = c.due
	c.due = nil
	return true
}

// isInterruption reports whether a reset caused err. gRPC has no deadlines of its own once
// there are streams.
func (c *Conn) isInterruption(err error) bool {
	e, ok := errors.AsType[net.Error](err)
	return ok && e.Timeout() && (c.hadDeadline || c.interrupted.Load())
}

func (c *Conn) requestReset(s *Stream) {
	c.resetMu.Lock()
	defer c.resetMu.Unlock()
	c.resets = append(c.resets, s)
	c.interrupted.Store(true)
	_ = c.SetReadDeadline(time.Unix(1, 0)) // it fails only on a closed connection
}

func (c *Conn) takeResets() {
	c.resetMu.Lock()
	defer c.resetMu.Unlock()
	c.due = append(c.due, c.resets...)
	c.resets = nil
	c.hadDeadline = true
	c.interrupted.Store(false)
	_ = c.SetReadDeadline(time.Time{}) // it fails only on a closed connection
}

func (c *Conn) scanInput(p []byte) {
	for len(p) > 0 {
		n, _, complete := c.in.advance(p)
		p = p[n:]
		if complete && c.in.kind() == http2.FrameRSTStream {
			if s := c.stream(c.in.streamID()); s != nil {
				s.Cancelled()
			}
		}
	}
}

// Close implements net.Conn.
func (c *Conn) Close() error {
	c.closed.Store(true)
	if c.release != nil {
		c.release()
	}
	return c.Conn.Close()
}
