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
	return responseOf(ctx, result, err)
}

func (c authZENConn) CheckBatch(ctx context.Context, method string, build func(context.Context) (proto.Message, error)) (proto.Message, error) {
	md, _ := metadata.FromOutgoingContext(ctx)
	result, err := c.direct.CallBatch(metadata.NewOutgoingContext(ctx, nil), method, md, build)
	return responseOf(ctx, result, err)
}

func (c authZENConn) Screen(ctx context.Context, method string, md metadata.MD) error {
	return c.direct.Screen(ctx, method, md)
}

// responseOf returns the response of a check, and copies its freshness to the HTTP header.
func responseOf(ctx context.Context, result rpc.Result, err error) (proto.Message, error) {
	if to, ok := ctx.Value(backend.HeaderKey{}).(http.Header); ok && err == nil {
		backend.CopyFreshness(to, result.Header)
		result.Call.SetStaleness(to)
	}
	return result.Response, err
}
