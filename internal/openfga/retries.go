package openfga

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/replica"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// Write, ReplaceTuples and CreateStore use the idempotency table of package replica, which applies at most one
// transaction under a key.
//
//   - That key combines the caller's with a digest of the request. OpenFGA's SDKs send the same headers
//     with each chunk of a large write, so a different request is another write, not an error.
//   - The digest includes the model, so that every release finds the result of an identical request.
//     A job that is retried after a restart may pin another model, so a request first looks for a result
//     under each recent one. Only identical copies are recognized while the first is still in flight.
//   - Any result under the key therefore belongs to the same request, even if a repetition has
//     computed another transaction, or has failed before it proposed one.

// retriedModels is how many of a store's newest models a retry's first attempt may have named.
// Each costs a keyed request two hashes and a lookup.
const retriedModels = 100

// KeyedRequest is a request with an idempotency key. It is nil for one without.
type KeyedRequest struct {
	key, method, storeID, modelID string
	content                       []string
}

// keyFor returns the key in the table that the request would have if it named a model.
func (r *KeyedRequest) keyFor(modelID string) string {
	return requestKey(r.key, append([]string{r.method, r.storeID, modelID}, r.content...)...)
}

// KeyedWrite returns nil for a request without an idempotency key.
func KeyedWrite(ctx context.Context, r *fga.WriteRequest) *KeyedRequest {
	key := Header(ctx, headers.IdempotencyKey)
	if key == "" {
		return nil
	}
	return &KeyedRequest{key, "Write", r.GetStoreId(), r.GetAuthorizationModelId(), []string{
		r.GetWrites().GetOnDuplicate(), digestSet(r.GetWrites().GetTupleKeys()),
		r.GetDeletes().GetOnMissing(), digestSet(r.GetDeletes().GetTupleKeys()),
	}}
}

// ReplacementKey returns the key in the table for a request, or "" if it has none. snap must be consistent.
func (w *Writer) ReplacementKey(ctx context.Context, snap *replica.Snapshot, r *pembav1.ReplaceTuplesRequest) (string, error) {
	const suffix = "\x001" // members of all releases must agree on it
	key := Header(ctx, headers.IdempotencyKey)
	if key == "" || r.DryRun {
		return "", nil
	}
	request := &KeyedRequest{key, "ReplaceTuples", r.StoreId, r.ModelId, []string{r.ExpectedDigest, digestSet(r.Filters), digestSet(r.Tuples)}}
	key, err := w.at(snap).KeyInUse(ctx, request, suffix)
	return key + suffix, err
}

// creationKey returns "" for a request without a key.
func creationKey(ctx context.Context, name string) string {
	key := Header(ctx, headers.IdempotencyKey)
	if key == "" {
		return ""
	}
	return requestKey(key, "CreateStore", name)
}

// createdBefore returns the store that an earlier attempt has created under a key, or else failure.
func (s *Service) createdBefore(ctx context.Context, key string, failure error) (Info, error) {
	newest, err := s.host.Snapshot(ctx, replica.FullyConsistent, "") // this member may not have applied that attempt yet
	if err != nil {
		return Info{}, err
	}
	newest.Close()
	_, caller := s.host.Call(ctx)
	first, committed := s.config.Replica.ResultOf(caller, key)
	if !committed {
		return Info{}, failure
	}
	snap, err := s.config.Replica.Snapshot(ctx, replica.Consistency{Mode: replica.AtExactSnapshot, Token: first.Token})
	if err != nil {
		return Info{}, err
	}
	defer snap.Close()
	for doc, err := range snap.DocumentsBackward(ctx, StoresPrefix, "") { // ids grow with time
		if err != nil {
			return Info{}, err
		}
		if doc.Version != first.Revision {
			continue
		}
		var made storeDocument
		if err := parse(doc, &made); err != nil {
			return Info{}, err
		}
		id := strings.TrimPrefix(doc.Key, StoresPrefix)
		s.setHeaders(ctx, id, "", first.Token)
		return made.info(id), nil
	}
	return Info{}, failure
}

// KeyInUse returns the key of an earlier attempt, if the table has a result under it followed by a
// suffix, and otherwise the request's own. The view must be consistent.
func (v *View) KeyInUse(ctx context.Context, r *KeyedRequest, suffix string) (string, error) {
	if r == nil {
		return "", nil
	}
	recent, err := v.recentModelIDs(ctx)
	if err != nil {
		return "", err
	}
	_, caller := v.service.host.Call(ctx)
	for _, id := range append([]string{r.modelID, ""}, recent...) {
		if key := r.keyFor(id); v.service.config.Replica.HasResult(caller, key+suffix) {
			return key, nil
		}
	}
	return r.keyFor(r.modelID), nil
}

// recentModelIDs returns the newest first. A new model changes the store's document, so the result
// holds for as long as the knownStore does.
func (v *View) recentModelIDs(ctx context.Context) ([]string, error) {
	if known := v.recentModels.Load(); known != nil {
		return *known, nil
	}
	var ids []string
	for part, err := range v.snap.DocumentsBackward(ctx, v.Space.models(), "") {
		if err != nil {
			return nil, err
		}
		if id, first := strings.CutSuffix(strings.TrimPrefix(part.Key, v.Space.models()), partKey("/", 0)); first {
			ids = append(ids, id)
		}
		if len(ids) == retriedModels {
			break
		}
	}
	v.recentModels.Store(&ids)
	return ids, nil
}

// requestKey keeps the caller's key in front, because its prefix determines how long it is
// remembered. No header can contain the separator.
func requestKey(key string, request ...string) string {
	return fmt.Sprintf("%s\x00%x", key, sha256.Sum256(fmt.Appendf(nil, "%q", request)))
}

// digestSet ignores the order, because a repeated job may read its rows in another one.
func digestSet[M proto.Message](list []M) string {
	encoded := make([]string, len(list))
	for i, m := range list {
		data, _ := proto.MarshalOptions{Deterministic: true}.Marshal(m) // it was decoded, so it can be encoded
		encoded[i] = string(data)
	}
	slices.Sort(encoded)
	sum := sha256.New()
	for _, item := range encoded {
		_, _ = fmt.Fprintf(sum, "%d:%s", len(item), item) // a hash never fails
	}
	return string(sum.Sum(nil))
}

// Once calls write, which must commit through v, unless a transaction has been committed under
// the key. It returns the result of that transaction, whichever call proposed it. Without a key,
// the result is nil.
func (v *View) Once(ctx context.Context, key string, write func() error) (*replica.Result, error) {
	if key == "" {
		return nil, write()
	}
	_, caller := v.service.host.Call(ctx)
	first, committed := v.service.config.Replica.ResultOf(caller, key)
	if !committed {
		v.idempotencyKey = key
		err := write()
		v.idempotencyKey = ""
		first, committed = v.service.config.Replica.ResultOf(caller, key) // another copy may have been faster
		if !committed {
			return nil, err
		}
	}
	v.written = first.Token
	return &first, nil
}
