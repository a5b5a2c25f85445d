package rpc

import (
	"cmp"
	"context"

	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/internal/service/pembaapi"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// StreamDeleteTuplesCascade is DeleteCascade for a store.
func (s storeService) StreamDeleteTuplesCascade(r *pembav1.DeleteTuplesCascadeRequest, stream grpc.ServerStreamingServer[pembav1.DeleteCascadeResponse]) error {
	return pembaapi.DeleteTuplesCascade(stream.Context(), s.server.runner, r, stream.Send)
}

// DeleteTuplesCascade merges the responses of the stream. Over HTTP, a stream that fails late has the
// status 200, which OpenFGA's SDKs would take for success.
func (s storeService) DeleteTuplesCascade(ctx context.Context, r *pembav1.DeleteTuplesCascadeRequest) (*pembav1.DeleteCascadeResponse, error) {
	result := &pembav1.DeleteCascadeResponse{}
	err := pembaapi.DeleteTuplesCascade(ctx, s.server.runner, r, func(next *pembav1.DeleteCascadeResponse) error {
		if next.Plan != nil && result.Revision == 0 {
			result.Plan = next.Plan
		}
		result.Deleted = next.Deleted
		result.Revision = cmp.Or(next.Revision, result.Revision)
		result.Complete = next.Complete
		result.DeletedAt = next.DeletedAt
		return nil
	})
	if err != nil {
		return nil, err
	}
	return result, nil
}

// DeleteTuplesWithin is DeleteWithin for a store.
func (s storeService) DeleteTuplesWithin(r *pembav1.DeleteTuplesWithinRequest, stream grpc.ServerStreamingServer[pembav1.DeleteCascadeResponse]) error {
	return pembaapi.DeleteTuplesWithin(stream.Context(), s.server.runner, r, stream.Send)
}

// ReadTuplesCascade is ReadCascade for a store.
func (s storeService) ReadTuplesCascade(r *pembav1.ReadTuplesCascadeRequest, stream grpc.ServerStreamingServer[pembav1.ReadCascadeResponse]) error {
	return pembaapi.ReadTuplesCascade(stream.Context(), s.server.runner, r, stream.Send)
}
