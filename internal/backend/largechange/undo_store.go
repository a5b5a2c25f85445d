package largechange

import (
	"context"
	"errors"
	"iter"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/change/bulk"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// undoSource is the undo.Source of a store, or of the main schema if in is nil.
type undoSource struct {
	*store.Snapshot
	backend *backend.Backend
	in      *openfga.State
}

func (s undoSource) Records(ctx context.Context, after store.Revision, pause func(context.Context) error) iter.Seq2[*store.RecordReader, error] {
	return func(yield func(*store.RecordReader, error) bool) {
		for r, err := range s.Snapshot.Records(ctx, after, pause) {
			if err == nil {
				r.Schema = s.in.SchemaChanged(r) && (s.in != nil || !s.onlySuspends(r.Revision))
			}
			if !yield(r, err) {
				return
			}
		}
	}
}

// onlySuspends reports whether the schema write of a revision only began or ended a suspension.
func (s undoSource) onlySuspends(rev store.Revision) bool {
	var texts [2]string
	for i, at := range []store.Revision{rev - 1, rev} {
		snap, err := s.backend.Replica.AnyClock().SnapshotAt(at)
		if err != nil {
			return false
		}
		stored, err := snap.Schema()
		snap.Close()
		if err != nil {
			return false
		}
		texts[i] = s.backend.Unsuspended(stored).Source()
	}
	return texts[0] == texts[1]
}

// propose commits a part of the undo.
func (t *undoTarget) propose(ctx context.Context, tx store.Transaction) (replica.Result, error) {
	if t.in == nil {
		return t.runner.ProposeKeyed(ctx, tx, "") // an undo is idempotent without a key
	}
	tx.Tuples = bulk.TupleUpdates(tx.Updates, t.runner.Replica.MaxAtomic(), tx.UnnamedSince != 0)
	tx.Updates = nil
	result, err := t.in.Propose(ctx, tx)
	if errors.Is(err, openfga.ErrTupleChanged) {
		err = &store.OvertakenError{Since: t.read}
	}
	return result, err
}
