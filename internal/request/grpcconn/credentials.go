package grpcconn

import (
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

// Credentials returns creds with every connection as a Conn. If opened is not nil, it is called for
// each, and its result when that is closed.
func Credentials(creds credentials.TransportCredentials, opened func(*Conn) (release func() bool)) credentials.TransportCredentials {
	return wrappingCredentials{creds, opened}
}

// Plaintext returns the option for a server without TLS.
func Plaintext() grpc.ServerOption { return grpc.Creds(Credentials(insecure.NewCredentials(), nil)) }

type wrappingCredentials struct {
	credentials.TransportCredentials
	opened func(*Conn) func() bool
}

func (c wrappingCredentials) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	secured, info, err := c.TransportCredentials.ServerHandshake(raw)
	if err != nil {
		return nil, nil, err
	}
	conn := newConn(secured)
	if c.opened != nil {
		conn.release = c.opened(conn)
	}
	return conn, info, nil
}

func (c wrappingCredentials) Clone() credentials.TransportCredentials {
	return wrappingCredentials{c.TransportCredentials.Clone(), c.opened}
}

// localAddr leads from a call to its connection, by way of peer.Peer. The other two fields of
// a Peer must keep their types, because authentication reads them.
type localAddr struct {
	net.Addr
	conn *Conn
}

// LocalAddr implements net.Conn.
func (c *Conn) LocalAddr() net.Addr { return localAddr{c.Conn.LocalAddr(), c} }
