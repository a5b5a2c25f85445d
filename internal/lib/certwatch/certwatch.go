// Package certwatch closes TLS connections whose peer is no longer trusted. TLS itself
// verifies a certificate only during the handshake. It also finds when a node's own
// certificates expire.
package certwatch

import (
	"crypto/x509"
	"log/slog"
	"net"
	"syscall"
	"time"
)

// interval and the second in which a changed CA file is noticed add up to less than the
// documented 2 s.
const interval = 500 * time.Millisecond

// Peer is the other end of a connection.
type Peer struct {
	Chain []*x509.Certificate // as presented, the leaf first
	Usage x509.ExtKeyUsage
	Roots func() *x509.CertPool // returns a new pool whenever the authorities change
}

// Watch closes a socket once its peer's certificate has expired or its authority is
// removed. It stops when the socket is closed, and ignores connections that are not sockets.
func Watch(socket net.Conn, p Peer, log *slog.Logger) {
	var verifiedBy *x509.CertPool
	var until time.Time
	var check func()
	check = func() {
		if !isOpen(socket) {
			return
		}
		if roots := p.Roots(); roots != verifiedBy || time.Now().After(until) {
			var err error
			if until, err = p.verify(roots); err != nil {
				log.Warn("closing a connection whose certificate is no longer valid",
					"peer", socket.RemoteAddr().String(), "subject", p.Chain[0].Subject.String(), "error", err)
				_ = socket.Close() // fails only if it is closed already
				return
			}
			verifiedBy = roots
		}
		time.AfterFunc(interval, check)
	}
	time.AfterFunc(interval, check)
}

// verify returns when the first certificate of a valid chain expires.
func (p Peer) verify(roots *x509.CertPool) (time.Time, error) {
	options := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{p.Usage}}
	for _, c := range p.Chain[1:] {
		options.Intermediates.AddCert(c)
	}
	chains, err := p.Chain[0].Verify(options)
	if err != nil {
		return time.Time{}, err
	}
	until := p.Chain[0].NotAfter
	for _, c := range chains[0] {
		if c.NotAfter.Before(until) {
			until = c.NotAfter
		}
	}
	return until, nil
}

func isOpen(c net.Conn) bool {
	socket, ok := c.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := socket.SyscallConn()
	return err == nil && raw.Control(func(uintptr) {}) == nil
}
