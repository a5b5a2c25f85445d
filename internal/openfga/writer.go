package openfga

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"

	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/change/bulk"
	"github.com/pemba-authz/pemba/internal/change/cascade"
	"github.com/pemba-authz/pemba/internal/graph"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// Writer is a store as the target of one change, which package largechange plans, reviews, orders and
// labels. It validates (writer_input.go), commits a part and suspends. It holds no snapshot. Commits
// do not overlap, but validation may run beside them.
type Writer struct {
	State *State // without a model

	opened   View  // without a snapshot; its model validates tuples
	modelErr error // why it has no model
	pending  *pendingModel

	// The assumptions of the plan. Commit fails once one of them no longer holds.
	newest     string           // the id of the newest model
	models     []*schema.Schema // nil until the plan asks for them
	distinct   int              // the number of those that are stored
	suspension string           // that the order relies on; "" for none

	written string               // the token of the last commit, or else of the opening
	defined map[effect.Kind]bool // see CheckNamedDeletes
}

// ErrNewModel means that the store has a model that the plan did not consider.
var ErrNewModel = Refuse(codes.Aborted, "the store got a different model during the change; repeat the call")

// OpenWriter opens a store at the revision of snap. An empty modelID selects the newest. s is nil if
// OpenFGA's API is off.
func (s *Service) OpenWriter(ctx context.Context, snap *replica.Snapshot, id, modelID string) (*Writer, error) {
	if s == nil {
		return nil, errNoStores
	}
	known, err := s.findStore(snap.Snapshot, id)
	if err != nil {
		return nil, err
	}
	v := View{knownStore: known, service: s, snap: snap}
	modelErr := v.useModel(ctx, cmp.Or(modelID, v.Newest)) // a delete needs none
	v.snap = nil
	return &Writer{State: v.stateWith(nil), opened: v, modelErr: modelErr, newest: v.Newest, written: snap.Token(), defined: map[effect.Kind]bool{}}, nil
}

// at returns the store as it was opened, with the tuples of a snapshot.
func (w *Writer) at(snap *replica.Snapshot) *View {
	v := w.opened
	v.snap = snap
	return &v
}

// RequireModel fails unless the store has a model that can validate tuples.
func (w *Writer) RequireModel() error { return w.modelErr }

// StateWithModel is State with the model that validates tuples.
func (w *Writer) StateWithModel(ctx context.Context, snap *replica.Snapshot) (*State, error) {
	if w.modelErr != nil {
		return nil, w.modelErr
	}
	return w.at(snap).state(ctx)
}

// Models returns those under which the change must be safe, newest first. Commit enforces that no
// other appears.
func (w *Writer) Models(ctx context.Context, snap *replica.Snapshot) ([]*schema.Schema, error) {
	if w.models != nil {
		return w.models, nil
	}
	models, err := w.at(snap).models(ctx)
	if err != nil {
		return nil, err
	}
	w.models = models
	w.distinct = len(models)
	return models, nil
}

// Journals begins the keys of the journals of cascades, which are removed with the store.
func (w *Writer) Journals() string { return w.opened.Space.journals() }

func (s space) journals() string { return cascade.JournalPrefix + string(s) + "/" }

// Token returns that of the last commit, or else of the opening.
func (w *Writer) Token() string { return w.written }

// SetHeaders sets the headers that OpenFGA's responses have.
func (w *Writer) SetHeaders(ctx context.Context, token string) {
	v := w.opened
	v.written = token
	v.SetHeaders(ctx)
}

// Commit writes a transaction whose updates are tuples with stored names. A refused attempt uses up an
// idempotency key, so with one, it returns a *store.OvertakenError instead of trying again.
func (w *Writer) Commit(ctx context.Context, tx store.Transaction, key string) (result replica.Result, _ error) {
	compareAll := key != ""
	err := w.update(ctx, func(v *View) (err error) {
		v.idempotencyKey = key
		result, err = w.propose(ctx, v, tx, compareAll)
		refused, ok := errors.AsType[*store.TupleError](err)
		switch {
		case ok && refused.Fault == store.TupleExists:
			return &store.AlreadyExistsError{Relationship: w.State.Plain(refused.Relationship)}
		case ok && refused.Fault != store.TupleDiffers:
			return RefusedTuple(v.KeyOf(refused.Relationship), refused.Fault)
		case !ok && !v.isOutdated(err):
			return err
		case key != "":
			return &store.OvertakenError{Since: v.snap.Revision()}
		}
		compareAll = compareAll || ok
		return errStoreChanged
	})
	return result, err
}

