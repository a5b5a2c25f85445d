package rpc

import (
	"context"

	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
)

// ReadOnlyOptions returns the options for a gRPC server that refuses all calls that
// require more than the role read.
func (s *Server) ReadOnlyOptions() []grpc.ServerOption {
	return append(s.options(true),
		grpc.ChainStreamInterceptor(func(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
			if needs(info.FullMethod) > RoleRead {
				return apiconv.ErrReadOnly
			}
			return next(srv, ss)
		}),
	)
}

func refuseWrites(ctx context.Context, req any, info *grpc.UnaryServerInfo, next unaryChain) (any, error) {
	if needs(info.FullMethod) > RoleRead {
		return nil, apiconv.ErrReadOnly
	}
	return next.run(ctx, req)
}
