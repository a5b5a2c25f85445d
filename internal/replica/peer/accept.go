package peer

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"
)

// A connection starts with one of these bytes and the signature. No other protocol
// starts with them, so a connection that was meant for another port is noticed.
const (
	helloLog   byte = 0xb1
	helloCalls byte = 0xb2
	helloReads byte = 0xb3
	signature       = "pemba/1"

	tlsRecord byte = 0x16 // first byte of a TLS connection
)

// greeting returns the first bytes that both sides send.
func greeting(hello byte) []byte { return append([]byte{hello}, signature...) }

// maxGreeted is the number of connections that may be in the greeting at the same
// time.
const maxGreeted = 128

// keepAlive lets the system notice a connection whose other end is gone, within
// about 11 s if it is idle.
func keepAlive() net.KeepAliveConfig {
	return net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: 2 * time.Second, Count: 3}
}

// accept accepts connections until the network is closed.
func (n *Network) accept() {
	for {
		select {
		case n.greeted <- struct{}{}:
		case <-n.ctx.Done():
			return
		}
		raw, err := n.listener.Accept()
		if err == nil {
			n.running.Go(func() { n.greet(raw) })
			continue
		}
		<-n.greeted
		if n.ctx.Err() != nil {
			return
		}
		n.failed(acceptError, "", err)
		select { // most likely, too many files are open
		case <-time.After(100 * time.Millisecond):
		case <-n.ctx.Done():
		}
	}
}

// greet reads the greeting of a connection, and passes it to the right listener.
func (n *Network) greet(raw net.Conn) {
	c := &conn{Conn: raw, raw: raw, network: n}
	d, why, err := n.welcome(c)
	<-n.greeted
	if err == nil {
		d.hand(c)
		return
	}
	_ = c.Close()
	if !errors.Is(err, net.ErrClosed) {
		n.failed(why, raw.RemoteAddr().String(), err)
	}
}

// welcome returns the listener that a connection asks for.
func (n *Network) welcome(c *conn) (*listener, cause, error) {
	if !n.hold(c) {
		return nil, acceptSilent, net.ErrClosed
	}
	if err := c.raw.SetDeadline(time.Now().Add(n.config.times.hello)); err != nil {
		return nil, acceptSilent, err
	}
	if n.trust != nil {
		secured := n.trust.server(c.raw)
		if err := secured.Handshake(); err != nil {
			return nil, acceptCause(err, acceptTLS), fmt.Errorf("the TLS handshake failed: %w", err)
		}
		c.Conn = secured
		n.watchPeer(secured, x509.ExtKeyUsageClientAuth)
	}
	hello := greeting(0)
	if _, err := io.ReadFull(c.Conn, hello[:1]); err != nil {
		return nil, acceptCause(err, acceptTLS), fmt.Errorf("reading the connection header: %w", err)
	}
	var d *listener
	switch hello[0] {
	case helloLog:
		d = n.log
	case helloCalls:
		d = n.calls
	case helloReads:
		d = n.reads
	case tlsRecord:
		return nil, acceptGarbage, errors.New("the peer uses TLS, but this member has no certificates")
	default:
		return nil, acceptGarbage, fmt.Errorf("the connection began with unexpected byte 0x%02x", hello[0])
	}
	if _, err := io.ReadFull(c.Conn, hello[1:]); err != nil {
		return nil, acceptCause(err, acceptTLS), fmt.Errorf("incomplete connection header: %w", err)
	}
	if string(hello[1:]) != signature {
		return nil, acceptGarbage, fmt.Errorf("the peer uses protocol %q, but this member uses %q", hello[1:], signature)
	}
	if d.ctx.Err() != nil {
		return nil, acceptSilent, net.ErrClosed
	}
	if _, err := c.Conn.Write(hello); err != nil {
		return nil, acceptSilent, err
	}
	if err := c.raw.SetDeadline(time.Time{}); err != nil {
		return nil, acceptSilent, err
	}
	return d, "", nil
}

// acceptCause distinguishes connections that send nothing from other failures.
func acceptCause(err error, other cause) cause {
	var header tls.RecordHeaderError
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, os.ErrDeadlineExceeded):
		return acceptSilent
	case errors.As(err, &header):
		return acceptGarbage
	}
	return other
}
