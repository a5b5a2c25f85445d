// Package throttle finds the address of a caller, and limits failed authentications and
// anonymous requests per address.
package throttle

import (
	"context"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"

	"golang.org/x/time/rate"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/pemba-authz/pemba/server/bounded"
	"github.com/pemba-authz/pemba/server/internal/wire"
)

const (
	maxPeers      = 10_000 // number of addresses to remember
	failureBurst  = 20     // wrong tokens in a row that an address may send
	FailureSecond = 1      // wrong tokens a second after that
)

// Failures counts the wrong tokens from each address. An address that sends too
// many is refused before its token is checked, so that guessing is slow and costs
// the server little. This does not apply to an address that has sent a valid token
// before: it can be a proxy that many clients share with a broken one.
type Failures struct {
	known bounded.Cache[netip.Addr, *PeerRecord]
}

type PeerRecord struct {
	failures *rate.Limiter
	right    atomic.Bool // the address has sent a valid token
}

func NewFailures() *Failures {
	return &Failures{bounded.New[netip.Addr, *PeerRecord](maxPeers)}
}

// Record returns the record of an address, and creates it if necessary.
func (p *Failures) Record(addr netip.Addr) *PeerRecord {
	return p.known.GetOrMake(addr, func() *PeerRecord { return &PeerRecord{failures: rate.NewLimiter(FailureSecond, failureBurst)} })
}

// Blocked reports whether to refuse the address without checking its token.
func (r *PeerRecord) Blocked() bool { return !r.right.Load() && r.failures.Tokens() < 1 }

// Failed counts a wrong token, and reports whether the address has now sent too
// many.
func (r *PeerRecord) Failed() bool { return !r.failures.Allow() }

// Succeeded notes that the address has sent a valid token.
func (r *PeerRecord) Succeeded() {
	if !r.right.Load() {
		r.right.Store(true)
	}
}

// PeerAddr returns the address that a call comes from, without its port: the
// address of the connection, or the one that trusted proxies report. It returns the
// zero address if the connection is not a network connection.
func PeerAddr(ctx context.Context, trusted []netip.Prefix) netip.Addr {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return netip.Addr{}
	}
	forwarded := ""
	if InProcess(p) || len(trusted) > 0 {
		if values := metadata.ValueFromIncomingContext(ctx, wire.ForwardedFor); len(values) > 0 {
			forwarded = values[len(values)-1]
		}
	}
	if !InProcess(p) {
		return Origin(directAddr(p), forwarded, trusted)
	}
	if forwarded == "" { // an embedded call
		return netip.Addr{}
	}
	// The HTTP side appends the address that the request came from.
	before, last := "", forwarded
	if i := strings.LastIndexByte(forwarded, ','); i >= 0 {
		before, last = forwarded[:i], forwarded[i+1:]
	}
	addr, err := netip.ParseAddr(strings.TrimSpace(last))
	if err != nil {
		return netip.Addr{}
	}
	return Origin(addr.Unmap(), before, trusted)
}

// directAddr returns the address at the other end of a connection.
func directAddr(p *peer.Peer) netip.Addr {
	if tcp, ok := p.Addr.(*net.TCPAddr); ok {
		return tcp.AddrPort().Addr().Unmap()
	}
	at, err := netip.ParseAddrPort(p.Addr.String())
	if err != nil {
		return netip.Addr{}
	}
	return at.Addr().Unmap()
}

// InProcess reports whether a call comes over a connection inside the process.
func InProcess(p *peer.Peer) bool { return p.Addr.Network() == "bufconn" }
