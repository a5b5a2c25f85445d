package server

import (
	"context"
	"net/http"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/service/rpc"
)

// authZENConn implements authzen.Conn.
type authZENConn struct {
	grpc.ClientConnInterface
	server *Server
	direct *rpc.DirectCalls
}

func (c authZENConn) Check(ctx context.Context, method string, request proto.Message) (proto.Message, error) {
	if err := c.server.checkSize(request); err != nil {
		return nil, err
	}
	md, _ := metadata.FromOutgoingContext(ctx)
	result, err := c.direct.Call(metadata.NewOutgoingContext(ctx, nil), method, md, request)
	if to, ok := ctx.Value(backend.HeaderKey{}).(http.Header); ok && err == nil {
		backend.CopyFreshness(to, result.Header)
		result.Call.SetStaleness(to)
	}
	return result.Response, err
}