var errStoreChanged = errors.New("the store has changed since it was read")

// isOutdated reports whether a transaction was refused because the store's own document has changed.
func (v *View) isOutdated(err error) bool {
	conflict, ok := errors.AsType[*store.DocumentVersionError](err)
	return ok && conflict.Key == v.key
}

// update calls change until no other writer was faster. What it commits is conditional on the store's
// document, so this node's state suffices for the first attempt.
func (w *Writer) update(ctx context.Context, change func(*View) error) error {
	s := w.opened.service
	snap, err := s.config.Replica.AnyClock().SnapshotAt(s.config.Replica.Head())
	for ; err == nil; snap, err = s.host.Snapshot(ctx, replica.FullyConsistent, "") {
		v := &View{service: s, snap: snap}
		v.knownStore, err = s.findStore(snap.Snapshot, w.State.ID)
		if err == nil && v.Space != w.opened.Space {
			err = storeNotFound(w.State.ID)
		}
		if err == nil {
			err = change(v)
		}
		snap.Close()
		w.written = cmp.Or(v.written, w.written)
		if err == nil || v.knownStore == nil || !(errors.Is(err, errStoreChanged) || v.isOutdated(err)) {
			break
		}
	}
	return err
}

func (w *Writer) propose(ctx context.Context, v *View, tx store.Transaction, compareAll bool) (replica.Result, error) {
	if w.suspension != "" && v.Suspended != w.suspension {
		return replica.Result{}, reason.OrderRefusal("the suspension that this change requires has been ended; repeat the change with --suspend")
	}
	if err := w.checkModels(ctx, v, &tx); err != nil {
		return replica.Result{}, err
	}
	mayDiffer := func(*engine.Relationship) bool { return true }
	if !compareAll && w.models != nil {
		conditional := bulk.KindsWithTraits(w.models...)
		mayDiffer = func(r *engine.Relationship) bool { return conditional[effect.KindOf(r)] }
	}
	tuples, err := v.asTuples(tx.Updates, mayDiffer)
	if err != nil {
		return replica.Result{}, err
	}
	tx.Tuples = tuples
	tx.Updates = nil
	tx.DocumentPreconditions = append(slices.Clip(tx.DocumentPreconditions), store.DocumentPrecondition{Key: v.key, Version: v.version})
	return v.proposeTuples(ctx, &tx)
}

// checkModels accepts a new model that the plan has considered, because some applications write theirs
// at every start. A source's tuples must also fit the newest, so an earlier one does not suffice there.
func (w *Writer) checkModels(ctx context.Context, v *View, tx *store.Transaction) error {
	if v.Newest == w.newest {
		return nil
	}
	if isRound(tx) {
		newest, err := v.findCompiled(ctx, v.Newest)
		if err != nil {
			return err
		}
		validating, err := v.findCompiled(ctx, w.newest)
		if err != nil {
			return err
		}
		if newest.digest != validating.digest {
			return ErrNewModel
		}
	}
	if w.models != nil {
		models, err := v.models(ctx)
		if err != nil {
			return err
		}
		if len(models) != w.distinct {
			w.models = nil // for the next plan
			return ErrNewModel
		}
	}
	w.newest = v.Newest
	return nil
}

func isRound(tx *store.Transaction) bool {
	return slices.ContainsFunc(tx.Documents, func(u store.DocumentUpdate) bool { return sourcestate.IsDocument(u.Key, u.Value) })
}

