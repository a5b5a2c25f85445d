package openfga

import (
	"context"
	"slices"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// pendingModel is a new model that is a part of a change.
type pendingModel struct {
	source *fga.AuthorizationModel
	check  ownedCheck
}

// PrepareModel takes a model as JSON for CommitModel. From now on, it validates the tuples.
func (w *Writer) PrepareModel(ctx context.Context, snap *replica.Snapshot, text string) error {
	s := w.opened.service
	if !s.host.IsAdmin(ctx) {
		return status.Errorf(codes.PermissionDenied, "writing a model requires the role admin")
	}
	id, err := idAfter(w.newest)
	if err != nil {
		return err
	}
	source, compiled, err := s.parseModel(ctx, text, id)
	if err != nil {
		return err
	}
	stored, err := w.Models(ctx, snap)
	if err != nil {
		return err
	}
	w.models = slices.Insert(stored, 0, s.inStore(compiled, w.State.Prefix).Schema)
	w.opened.model = compiled.withID(id)
	w.modelErr = nil
	w.pending = &pendingModel{source: source}
	return nil
}

// ModelID returns that of the model that validates tuples. The store must have one.
func (w *Writer) ModelID() string { return w.opened.model.ID }

// HasPendingModel reports whether a model is prepared, but not committed.
func (w *Writer) HasPendingModel() bool { return w.pending != nil }

// Answers reports whether the store has a model. Without one, it answers nothing.
func (w *Writer) Answers() bool { return w.newest != "" }

// CommitModel is Commit for a transaction that also makes the prepared model the newest.
func (w *Writer) CommitModel(ctx context.Context, tx store.Transaction) (result replica.Result, _ error) {
	source := w.pending.source
	parts, err := putParts(w.opened.Space.model(source.Id), source)
	if err != nil {
		return result, err
	}
	err = w.update(ctx, func(v *View) (err error) {
		if v.Newest != w.newest { // its id may be greater
			return ErrNewModel
		}
		tx.DocumentPreconditions, err = w.pending.check.run(ctx, v, source)
		if err != nil {
			return err
		}
		doc := v.storeDocument
		doc.Newest = source.Id
		update, err := put(v.key, doc, v.version)
		if err != nil {
			return err
		}
		tx.Documents = append(slices.Clip(parts), update)
		result, err = w.propose(ctx, v, tx, true)
		return v.refusedTuples(err)
	})
	if err == nil {
		w.newest = source.Id
		w.pending = nil
	}
	return result, err
}
