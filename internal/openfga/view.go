package openfga

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"sync/atomic"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// The headers of requests and responses, over gRPC and HTTP alike.
const (
	HeaderStore = "openfga-store-id"
	HeaderModel = "openfga-authorization-model-id"
)

// Header returns the first value of a header of the request, or "".
func Header(ctx context.Context, key string) string {
	if values := headers.Values(ctx, key); len(values) > 0 {
		return values[0]
	}
	return ""
}

// knownStore is a store as it was at a revision. It is immutable, except for its cache.
type knownStore struct {
	storeDocument
	id, key        string
	prefix         fgamodel.Prefix
	seen           store.Revision
	version, alive store.Revision // of its document, and of the one that writes rely on

	recentModels atomic.Pointer[[]string] // see recentModelIDs
}

// View is what one call reads: a store at a revision, and a model if the call needs one. It
// must be closed.
type View struct {
	*knownStore
	service *Service
	snap    *replica.Snapshot
	model   *fgamodel.Model // with SharedPrefix
	written string          // the token of what the call wrote
	exact   bool            // the request named the revision

	idempotencyKey string // of what the view commits; set only while Once calls its write

	excluding   func() map[effect.Kind]bool  // of model; useModel sets both
	refuseStale func(*schema.Relation) error // see guardStale; usually nil
}

// Scope says what to open.
type Scope struct {
	Store     string
	WithModel bool
	Model     string       // "" for the newest
	Mode      replica.Mode // see Host.Snapshot
}

// Query is a request that is answered by a model.
type Query interface {
	GetStoreId() string
	GetAuthorizationModelId() string
	GetConsistency() fga.ConsistencyPreference
}

// OpenQuery opens the store and the model of a query, at the revision that it asks for.
func (s *Service) OpenQuery(ctx context.Context, r Query) (*View, error) {
	return s.OpenAt(ctx, Scope{r.GetStoreId(), true, r.GetAuthorizationModelId(), s.ReadMode(ctx, r.GetConsistency())}, "", s.openAnswering)
}

// ReadMode returns the mode of a query. By default it sees every acknowledged write, because
// OpenFGA's servers share one database. Pemba-At-Least counts as a preference.
func (s *Service) ReadMode(ctx context.Context, p fga.ConsistencyPreference) replica.Mode {
	switch p {
	case fga.ConsistencyPreference_MINIMIZE_LATENCY:
		return replica.MinimizeLatency
	case fga.ConsistencyPreference_UNSPECIFIED:
		if s.config.LocalReads || Header(ctx, headers.AtLeast) != "" {
			return replica.MinimizeLatency
		}
		return replica.Acknowledged
	}
	if headers.PrefersAcknowledged(ctx) {
		return replica.Acknowledged
	}
	return replica.FullyConsistent
}

// ReadStore is for reads whose clients cannot ask for consistency.
func (s *Service) ReadStore(ctx context.Context, id string) (*View, error) {
	return s.OpenCurrent(ctx, Scope{Store: id, Mode: replica.Acknowledged})
}

// openStore is for writes, which are planned on all that is committed.
func (s *Service) openStore(ctx context.Context, id string) (*View, error) {
	return s.OpenCurrent(ctx, Scope{Store: id, Mode: replica.FullyConsistent})
}

// OpenModel is openStore with a model, or for "" the newest.
func (s *Service) OpenModel(ctx context.Context, storeID, modelID string) (*View, error) {
	return s.OpenCurrent(ctx, Scope{storeID, true, modelID, replica.FullyConsistent})
}

// OpenCurrent opens the present state. See OpenAt for the calls that can use an earlier one.
func (s *Service) OpenCurrent(ctx context.Context, want Scope) (*View, error) {
	snap, err := s.host.Snapshot(ctx, want.Mode, Header(ctx, headers.AtLeast))
	if err != nil {
		return nil, err
	}
	v := &View{service: s, snap: snap}
	if v.knownStore, err = s.findStore(snap.Snapshot, want.Store); err == nil && want.WithModel {
		err = v.useModel(ctx, cmp.Or(want.Model, v.Newest))
	}
	if err == nil {
		return v, nil
	}
	snap.Close()
	if want.Mode == replica.MinimizeLatency && IsNotFound(err) { // it may have been created a moment ago, on another node
		want.Mode = replica.Acknowledged
		return s.OpenCurrent(ctx, want)
	}
	return nil, err
}

// Model returns the model with the names of SharedPrefix, or nil if the view has none.
func (v *View) Model() *fgamodel.Model { return v.model }

// Snapshot returns the revision. Its tuples have the names of Prefix.
func (v *View) Snapshot() *replica.Snapshot { return v.snap }

// Prefix begins the stored names of the store's types.
func (v *View) Prefix() fgamodel.Prefix { return v.prefix }

// ChangesKey returns the name of the log of the store's tuples.
func (v *View) ChangesKey() string { return v.Space.changes() }

// CountTuples returns the number of the store's tuples.
func (v *View) CountTuples() int64 { return v.snap.CountTuples(v.Space.namespace()) }

// Close sets the headers of the response, and releases the snapshot.
func (v *View) Close(ctx context.Context) {
	v.SetHeaders(ctx)
	v.snap.Close()
}

// SetHeaders sets the headers that OpenFGA's responses have.
func (v *View) SetHeaders(ctx context.Context) {
	token := v.written
	modelID := ""
	if token == "" {
		token = v.snap.Token()
	}
	if v.model != nil {
		modelID = v.model.ID
	}
	md := responseHeaders(v.id, modelID, token)
	if v.exact {
		md[headers.At] = []string{v.revisionNumber()}
	}
	v.service.host.SetHeader(ctx, md)
}

