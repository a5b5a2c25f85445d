package largechange

import (
	"context"
	"fmt"

	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/change/bulk"
	"github.com/pemba-authz/pemba/internal/store"
)

// An import into a store may bring a new model. That is written together with all tuples that can
// revoke, because either alone could grant too much, and the tuples that follow only grant. A store's
// first model is instead written last: the store answers nothing until then, so any order is safe.

const maxHeldBytes = 32 << 20

// modelImport is the part of an import that must be written with its model.
type modelImport struct {
	target    *StoreTarget
	excluding map[effect.Kind]bool // nil for a first model
	held      *bulk.Spool
	overflow  bool // held is incomplete
}

// newModelImport returns nil unless the target has a model to commit.
func (w *importer) newModelImport(ctx context.Context) (*modelImport, error) {
	t, inStore := w.Target.(*StoreTarget)
	if !inStore || !t.HasPendingModel() {
		return nil, nil
	}
	m := &modelImport{target: t, held: w.NewSpool(store.Touch)}
	if !t.Answers() {
		return m, nil
	}
	schemas, err := w.newestSchemas(ctx, t)
	m.excluding = effect.Model{Schemas: schemas}.Excluding()
	return m, err
}

// holds reports whether an update belongs to the transaction of the model.
func (m *modelImport) holds(u *store.Update, limit int) bool {
	if m == nil || !m.excluding[effect.KindOf(&u.Relationship)] {
		return false
	}
	m.overflow = m.overflow || m.held.Len() >= limit || m.held.Bytes() > maxHeldBytes
	return !m.overflow
}

// planModel commits the model now, or makes the plan do so at its end.
func (w *importer) planModel(ctx context.Context, p *Plan) error {
	m := w.model
	if !m.target.Answers() {
		p.Finish = func(ctx context.Context) error {
			_, err := m.target.CommitModel(ctx, store.Transaction{Bulk: true})
			return err
		}
		return nil
	}
	if m.overflow {
		refusal := fmt.Errorf("the new model must be written together with all tuples that can revoke access, but only %d fit into a transaction", m.held.Len())
		if err := m.target.suspend(ctx, p.Operation, nil, refusal, false); err != nil {
			return err
		}
	}
	updates, err := m.held.Updates()
	if err != nil {
		return err
	}
	w.beginChange()
	tx := store.Transaction{Updates: updates, Bulk: true}
	if len(updates) > 0 { // an undo must not take the grants without these, nor these without the grants
		tx.Label = w.labels.Next(p.Updates.Len() == 0)
	}
	result, err := m.target.CommitModel(ctx, tx)
	if err != nil {
		return err
	}
	w.labels.Committed(&tx)
	return w.committed(ctx, result, len(updates))
}
