package peer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// Followers have no raft connections to each other, so an election needs new ones. While DNS is
// down, they go to the IP address at which a member was last reached.
//
// Invariants:
//   - An answer of DNS wins, also a late one, and also that the name does not exist.
//   - A connection to a remembered IP address is used only after the node there has said that it
//     advertises the address that was dialed. The IP address may have passed to another member,
//     whose vote raft would count twice. TLS cannot tell: members may share a wildcard certificate.
//   - The node is asked after the connection is made. If the IP address changes hands in between,
//     that connection is dead.

const (
	// resolvePatience is how long DNS may take before the last known address is tried too.
	resolvePatience = 250 * time.Millisecond

	// maxLastKnown is far more than a cluster has members, so only former members are forgotten.
	maxLastKnown = 256
)

// lastKnown holds the routes on which names were last reached.
type lastKnown struct {
	mu     sync.Mutex
	routes []route // the newest last
}

func (l *lastKnown) get(address string) (via string, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.routes {
		if r.address == address {
			return r.via, true
		}
	}
	return "", false
}

func (l *lastKnown) put(to route, via string) {
	if _, err := netip.ParseAddr(to.host); err == nil {
		return // it needs no DNS
	}
	to.via = via
	l.mu.Lock()
	defer l.mu.Unlock()
	l.routes = slices.DeleteFunc(l.routes, func(r route) bool { return r.address == to.address })
	if len(l.routes) == maxLastKnown {
		l.routes = slices.Delete(l.routes, 0, 1)
	}
	l.routes = append(l.routes, to)
}

// dialIfDNSFails connects by the last known route. It returns neither a connection nor an error
// if DNS answers.
func (n *Network) dialIfDNSFails(ctx context.Context, last route, d *listener) (net.Conn, error) {
	unanswered, answered := context.WithCancel(ctx)
	defer answered()
	var dnsErr error // valid once looked is closed
	looked := make(chan struct{})
	go func() { // ends with ctx
		defer close(looked)
		dnsErr = n.dnsFailure(ctx, last.host)
		if dnsErr == nil {
			answered()
		}
	}()
	select {
	case <-looked:
	case <-time.After(resolvePatience):
	}
	if unanswered.Err() == nil {
		c, err := n.dialConfirmed(unanswered, last, d)
		if err == nil {
			if n.failures.tell(dnsDown, time.Now()) {
				n.config.Logger.Warn("DNS is slow or failing; reached a member at its last known IP address", "address", last.address, "at", last.via)
			}
			return c, nil
		}
		n.config.Logger.Debug("the last known IP address of a member did not work", "address", last.address, "at", last.via, "error", err)
	}
	<-looked
	if dnsErr != nil {
		n.count(dialConnect)
		return nil, fmt.Errorf("connecting to the member at %s: %w", last.address, dnsErr)
	}
	return nil, nil
}

// dnsFailure returns an error unless DNS has an address for a host, or says that there is none.
func (n *Network) dnsFailure(ctx context.Context, host string) error {
	resolver := cmp.Or(n.config.resolver, net.DefaultResolver)
	_, err := resolver.LookupHost(ctx, host)
	if !notFound(err) {
		return err
	}
	// With a search list, as in Kubernetes, that error is the bare name's, and hides a failure of the
	// zone that has the host. The first lookup is not strict, because a failing search domain must
	// not hide an address either.
	strict := &net.Resolver{PreferGo: true, StrictErrors: true, Dial: resolver.Dial}
	_, err = strict.LookupHost(ctx, host)
	if notFound(err) {
		return nil
	}
	return err
}

func notFound(err error) bool {
	name, ok := errors.AsType[*net.DNSError](err)
	return ok && name.IsNotFound
}

// dialConfirmed connects by a route that may lead to another node by now.
func (n *Network) dialConfirmed(ctx context.Context, to route, d *listener) (net.Conn, error) {
	c, err := n.dialRoute(ctx, to, d)
	if err != nil {
		return nil, err
	}
	if err := n.confirm(ctx, to); err != nil {
		_ = c.Close() // nothing was sent
		return nil, err
	}
	return c, nil
}

// confirm asks the node at the end of a route for its address. The shared connection for calls
// would not do, because it may lead elsewhere.
func (n *Network) confirm(ctx context.Context, to route) error {
	calls, err := grpc.NewClient("passthrough:///"+to.address,
		grpc.WithTransportCredentials(insecure.NewCredentials()), // the dialed connection has TLS
		grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) { return n.dialRoute(ctx, to, n.calls) }),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxMessage)),
		grpc.WithDisableServiceConfig(),
		grpc.WithNoProxy(),
	)
	if err != nil {
		return err
	}
	defer func() { _ = calls.Close() }() // its only call has ended
	state, err := peerv1.NewPeerServiceClient(calls).State(ctx, &peerv1.StateRequest{})
	if err != nil {
		return err
	}
	if state.GetAddress() != to.address {
		return fmt.Errorf("the node there advertises %q", state.GetAddress())
	}
	return nil
}
