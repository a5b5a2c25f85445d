package spicedb

import (
	"context"
	"fmt"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/largechange"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// ImportBulkRelationships creates the relationships in a stream of messages. If
// they fit into one transaction, they are all written when the stream ends, or none
// are. A longer stream takes several transactions.
func (p *permissionsService) ImportBulkRelationships(in grpc.ClientStreamingServer[v1.ImportBulkRelationshipsRequest, v1.ImportBulkRelationshipsResponse]) error {
	n, err := p.importAll(in.Context(), func() ([]*v1.Relationship, error) {
		r, err := in.Recv()
		return r.GetRelationships(), err
	})
	if err != nil {
		return err
	}
	return in.SendAndClose(&v1.ImportBulkRelationshipsResponse{NumLoaded: n})
}

// importPart is the largest number of relationships in each transaction after the
// first. Every member keeps unfinished imports in memory.
const importPart = 50_000

// importAll imports the relationships that receive returns, until it returns
// io.EOF. It returns their number. An error says how many were written before it.
func (s *API) importAll(ctx context.Context, receive func() ([]*v1.Relationship, error)) (uint64, error) {
	again := &repeatable{}
	received := 0
	in := largechange.Import{Op: store.Create, Atomic: s.Replica.MaxImport(), PartSize: min(s.Replica.MaxImport(), importPart), Contiguous: s.Limits.Import == 0}
	if s.Limits.Import == 0 { // otherwise the operator has asked that every stream be atomic
		in.AtomicBytes = s.Limits.Memory / 2 // this node holds a transaction twice: to send it, and staged
	}
	in.Receive = func() ([]store.Update, error) {
		message, err := receive()
		again.received(message)
		if err != nil {
			return nil, err
		}
		if limit := s.Limits.Import; limit > 0 && received+len(message) > limit {
			return nil, &replica.ImportTooLargeError{Limit: limit}
		}
		updates := make([]store.Update, len(message))
		for i, r := range message {
			updates[i].Op = store.Create
			if updates[i].Relationship, err = apiconv.ToRelationship(r); err != nil {
				return nil, fmt.Errorf("relationship %d: %w", received+i, err)
			}
		}
		received += len(message)
		return updates, nil
	}
	in.Target = s.runner.MainSchema()
	done, err := s.runner.Import(ctx, in)
	if err != nil {
		s.repeats.note(backend.CallerName(ctx), again)
		return 0, done.Stopped(err)
	}
	return done.Count, nil
}