// asTuples converts updates, of which the last for each tuple counts. A touch is a write that skips an
// equal tuple, unless mayDiffer selects it and the stored condition differs. As in OpenFGA, ReadChanges
// shows the deletes first.
func (v *View) asTuples(updates []store.Update, mayDiffer func(*engine.Relationship) bool) ([]store.TupleUpdate, error) {
	updates = lastOfEach(updates)
	room := v.service.config.Replica.MaxAtomic() - len(updates)
	var deletes []store.TupleUpdate
	writes := make([]store.TupleUpdate, 0, len(updates))
	for i := range updates {
		op := updates[i].Op
		r := &updates[i].Relationship
		if op == store.Delete {
			deletes = append(deletes, store.TupleUpdate{Op: store.Delete, Relationship: r.Key(), Lenient: true})
			continue
		}
		write := store.TupleUpdate{Op: store.Create, Relationship: *r, Lenient: op == store.Touch}
		if op == store.Touch && mayDiffer(r) {
			differs, err := v.differs(r)
			switch {
			case err != nil:
				return nil, err
			case differs && room > 0: // readers of ReadChanges expect no other way to change a condition
				room--
				deletes = append(deletes, store.TupleUpdate{Op: store.Delete, Relationship: r.Key(), Lenient: true})
			case differs: // splitting the transaction instead could lift a ban for a moment
				write.Op = store.Touch
			}
		}
		writes = append(writes, write)
	}
	if len(deletes) == 0 {
		return writes, nil
	}
	return append(deletes, writes...), nil
}

// lastOfEach drops the updates that a later one overrides. Only a condition or another operation can.
func lastOfEach(updates []store.Update) []store.Update {
	if !slices.ContainsFunc(updates, func(u store.Update) bool { return u.Op != updates[0].Op || u.Relationship.Trait != nil }) {
		return updates
	}
	last := make(map[engine.Relationship]int, len(updates))
	for i := range updates {
		last[updates[i].Relationship.Key()] = i
	}
	kept := make([]store.Update, 0, len(last))
	for i, u := range updates {
		if u.Op == store.Create || last[u.Relationship.Key()] == i { // the store refuses a repeated create
			kept = append(kept, u)
		}
	}
	return kept
}

// differs reports whether a tuple is stored with another condition.
func (v *View) differs(r *engine.Relationship) (bool, error) {
	stored, exists, err := v.snap.Find(r.Resource, r.Relation, r.Subject)
	return exists && !sameCondition(stored, r.Trait), err
}

// sameCondition compares the stored forms.
func sameCondition(a, b *engine.Trait) bool {
	first, _, errFirst := (*graph.TraitFields)(a).Encode()
	second, _, errSecond := (*graph.TraitFields)(b).Encode()
	return errFirst == nil && errSecond == nil && bytes.Equal(first, second)
}

// Suspend is for a change that has no safe order. It stops the store from answering if the caller has
// asked for that, and otherwise fails with the refusal. what identifies the change. A dry run only fails.
func (w *Writer) Suspend(ctx context.Context, what string, refusal error, dryRun bool) error {
	if w.newest == "" || Header(ctx, headers.Unordered) == "true" { // a store without a model answers nothing
		return nil
	}
	text := suspensionBy(what)
	return w.update(ctx, func(v *View) error {
		if d := v.describeSuspension(); d != nil && v.Suspended != text {
			return reason.OrderRefusal("%v; it cannot suspend the store, as %s: %s", refusal, d.Description, d.Remedy)
		}
		if Header(ctx, headers.Suspend) != "true" {
			return reason.OrderRefusal("%v. With --suspend (the header %s: true), checks in the store fail until the change is complete", refusal, headers.Suspend)
		}
		if dryRun {
			return nil
		}
		w.suspension = text
		doc := v.storeDocument
		doc.Suspended = text
		return v.save(ctx, doc)
	})
}

// RefuseOtherSuspension fails if anything but this change had suspended the store when it was opened.
func (w *Writer) RefuseOtherSuspension(what string) error {
	if w.opened.Suspended == suspensionBy(what) {
		return nil
	}
	return w.opened.suspension()
}

// Resume ends the suspension by this change, which is complete, or by an interrupted attempt at it.
func (w *Writer) Resume(ctx context.Context, what string) error {
	w.suspension = ""
	return w.update(ctx, func(v *View) error {
		doc := v.storeDocument
		if doc.Suspended != suspensionBy(what) {
			return nil
		}
		doc.Suspended = ""
		return v.save(ctx, doc)
	})
}
