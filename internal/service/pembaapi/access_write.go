package pembaapi

import (
	"context"
	"fmt"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/largechange"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// previewWrite converts a proposed write, and returns the error with which it would fail.
func (s *accessService) previewWrite(ctx context.Context, v *backend.ReadView, w *pembav1.ProposedWrite) (*store.Transaction, error) {
	if w == nil {
		return &store.Transaction{}, nil
	}
	if v.Store != nil {
		if err := checkMoveCount(w.Moves); err != nil {
			return nil, err
		}
		return s.previewStoreWrite(ctx, v, w)
	}
	tx, err := s.toProposed(ctx, s.runner.MainSchema(), w)
	if err != nil {
		return nil, err
	}
	if o := apiconv.DeletedObject(w); o != nil {
		return &tx, explainObjectRefusal(s.Backend, engine.Object{Type: o.ObjectType, ID: o.ObjectId}, s.runner.PreviewAtomic(ctx, v.Snap, &tx))
	}
	if o := w.Import; o != nil || len(tx.Updates) > s.Limits.Updates {
		size := partSize(s.Backend, o.GetBatchSize())
		return &tx, s.runner.PreviewImport(ctx, v.Snap, &tx, largechange.Import{PartSize: size, SkipIdentical: o.GetSkipIdentical()})
	}
	if w.Atomic && len(tx.Updates)+len(tx.Moves) == 0 {
		return &tx, s.runner.PreviewAtomic(ctx, v.Snap, &tx)
	}
	return &tx, s.runner.Preview(ctx, v.Snap, &tx)
}

// toProposed converts a write as its own method would.
func (s *accessService) toProposed(ctx context.Context, target largechange.Target, w *pembav1.ProposedWrite) (tx store.Transaction, err error) {
	if err := checkMoveCount(w.Moves); err != nil {
		return tx, err
	}
	if object := apiconv.DeletedObject(w); object != nil {
		o, err := toObjectIn(selectedStore(ctx), object, "object")
		if err != nil {
			return tx, err
		}
		tx, _, err = target.ObjectDelete(ctx, o)
		return tx, err
	}
	if target.Store() != nil {
		return toProposedTuples(ctx, target, w)
	}
	limit := len(w.Updates)
	if w.Atomic {
		limit = s.Limits.Updates
	}
	tx, err = s.ToTransaction(&v1.WriteRelationshipsRequest{Updates: w.Updates, OptionalPreconditions: w.Preconditions}, limit)
	if err != nil {
		return tx, err
	}
	for _, m := range w.Moves {
		tx.Moves = append(tx.Moves, store.Move{Type: m.ResourceType, From: m.From, To: m.To, Subjects: m.Subjects})
	}
	tx.Deletes, err = toDeletes(ctx, nil, w)
	onlyDeletes := len(tx.Deletes) > 0 && len(tx.Updates) == 0 && !w.Atomic
	tx.Bulk = onlyDeletes || w.Import != nil || len(tx.Updates) > s.Limits.Updates // as in WriteBulk
	return tx, err
}

func toProposedTuples(ctx context.Context, target largechange.Target, w *pembav1.ProposedWrite) (tx store.Transaction, err error) {
	if len(w.Preconditions)+len(w.Moves) > 0 {
		return tx, apiconv.Invalid("a store has no preconditions or moves")
	}
	for i, m := range w.Updates {
		u, err := target.ToUpdate(m)
		if err != nil {
			return tx, fmt.Errorf("update %d: %w", i, err)
		}
		tx.Updates = append(tx.Updates, u)
	}
	tx.Deletes, err = toDeletes(ctx, target.Store(), w)
	return tx, err
}

func toDeletes(ctx context.Context, in *openfga.State, w *pembav1.ProposedWrite) (deletes []store.FilterDelete, err error) {
	if n := len(w.GetDeletes()); n > maxProposed {
		return nil, apiconv.Oversized("the request has %d filters; at most %d are allowed", n, maxProposed)
	}
	for i, d := range w.GetDeletes() {
		f, err := apiconv.ToFilter(d)
		if err == nil {
			f, err = in.StoredFilter(f)
		}
		if err != nil {
			return nil, fmt.Errorf("delete %d: %w", i, err)
		}
		filters, err := apiconv.Spellings(ctx, f)
		if err != nil {
			return nil, err
		}
		for _, f := range filters {
			deletes = append(deletes, store.FilterDelete{Filter: f})
		}
	}
	return deletes, nil
}

func checkMoveCount(moves []*pembav1.ProposedMove) error {
	if len(moves) > maxProposed {
		return apiconv.Oversized("the request has %d moves or renames; at most %d are allowed", len(moves), maxProposed)
	}
	return nil
}
