package throttle

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/lib/bounded"
)

// Limits for calls without authentication: the calls that one address can make in a
// row, and how many a second after that. An office can share one address.
const (
	visitorBurst  = 100
	visitorSecond = 5
)

var ErrTooManyVisits = &apiconv.Denial{Code: codes.ResourceExhausted, Why: "rate_limited",
	Msg: "too many attempts from this address; try again later", Retry: time.Second}

// AnonymousLimits limits the calls of each address before the caller is known, so
// that guessing is slow and costs the server little.
type AnonymousLimits struct {
	known bounded.Cache[netip.Prefix, *rate.Limiter]
}

func NewAnonymousLimits() *AnonymousLimits {
	return &AnonymousLimits{bounded.New[netip.Prefix, *rate.Limiter](maxPeers)}
}

// Network returns the range of addresses that one visitor can have: in IPv6, 2^64
// of them. It returns the zero Prefix for an invalid address.
func Network(from netip.Addr) netip.Prefix {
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

// Admit returns a *denial if too many calls come from an address.
func (v *AnonymousLimits) Admit(from netip.Addr, now time.Time) error {
	limit := v.known.GetOrMake(Network(from), func() *rate.Limiter { return rate.NewLimiter(visitorSecond, visitorBurst) })
	if !limit.AllowN(now, 1) {
		return ErrTooManyVisits
	}
	return nil
}

// Origin returns the address that a request comes from. Each proxy appends to
// forwarded the address that it received the request from. So origin reads the list
// from its end, and returns the first address that is not a trusted proxy: the
// entries before it can be forged.
func Origin(direct netip.Addr, forwarded string, trusted []netip.Prefix) netip.Addr {
	if forwarded == "" {
		return direct
	}
	from := direct
	for _, text := range slices.Backward(strings.Split(forwarded, ",")) {
		if !IsProxy(from, trusted) {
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

// IsProxy reports whether an address is that of a trusted proxy.
func IsProxy(addr netip.Addr, trusted []netip.Prefix) bool {
	return slices.ContainsFunc(trusted, func(p netip.Prefix) bool { return p.Contains(addr) })
}
