package headers

import (
	"context"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// acknowledged, as the value of Prefer, says that a fully consistent read needs only the
// acknowledged writes. Omitting the consistency would leave the choice to the server's flags.
// This way, a server or proxy that ignores the preference only makes the read wait longer.
const acknowledged = "pemba-acknowledged"

// PrefersAcknowledged reports whether an incoming call has that preference.
func PrefersAcknowledged(ctx context.Context) bool {
	return slices.Contains(Values(ctx, Prefer), acknowledged)
}

// PreferAcknowledged returns a connection whose fully consistent reads see every acknowledged
// write, and wait for no other.
func PreferAcknowledged(conn grpc.ClientConnInterface) grpc.ClientConnInterface {
	return preferringConn{conn}
}

type preferringConn struct{ conn grpc.ClientConnInterface }

// Invoke implements grpc.ClientConnInterface.
func (c preferringConn) Invoke(ctx context.Context, method string, request, reply any, options ...grpc.CallOption) error {
	return c.conn.Invoke(metadata.AppendToOutgoingContext(ctx, Prefer, acknowledged), method, request, reply, options...)
}

// NewStream implements grpc.ClientConnInterface.
func (c preferringConn) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, options ...grpc.CallOption) (grpc.ClientStream, error) {
	return c.conn.NewStream(metadata.AppendToOutgoingContext(ctx, Prefer, acknowledged), desc, method, options...)
}
