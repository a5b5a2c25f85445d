package largechange

import (
	"context"
	"errors"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// Preview returns the error with which a write would fail on a snapshot, and extends tx as the
// write would. Without updates, a move or a delete may take several transactions.
func (s *Runner) Preview(ctx context.Context, snap *replica.Snapshot, tx *store.Transaction) error {
	if err := s.CheckWrite(ctx, tx); err != nil {
		return err
	}
	if len(tx.Updates) > 0 {
		_, err := s.Replica.Validate(ctx, snap, *tx)
		return backend.WithoutSchema(err, tx.Updates[0].Relationship)
	}
	if len(tx.Moves) == 0 {
		return s.previewDelete(ctx, snap, *tx)
	}
	p, err := s.planMove(ctx, snap, *tx)
	if err == nil && p.refusal != nil {
		_, err = s.Suspending(ctx, moveOperation(tx.Moves[0]), p.suspend, p.refusal)
	}
	return err
}

// PreviewAtomic is Preview for a write that must be one transaction, whatever its deletes match.
func (s *Runner) PreviewAtomic(ctx context.Context, snap *replica.Snapshot, tx *store.Transaction) error {
	if err := s.CheckWrite(ctx, tx); err != nil {
		return err
	}
	_, err := s.Replica.Validate(ctx, snap, *tx)
	return err
}

// validateDelete validates a delete of any size, and reports whether it needs several transactions.
func (s *Runner) validateDelete(ctx context.Context, snap *replica.Snapshot, tx store.Transaction) (split bool, _ error) {
	tx.Deletes = filterDeletes(filtersOf(&tx), s.Limits.Delete, false)
	_, err := s.Replica.Validate(ctx, snap, tx)
	if _, split := errors.AsType[*store.DeleteLimitError](err); !split {
		return false, err
	}
	return true, s.validateInParts(ctx, snap, tx)
}

func (s *Runner) previewDelete(ctx context.Context, snap *replica.Snapshot, tx store.Transaction) error {
	if split, err := s.validateDelete(ctx, snap, tx); !split || err != nil {
		return err
	}
	d := s.newDeleter(s.MainSchema(), tx, nil)
	c := d.change()
	if free, err := d.allowsAnyOrder(ctx); free || err != nil {
		return err
	}
	if err := d.listAt(ctx, snap, &c, nil, nil); err != nil {
		return err
	}
	return s.CheckChange(ctx, c)
}

func (s *Runner) validateInParts(ctx context.Context, snap *replica.Snapshot, tx store.Transaction) error {
	done, err := s.Work(ctx, backend.LongWork)
	if err != nil {
		return err
	}
	defer done()
	return s.Replica.ValidateInParts(ctx, snap, tx, min(s.Limits.Delete, DefaultPartSize), backend.Pause)
}

// PreviewImport is Preview for updates that Import would write.
func (s *Runner) PreviewImport(ctx context.Context, snap *replica.Snapshot, tx *store.Transaction, in Import) (err error) {
	all := tx.Updates
	in.Target = s.MainSchema()
	w := &importer{sequence: sequence{Runner: s}, Import: in, pending: s.NewSpool(store.Touch)}
	defer w.pending.Close()
	tx.Bulk = true
	if in.SkipIdentical {
		tx.Updates, _, err = w.withoutIdentical(ctx, all)
	}
	if err == nil {
		err = s.Preview(ctx, snap, tx)
	}
	if err != nil || len(all) <= in.PartSize {
		return err
	}
	if err := w.pending.Add(all...); err != nil {
		return err
	}
	c := w.change()
	c.At = snap.Revision()
	return s.CheckChange(ctx, c)
}
