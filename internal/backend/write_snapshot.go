package backend

import (
	"context"
	"errors"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/change/bulk"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// SnapshotForWrite returns the snapshot on which a write is planned. It is fully consistent for revision 0.
func (s *Backend) SnapshotForWrite(ctx context.Context, rev store.Revision) (*replica.Snapshot, error) {
	if rev == 0 {
		return behindQueue(func() (*replica.Snapshot, error) { return s.Snapshot(ctx, apiconv.FullyConsistent) })
	}
	return s.SnapshotAt(ctx, rev)
}

// behindQueue takes the consistent snapshot that a write needs. A read gives up behind a long queue
// of writes, but a write would wait for these anyway. Each attempt waits, and ends with its context.
func behindQueue(take func() (*replica.Snapshot, error)) (*replica.Snapshot, error) {
	for {
		snap, err := take()
		if e, ok := errors.AsType[*replica.UnavailableError](err); !ok || !e.Queued {
			return snap, err
		}
	}
}

// NewSpool returns an empty spool in the data directory, for updates of an operation.
func (s *Backend) NewSpool(op store.Op) *bulk.Spool {
	dir, checkSpace := s.Replica.Scratch(op)
	return &bulk.Spool{Scratch: bulk.Scratch{Dir: dir, CheckSpace: checkSpace}}
}
