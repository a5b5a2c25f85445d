package pembaapi

import (
	"context"
	"errors"
	"iter"

	"github.com/pemba-authz/pemba/server/openfga"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
)

// undoSource is the undo.Source of a store, or of the main schema if in is nil.
type undoSource struct {
	*store.Snapshot
	in *openfga.State
}

func (s undoSource) Changes(ctx context.Context, after store.Revision) iter.Seq2[*store.Record, error] {
	return s.in.Changes(ctx, s.Snapshot, after)
}

// propose commits a part of the undo. Tuples have no preconditions, but strict deletes and
// creates are equivalent to the one that each update of an undo has.
func (t *undoTarget) propose(ctx context.Context, tx store.Transaction) (replica.Result, error) {
	if t.in == nil {
		return t.backend.ProposeKeyed(ctx, tx, "") // an undo is idempotent without a key
	}
	var updates []store.TupleUpdate
	for i, u := range tx.Updates {
		if tx.Preconditions[i].MustMatch {
			updates = append(updates, store.TupleUpdate{Op: store.Delete, Relationship: u.Relationship.Key()})
		}
		if u.Op != store.Delete {
			updates = append(updates, store.TupleUpdate{Op: store.Create, Relationship: u.Relationship})
		}
	}
	result, err := t.in.Write(ctx, updates, tx.Metadata)
	if errors.Is(err, openfga.ErrTupleChanged) {
		err = errors.Join(err, &store.PreconditionError{})
	}
	return result, err
}
