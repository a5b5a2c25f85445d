package server

import (
	"net"
	"sync"

	"golang.org/x/net/http2"
)

const frameHeaderSize = 9

// goAwayFrame has the maximum stream ID and NO_ERROR (RFC 9113, section 6.8). It cancels no stream,
// so the server need not know of it. The client closes the connection after its last stream.
var goAwayFrame = []byte{0, 0, 8, byte(http2.FrameGoAway), 0, 0, 0, 0, 0, 0x7f, 0xff, 0xff, 0xff, 0, 0, 0, 0}

// goAwayConn inserts GOAWAY between the frames that an HTTP/2 server writes. grpc-go sends it on
// request only by stopping the whole server, and first waits for every pending handshake.
type goAwayConn struct {
	net.Conn
	release func() bool

	mu      sync.Mutex
	header  [frameHeaderSize]byte // of the current frame
	filled  int                   // bytes of header that were written
	payload int                   // bytes of the current frame that remain
	between bool                  // a frame may be inserted here

	wanted, sent bool
}

func (c *goAwayConn) goAway() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wanted = true
	_ = c.insert() // the server notices a broken connection itself
}

func (c *goAwayConn) due() bool { return c.wanted && c.between && !c.sent }

func (c *goAwayConn) insert() error {
	if !c.due() {
		return nil
	}
	c.sent = true
	_, err := c.Conn.Write(goAwayFrame)
	return err
}

func (c *goAwayConn) Write(p []byte) (written int, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for written < len(p) && err == nil {
		n, rest := 0, p[written:]
		if n, err = c.Conn.Write(rest[:c.scan(rest)]); err == nil {
			err = c.insert()
		}
		written += n
	}
	return written, err
}

// scan follows the frames in p until GOAWAY is due, and returns the number of bytes before that.
func (c *goAwayConn) scan(p []byte) (n int) {
	for n < len(p) && !c.due() {
		if c.between = false; c.filled < frameHeaderSize {
			copied := copy(c.header[c.filled:], p[n:])
			n, c.filled = n+copied, c.filled+copied
			c.payload = int(c.header[0])<<16 | int(c.header[1])<<8 | int(c.header[2])
		}
		skipped := min(c.payload, len(p)-n)
		n, c.payload = n+skipped, c.payload-skipped
		if c.filled < frameHeaderSize || c.payload > 0 {
			break
		}
		c.filled = 0
		switch http2.FrameType(c.header[3]) {
		case http2.FrameHeaders, http2.FrameContinuation: // nothing may interrupt a header block
			c.between = http2.Flags(c.header[4]).Has(http2.FlagHeadersEndHeaders)
		case http2.FrameGoAway: // a later one must not raise the stream ID
			c.sent = true
		default:
			c.between = true
		}
	}
	return n
}

func (c *goAwayConn) Close() error {
	c.release()
	return c.Conn.Close()
}
