package server

import (
	"net"
	"net/netip"

	"github.com/pires/go-proxyproto"
	"google.golang.org/grpc/credentials"

	"github.com/pemba-authz/pemba/internal/backend/throttle"
)

// proxiedCredentials accept a header of the PROXY protocol before the handshake. A proxy that passes
// gRPC connections on unchanged cannot add to X-Forwarded-For. Without the header, the connection
// would have the proxy's address, and so whatever its client claims would be trusted.
type proxiedCredentials struct {
	credentials.TransportCredentials
	trusted []netip.Prefix
}

func (c proxiedCredentials) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	policy := proxyproto.IGNORE // as for X-Forwarded-For, so that a proxy works before it is listed
	if tcp, ok := raw.RemoteAddr().(*net.TCPAddr); ok && throttle.IsProxy(tcp.AddrPort().Addr().Unmap(), c.trusted) {
		policy = proxyproto.USE
	}
	// gRPC has set a deadline for the whole handshake, which a timeout for the header would clear.
	conn := proxyproto.NewConn(raw, proxyproto.WithPolicy(policy), proxyproto.SetReadHeaderTimeout(0))
	return c.TransportCredentials.ServerHandshake(conn)
}

func (c proxiedCredentials) Clone() credentials.TransportCredentials {
	return proxiedCredentials{c.TransportCredentials.Clone(), c.trusted}
}
