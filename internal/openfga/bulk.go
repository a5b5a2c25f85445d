package openfga

import (
	"context"

	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// Change is a write to a store that may span transactions.
type Change struct {
	Op       store.Op // of all updates
	Models   []*schema.Schema
	PartSize int

	List    func(add func(...store.Update) error) error          // called first, and once
	Suspend func(ctx context.Context, refusal error) error       // called before Write if no order is safe
	Write   func(ctx context.Context, part []store.Update) error // commits one transaction
}

var errNewModel = refuse(codes.Aborted, "the store got a different model during the change; repeat the call")

// bulkWriter commits the parts of a Change, as long as the assumptions of their order hold.
type bulkWriter struct {
	*view
	reason    string // identifies the change in a suspension
	suspended bool   // the order relies on the suspension
	models    []*schema.Schema
	newest    string // the id up to which models is complete
	distinct  int    // stored models at the start
	isRound   bool   // of a source, whose document every part writes
}

func (v *view) newBulkWriter(ctx context.Context, what string) (*bulkWriter, error) {
	models, err := v.models(ctx)
	return &bulkWriter{view: v, reason: unfinished + what, models: models, distinct: len(models), newest: v.Newest}, err
}

func (w *bulkWriter) run(ctx context.Context, op store.Op, list func(add func(...store.Update) error) error) error {
	c := Change{Op: op, Models: w.models, PartSize: deleteBatch, List: list, Suspend: w.suspend, Write: w.write}
	if err := w.service.host.WriteChange(ctx, c); err != nil {
		return err
	}
	return w.resume(ctx)
}

// update is Service.update without response headers.
func (w *bulkWriter) update(ctx context.Context, change func(*view) error) error {
	for {
		v, err := w.service.openStore(ctx, w.id)
		if err != nil {
			return err
		}
		err = storeNotFound(w.id)
		if v.Space == w.Space {
			err = change(v)
		}
		v.snap.Close()
		if v.written != "" {
			w.written = v.written
		}
		if !isConflict(err) {
			return err
		}
	}
}

func (w *bulkWriter) write(ctx context.Context, part []store.Update) error {
	return w.update(ctx, func(v *view) error { return w.commitPart(ctx, v, store.Transaction{Updates: part}) })
}

// proposePart commits a transaction whose updates are tuples, unless its order is no longer safe.
func (w *bulkWriter) proposePart(ctx context.Context, v *view, tx store.Transaction) (replica.Result, error) {
	if w.suspended && v.Suspended != w.reason {
		return replica.Result{}, reason.OrderRefusal("the suspension that this change requires has been ended; repeat the change with --suspend")
	}
	if v.Newest != w.newest {
		models, err := v.models(ctx)
		if err != nil {
			return replica.Result{}, err
		}
		if len(models) != w.distinct {
			return replica.Result{}, errNewModel
		}
		if tx.Documents != nil {
			if err := w.checkRepeatedModel(ctx, v); err != nil {
				return replica.Result{}, err
			}
		}
		w.newest = v.Newest
	}
	tx.DocumentPreconditions = append(tx.DocumentPreconditions, store.DocumentPrecondition{Key: v.key, Version: v.version})
	for _, u := range tx.Updates {
		tx.Tuples = append(tx.Tuples, store.TupleUpdate{Op: u.Op, Relationship: u.Relationship, Lenient: true})
	}
	tx.Updates = nil
	return v.propose(ctx, &tx)
}

// checkRepeatedModel lets a round continue if the newest model equals the one that validated its
// tuples. A return to an earlier model does not suffice, because that may not allow them.
func (w *bulkWriter) checkRepeatedModel(ctx context.Context, v *view) error {
	if !w.isRound {
		return errNewModel
	}
	before, err := v.findCompiled(ctx, w.newest)
	if err != nil {
		return err
	}
	now, err := v.findCompiled(ctx, v.Newest)
	if err != nil {
		return err
	}
	if now.digest != before.digest {
		return errNewModel
	}
	return nil
}

func (w *bulkWriter) commitPart(ctx context.Context, v *view, tx store.Transaction) error {
	tx.Bulk = true
	_, err := w.proposePart(ctx, v, tx)
	return err
}

func asksToSuspend(ctx context.Context) bool { return header(ctx, headers.Suspend) == "true" }

func asksUnordered(ctx context.Context) bool { return header(ctx, headers.Unordered) == "true" }

// suspend is called if no order is safe. It stops the store from answering, if the caller has asked
// for that.
func (w *bulkWriter) suspend(ctx context.Context, refusal error) error {
	return w.ifSuspending(ctx, refusal, func(v *view) error {
		doc := v.storeDocument
		doc.Suspended = w.reason
		err := v.save(ctx, doc)
		w.suspended = w.suspended || err == nil
		return err
	})
}

// ifSuspending calls suspend if the change needs a suspension, and fails if it may not have one.
func (w *bulkWriter) ifSuspending(ctx context.Context, refusal error, suspend func(*view) error) error {
	// A store without a model answers nothing, and proposePart fails once it has one.
	if w.newest == "" || asksUnordered(ctx) {
		return nil
	}
	return w.update(ctx, func(v *view) error {
		if d := v.describeSuspension(); d != nil && v.Suspended != w.reason {
			return reason.OrderRefusal("%v; it cannot suspend the store, as %s: %s", refusal, d.Description, d.Remedy)
		}
		if !asksToSuspend(ctx) {
			return reason.OrderRefusal("%v. With --suspend (the header %s: true), checks in the store fail until the change is complete", refusal, headers.Suspend)
		}
		return suspend(v)
	})
}

// resume ends the suspension by this change, or by an interrupted attempt at it.
func (w *bulkWriter) resume(ctx context.Context) error {
	if !w.suspended && (w.Suspended != w.reason || (!asksToSuspend(ctx) && !asksUnordered(ctx))) {
		return nil
	}
	return w.update(ctx, func(v *view) error {
		doc := v.storeDocument
		if doc.Suspended != w.reason {
			return nil
		}
		doc.Suspended = ""
		return v.save(ctx, doc)
	})
}
