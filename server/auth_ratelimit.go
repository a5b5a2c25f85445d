package server

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/server/bounded"
)

// Limits for calls without authentication: the calls that one address can make in a
// row, and how many a second after that. An office can share one address.
const (
	visitorBurst  = 100
	visitorSecond = 5
)

var errTooManyVisits = &denial{codes.ResourceExhausted, "rate_limited",
	"too many attempts came from this address; try again later", time.Second}

// anonymousLimits limits the calls of each address before the caller is known, so
// that guessing is slow and costs the server little.
type anonymousLimits struct {
	known bounded.Cache[netip.Prefix, *rate.Limiter]
}

func newAnonymousLimits() *anonymousLimits {
	return &anonymousLimits{bounded.New[netip.Prefix, *rate.Limiter](maxPeers)}
}

// network returns the range of addresses that one visitor can have: in IPv6, 2^64
// of them. It returns the zero Prefix for an invalid address.
func network(from netip.Addr) netip.Prefix {
	bits := from.BitLen()
	if from.Is6() {
		bits = 64
	}
	of, err := from.WithZone("").Prefix(bits)
	if err != nil {
		return netip.Prefix{}
	}
	return of
}

// admit returns a *denial if too many calls come from an address.
func (v *anonymousLimits) admit(from netip.Addr, now time.Time) error {
	limit := v.known.GetOrMake(network(from), func() *rate.Limiter { return rate.NewLimiter(visitorSecond, visitorBurst) })
	if !limit.AllowN(now, 1) {
		return errTooManyVisits
	}
	return nil
}

// origin returns the address that a request comes from. Each proxy appends to
// forwarded the address that it received the request from. So origin reads the list
// from its end, and returns the first address that is not a trusted proxy: the
// entries before it can be forged.
func origin(direct netip.Addr, forwarded string, trusted []netip.Prefix) netip.Addr {
	from := direct
	for _, text := range slices.Backward(strings.Split(forwarded, ",")) {
		if !slices.ContainsFunc(trusted, func(p netip.Prefix) bool { return p.Contains(from) }) {
			break
		}
		addr, err := netip.ParseAddr(strings.TrimSpace(text))
		if err != nil {
			break
		}
		from = addr.Unmap()
	}
	return from
}
