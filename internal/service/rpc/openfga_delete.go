package rpc

import (
	"context"

	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/internal/service/pembaapi"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// DeleteTuples deletes the tuples that match a filter.
func (s storeService) DeleteTuples(ctx context.Context, r *pembav1.DeleteTuplesRequest) (*pembav1.DeleteTuplesResponse, error) {
	return pembaapi.DeleteTuples(ctx, s.server.runner, r, nil)
}

// StreamDeleteTuples is DeleteTuples with a response after each transaction.
func (s storeService) StreamDeleteTuples(r *pembav1.DeleteTuplesRequest, stream grpc.ServerStreamingServer[pembav1.DeleteTuplesResponse]) error {
	resp, err := pembaapi.DeleteTuples(stream.Context(), s.server.runner, r, stream.Send)
	if err != nil {
		return err
	}
	return stream.Send(resp)
}