func (v *View) revisionNumber() string { return strconv.FormatUint(uint64(v.snap.Revision()), 10) }

func (s *Service) setHeaders(ctx context.Context, storeID, modelID, token string) {
	s.host.SetHeader(ctx, responseHeaders(storeID, modelID, token))
}

func responseHeaders(storeID, modelID, token string) metadata.MD {
	values := []string{storeID, modelID, token}
	md := make(metadata.MD, len(values)+2)
	for i, key := range [...]string{HeaderStore, HeaderModel, headers.ZedToken} {
		if values[i] != "" {
			md[key] = values[i : i+1 : i+1]
		}
	}
	return md
}

func (s *Service) findStore(snap *store.Snapshot, id string) (*knownStore, error) {
	cached, ok := s.stores.Get(id)
	if ok && snap.DocumentUnchanged(cached.key, cached.seen) {
		return cached, nil
	}
	if !IsID(id) {
		return nil, Invalid("the store id %.40q is not a ULID", id)
	}
	known := &knownStore{id: id, key: StoresPrefix + id, seen: snap.Revision()}
	var err error
	if known.version, err = get(snap, known.key, &known.storeDocument); err != nil {
		return nil, err
	}
	if known.alive, err = get(snap, known.Space.alive(), new(bool)); err != nil {
		return nil, err
	}
	if known.alive == 0 {
		return nil, storeNotFound(id)
	}
	known.prefix = known.Space.prefix()
	if !ok || cached.seen < known.seen { // a read of the past must not evict the present
		s.stores.Set(id, known)
	}
	return known, nil
}

// ReadModel returns a model as it was written. The id is "" in a store that has none.
func (v *View) ReadModel(ctx context.Context, id string) (*fga.AuthorizationModel, error) {
	encoded, err := v.encodedModel(ctx, id)
	if err != nil {
		return nil, err
	}
	source := &fga.AuthorizationModel{}
	return source, proto.Unmarshal(encoded, source)
}

func (v *View) encodedModel(ctx context.Context, id string) ([]byte, error) {
	if id == "" {
		return nil, Refuse(fga.ErrorCode_latest_authorization_model_not_found, "No authorization models found for store '%s': write one first", v.id)
	}
	if !IsID(id) {
		return nil, Invalid("the model id %.40q is not a ULID", id)
	}
	encoded, err := readParts(ctx, v.snap.Snapshot, v.Space.model(id))
	if len(encoded) == 0 && err == nil {
		err = Refuse(fga.ErrorCode_authorization_model_not_found, "Authorization Model '%s' not found in store '%s'", id, v.id)
	}
	return encoded, err
}

// propose is commit for every writer but an import.
func (v *View) propose(ctx context.Context, tx *store.Transaction) (replica.Result, error) {
	result, err := v.proposeTuples(ctx, tx)
	return result, v.refusedTuples(err)
}

// proposeTuples is propose, but returns a *store.TupleError as it is.
func (v *View) proposeTuples(ctx context.Context, tx *store.Transaction) (replica.Result, error) {
	if v.Mirror && len(tx.Tuples) > 0 {
		if err := v.service.endMirror(ctx, v.id); err != nil {
			return replica.Result{}, err
		}
	}
	return v.submit(ctx, tx)
}

// commit is submit with OpenFGA's errors for tuples.
func (v *View) commit(ctx context.Context, tx *store.Transaction) (replica.Result, error) {
	result, err := v.submit(ctx, tx)
	return result, v.refusedTuples(err)
}

func (v *View) refusedTuples(err error) error {
	if e, ok := errors.AsType[*store.TupleError](err); ok {
		return RefusedTuple(v.KeyOf(e.Relationship), e.Fault)
	}
	return err
}

// submit writes a transaction, unless the store has been deleted meanwhile. It amends tx in place,
// because copies of a transaction would make each write grow its stack.
func (v *View) submit(ctx context.Context, tx *store.Transaction) (replica.Result, error) {
	tx.DocumentPreconditions = append([]store.DocumentPrecondition{{Key: v.Space.alive(), Version: v.alive}}, tx.DocumentPreconditions...)
	tx.TupleLog = v.Space.changes()
	result, err := v.service.host.Propose(ctx, *tx, v.idempotencyKey)
	if e, ok := errors.AsType[*store.DocumentVersionError](err); ok && e.Key == v.Space.alive() {
		return result, storeNotFound(v.id)
	}
	v.written = result.Token
	return result, err
}

// isConflict reports whether another writer was faster.
func isConflict(err error) bool {
	_, ok := errors.AsType[*store.DocumentVersionError](err)
	return ok
}

// update calls change with the newest state of a store, and again whenever another writer was
// faster.
func (s *Service) update(ctx context.Context, id string, change func(*View) error) error {
	for {
		v, err := s.openStore(ctx, id)
		if err != nil {
			return err
		}
		if err = change(v); !isConflict(err) {
			v.Close(ctx)
			return err
		}
		v.snap.Close()
	}
}

// save writes the document of the store together with others.
func (v *View) save(ctx context.Context, doc storeDocument, others ...store.DocumentUpdate) error {
	update, err := put(v.key, doc, v.version)
	if err == nil {
		_, err = v.propose(ctx, &store.Transaction{Documents: append(others, update)})
	}
	return err
}
