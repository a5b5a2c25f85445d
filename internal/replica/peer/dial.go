package peer

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"
)

// dial connects to a member and sends the greeting.
func (n *Network) dial(ctx context.Context, address string, d *listener) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, n.config.times.dial)
	defer cancel()
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, fmt.Errorf("connecting to the member at %q: %w", address, err)
	}
	to := route{address: address, host: host, via: address}
	if last, ok := n.lastKnown.get(address); ok {
		c, err := n.dialIfDNSFails(ctx, route{address: address, host: host, via: last}, d)
		if c != nil || err != nil {
			return c, err
		}
	}
	c, err := n.dialRoute(ctx, to, d)
	if err != nil {
		return nil, err
	}
	n.lastKnown.put(to, c.RemoteAddr().String())
	return c, nil
}

// route is a way to a member.
type route struct {
	address string // of the member, host:port
	host    string // of address, which the certificate must name
	via     string // what is dialed: address, or the IP address and port that it last led to
}

// dialRoute is dial for one route. ctx must have a deadline.
func (n *Network) dialRoute(ctx context.Context, to route, d *listener) (net.Conn, error) {
	address := to.address
	raw, err := n.dialer(to.host).DialContext(ctx, "tcp", to.via)
	if err != nil {
		n.count(dialConnect)
		return nil, fmt.Errorf("connecting to the member at %s: %w", address, err)
	}
	c := &conn{Conn: raw, raw: raw, network: n, dialed: true, address: address}
	if !n.hold(c) {
		_ = raw.Close()
		return nil, fmt.Errorf("connecting to the member at %s: %w", address, net.ErrClosed)
	}
	if why, err := n.introduce(ctx, c, to.host, d); err != nil {
		_ = c.Close()
		if ctx.Err() != nil || errors.Is(err, os.ErrDeadlineExceeded) {
			why = dialSilent
			err = fmt.Errorf("it did not respond in time: %w", err)
		}
		n.count(why)
		return nil, fmt.Errorf("connecting to the member at %s: %w", address, err)
	}
	if !d.adopt(c) {
		_ = c.Close()
		return nil, fmt.Errorf("connecting to the member at %s: %w", address, net.ErrClosed)
	}
	return c, nil
}

// dialText explains an error of dial in plain words.
func dialText(address string, err error) string {
	var name *net.DNSError
	var errno syscall.Errno
	var late net.Error
	var op *net.OpError // an error after connecting has more useful words around it
	switch {
	case errors.As(err, &name):
		return fmt.Sprintf("the name %s does not resolve: %s", name.Name, name.Err)
	case errors.As(err, &late) && late.Timeout():
		return "no response from " + address
	case errors.As(err, &op) && op.Op == "dial" && errors.As(err, &errno):
		return fmt.Sprintf("%v at %s", errno, address)
	}
	return err.Error()
}

// dialer returns a dialer for a host. Members on loopback addresses of one machine
// dial from their own address, so that they can be told apart.
func (n *Network) dialer(host string) *net.Dialer {
	d := &net.Dialer{KeepAliveConfig: keepAlive(), Resolver: n.config.resolver}
	ip, err := netip.ParseAddr(host)
	if err == nil && n.from != nil && ip.IsLoopback() && ip.Is4() == (n.from.IP.To4() != nil) {
		d.LocalAddr = n.from
	}
	return d
}

// introduce does the TLS handshake, sends the greeting, and waits until the other
// side has returned it.
func (n *Network) introduce(ctx context.Context, c *conn, host string, d *listener) (cause, error) {
	by, _ := ctx.Deadline()
	if err := c.raw.SetDeadline(by); err != nil {
		return dialSilent, err
	}
	stop := context.AfterFunc(ctx, func() { _ = c.raw.Close() })
	defer stop()
	if n.trust != nil {
		secured := n.trust.client(c.raw, host)
		if err := secured.Handshake(); err != nil {
			return dialTLS, fmt.Errorf("the TLS handshake failed: %w", err)
		}
		c.Conn = secured
		n.watchPeer(secured, x509.ExtKeyUsageServerAuth)
	}
	hello := greeting(d.hello)
	if _, err := c.Conn.Write(hello); err != nil {
		return dialSilent, err
	}
	got, err := io.ReadFull(c.Conn, hello)
	switch {
	case got > 0 && !bytes.HasPrefix(greeting(d.hello), hello[:got]):
		return dialGarbage, fmt.Errorf("unexpected handshake response %q", hello[:got])
	case err != nil && n.trust != nil:
		return dialTLS, fmt.Errorf("no response after the TLS handshake; the peer may not trust this member's certificate: %w", err)
	case err != nil:
		return dialSilent, fmt.Errorf("no response; the peer may be stalled, or may require TLS, which this member does not use: %w", err)
	}
	if !stop() {
		return dialSilent, context.Cause(ctx)
	}
	return "", c.raw.SetDeadline(time.Time{})
}
