// Package throttle finds the address of a caller, and limits failed authentications and
// anonymous requests per address.
package throttle

import (
	"context"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/grpc/peer"

	"github.com/pemba-authz/pemba/internal/lib/bounded"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
)

const (
	maxPeers      = 10_000 // number of addresses to remember
	failureBurst  = 20     // wrong tokens in a row that an address may send
	FailureSecond = 1      // wrong tokens a second after that
)

// Failures counts the wrong tokens from each address. Many clients can share an address, so
// failures alone only change the error for wrong tokens. A valid token is refused only if that is
// needed to keep guessing slow.
type Failures struct {
	known bounded.Cache[netip.Addr, *PeerRecord]
	now   func() time.Time

	// valid has records with a valid token, by the last byte of their address. It spares most calls
	// the bookkeeping of known.
	valid [256]atomic.Pointer[PeerRecord]
}

type PeerRecord struct {
	addr     netip.Addr
	failures *rate.Limiter
	guesses  guesses
	right    atomic.Bool // the address has sent a valid token
	now      func() time.Time
}

func NewFailures(now func() time.Time) *Failures {
	return &Failures{known: bounded.New[netip.Addr, *PeerRecord](maxPeers), now: now}
}

// Record returns the record of an address, and creates it if necessary.
func (p *Failures) Record(addr netip.Addr) *PeerRecord {
	slot := &p.valid[addr.As16()[15]]
	if r := slot.Load(); r != nil && r.addr == addr {
		return r
	}
	r := p.known.GetOrMake(addr, func() *PeerRecord {
		return &PeerRecord{addr: addr, failures: rate.NewLimiter(FailureSecond, failureBurst), now: p.now}
	})
	if r.right.Load() {
		slot.Store(r)
	}
	return r
}

// Refuses reports whether to refuse a token without checking it, because the answer would confirm
// a guess. from is the address of the record. An address that valid clients share is never refused,
// or anybody behind their proxy could lock them out.
func (r *PeerRecord) Refuses(token string, from netip.Addr, proxies []netip.Prefix) bool {
	if len(token) >= longToken || r.right.Load() || IsProxy(from, proxies) {
		return false
	}
	return r.guesses.exhausted(r.now())
}

// CountWrong counts a wrong token, and reports whether the address has now sent too many.
func (r *PeerRecord) CountWrong(token string) bool {
	now := r.now()
	if len(token) < longToken {
		r.guesses.add(token, now)
	}
	return !r.failures.AllowN(now, 1)
}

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
		if values := headers.Values(ctx, headers.ForwardedFor); len(values) > 0 {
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
	before := ""
	last := forwarded
	if i := strings.LastIndexByte(forwarded, ','); i >= 0 {
		before = forwarded[:i]
		last = forwarded[i+1:]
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
