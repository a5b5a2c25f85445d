package openfga

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// State is a store at one revision, for the features that stores share with the main schema.
// It uses stored names (see package model), holds no snapshot, and is immutable.
type State struct {
	ID        string
	Prefix    fgamodel.Prefix
	Namespace store.Namespace
	Model     *fgamodel.Model // nil if the store has none
	Empty     bool            // from StatesAt: the store was absent or had no model, so no tuple counts

	service *Service
	known   *knownStore
	deleted bool // StatesAt found it only in the past
}

var errNoStores = reason.StoresDisabled.Errorf(codes.Unimplemented, "this server has no stores, because it runs with --openfga=false")

// StateAt returns a store at the revision of snap, with the given model, or else the newest
// one at that revision. It fails if the store is absent or suspended, either then or now.
// s is nil if OpenFGA's API is off.
func (s *Service) StateAt(ctx context.Context, snap *replica.Snapshot, id, modelID string) (*State, error) {
	if s == nil {
		return nil, errNoStores
	}
	v, err := s.viewAt(ctx, snap, id, modelID)
	if err != nil {
		return nil, err
	}
	return v.state(ctx)
}

// viewAt is StateAt for a call of this package. It leaves snap open if it fails.
func (s *Service) viewAt(ctx context.Context, snap *replica.Snapshot, id, modelID string) (*View, error) {
	now, err := s.answering(ctx, id)
	if err != nil {
		return nil, err
	}
	known, err := s.findStore(snap.Snapshot, id)
	if IsNotFound(err) || (err == nil && known.Space != now.Space) {
		return nil, absentAt(id, snap)
	} else if err != nil {
		return nil, err
	}
	return s.viewOf(ctx, snap, known, modelID)
}

func absentAt(id string, snap *replica.Snapshot) error {
	return Refuse(fga.NotFoundErrorCode_store_id_not_found, "store '%s' did not exist at revision %d", id, snap.Revision())
}

func (s *Service) stateOf(ctx context.Context, snap *replica.Snapshot, known *knownStore, modelID string) (*State, error) {
	v, err := s.viewOf(ctx, snap, known, modelID)
	if err != nil {
		return nil, err
	}
	return v.state(ctx)
}

func (s *Service) viewOf(ctx context.Context, snap *replica.Snapshot, known *knownStore, modelID string) (_ *View, err error) {
	v := &View{knownStore: known, service: s, snap: snap}
	if v.Suspended != "" {
		return nil, unavailable(reason.Suspended, "store '%s' was suspended at revision %d: %s", v.id, snap.Revision(), v.Suspended)
	}
	if modelID > v.Newest && IsID(modelID) { // the cache of models knows no revisions
		return nil, Refuse(fga.ErrorCode_authorization_model_not_found, "Authorization Model '%s' not found in store '%s' at revision %d", modelID, v.id, snap.Revision())
	}
	modelID = cmp.Or(modelID, v.Newest)
	if modelID != "" {
		err = v.useModel(ctx, modelID)
	}
	return v, err
}

// state returns the store with the view's model, if it has one.
func (v *View) state(ctx context.Context) (*State, error) {
	if v.model == nil {
		return v.stateWith(nil), nil
	}
	stored, err := v.findStoredModel(ctx, v.model.ID)
	if err != nil {
		return nil, err
	}
	return v.stateWith(stored), nil
}

func (v *View) stateWith(stored *fgamodel.Model) *State {
	return &State{ID: v.id, Prefix: v.prefix, Namespace: v.Space.namespace(), Model: stored, service: v.service, known: v.knownStore}
}

// answering returns the current state of a store, unless it is deleted or suspended.
func (s *Service) answering(ctx context.Context, id string) (*knownStore, error) {
	v, err := s.OpenCurrent(ctx, Scope{Store: id})
	if err != nil {
		return nil, err
	}
	defer v.snap.Close()
	return v.knownStore, v.suspension()
}

// Recheck fails if the store has since been deleted or suspended. A store can become stale
// without a revision, so streams also call it while they are idle.
func (t *State) Recheck(ctx context.Context) error {
	if t.deleted {
		return nil
	}
	now, err := t.service.answering(ctx, t.ID)
	if err == nil && now.Space != t.known.Space {
		return storeNotFound(t.ID)
	}
	return err
}

// Schema returns the compiled model, or an empty schema if there is none.
func (t *State) Schema() *schema.Schema {
	if t.Model == nil {
		return &schema.Schema{}
	}
	return t.Model.Schema
}

// Engine returns an engine that evaluates the model on r, with OpenFGA's semantics.
func (t *State) Engine(r engine.Reader) engine.Engine {
	e := t.service.config.Engine
	e.OpenFGA = true
	e.Schema = t.Schema()
	e.Reader = r
	return e
}

// Filter matches all tuples of the store, or for a nil State all relationships of the main schema.
func (t *State) Filter() store.Filter {
	if t == nil {
		return store.Filter{}
	}
	return store.Filter{Namespace: t.Namespace}
}

// SchemaChanged reports whether a revision wrote a model of the store, or for a nil State the
// main schema.
func (t *State) SchemaChanged(r *store.RecordReader) bool {
	if t == nil {
		return r.Schema
	}
	for range r.Documents(t.known.Space.models()) {
		return true
	}
	return false
}

// Narrow returns the store's part of a record, in the form of the main schema: Changes has its
// tuples, and Schema reports a new model. Of another's revision, only numbers and time remain.
// A nil State returns r.
func (t *State) Narrow(r *store.ChangeRecord) *store.ChangeRecord {
	if t == nil {
		return r
	}
	own := &store.ChangeRecord{Revision: r.Revision, Previous: r.Previous, Time: r.Time, Floor: r.Floor}
	for _, c := range r.Tuples {
		if strings.HasPrefix(c.Relationship.Resource.Type, string(t.Prefix)) {
			own.Changes = append(own.Changes, c)
		}
	}
	models := t.known.Space.models()
	own.Schema = slices.ContainsFunc(r.Documents, func(d store.DocumentChange) bool { return strings.HasPrefix(d.Key, models) })
	if own.Schema || len(own.Changes) > 0 {
		own.Actor = r.Actor
		own.Metadata = r.Metadata
	}
	return own
}

// Changes is Snapshot.Changes with every record narrowed.
func (t *State) Changes(ctx context.Context, snap *store.Snapshot, after store.Revision) iter.Seq2[*store.ChangeRecord, error] {
	return func(yield func(*store.ChangeRecord, error) bool) {
		for r, err := range snap.Changes(ctx, after) {
			if err == nil {
				r = t.Narrow(r)
			}
			if !yield(r, err) {
				return
			}
		}
	}
}
