package backend

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/internal/store"
)

const (
	maxSources = 100 // bounds the labels of the lag metric
)

// sourceWrite is an update of a source's document.
type sourceWrite struct {
	name  string
	state *sourcestate.State // nil for a delete
}

// isSourceKey reports whether a document can be the list of sources, or a source's.
func isSourceKey(u store.DocumentUpdate) bool {
	return u.Key == store.ClaimsKey || strings.HasPrefix(u.Key, sourcestate.Prefix)
}

// writeOf validates and returns the transaction's update of a source's document, if any.
// Applications may use these keys as long as no source does.
func (o *Sources) writeOf(tx *store.Transaction) (*sourceWrite, error) {
	for _, u := range tx.Documents {
		name, ok := strings.CutPrefix(u.Key, sourcestate.Prefix)
		switch {
		case u.Key == store.ClaimsKey && (o.listed || listedSources(u.Value).Names != nil):
			return nil, status.Errorf(codes.PermissionDenied, "the key %q is reserved for the list of sources: choose another", u.Key)
		case !ok || (o.byName[name] == nil && !sourcestate.IsDocument(u.Key, u.Value)):
			continue
		case len(tx.Documents) > 1 || tx.Schema != nil:
			return nil, apiconv.Invalid("%.200q is a source's document; write it without other documents or a schema", u.Key)
		case u.Value == nil:
			return &sourceWrite{name: name}, nil
		case u.IfVersion == nil || u.Class != store.ClassOpen:
			return nil, apiconv.Invalid("%.200q is a source's document; it needs if_version and the class OPEN", u.Key)
		}
		state, err := sourcestate.Parse(u.Value)
		if err == nil {
			err = sourcestate.CheckName(name)
		}
		if err != nil {
			return nil, apiconv.Invalid("%.200q is not a valid document of a source: %w", u.Key, err)
		}
		return &sourceWrite{name, &state}, nil
	}
	return nil, nil
}

// changedBy reports whether w adds, removes or redefines a source.
func (o *Sources) changedBy(w *sourceWrite) bool {
	if w == nil {
		return false
	}
	old := o.byName[w.name]
	return old == nil || w.state == nil || old.id != w.state.ID || old.store != w.state.Store || !slices.Equal(old.owns, w.state.Owns)
}

// claim validates a change of ownership, and adds the list of sources to tx.
func (s *Backend) claim(ctx context.Context, snap *replica.Snapshot, all *Sources, tx *store.Transaction, w *sourceWrite) error {
	u := tx.Documents[0]
	switch doc, _, err := snap.Document(u.Key); {
	case err != nil:
		return err
	case u.IfVersion != nil && *u.IfVersion != doc.Version: // a late round rather than a claim
		return &store.DocumentVersionError{Key: u.Key, Have: doc.Version, Want: *u.IfVersion}
	case !s.Access.IsAdmin(ctx):
		return status.Errorf(codes.PermissionDenied, "adding, removing or redefining source %.60q needs the role admin", w.name)
	case changesRelationships(tx) || len(tx.Tuples) > 0:
		return apiconv.Invalid("a transaction that adds, removes or redefines source %.60q cannot also change relationships", w.name)
	case all.version > 0 && !all.listed:
		return keyTaken(store.ClaimsKey)
	case doc.Version > 0 && all.byName[w.name] == nil && !sourcestate.IsDocument(u.Key, doc.Value):
		return keyTaken(u.Key)
	}
	storeID, err := all.storeOf(w)
	if err != nil {
		return err
	}
	if err := checkSourceScope(scope.Of(ctx), w.name, storeID, all.kindsOf(w)); err != nil {
		return err
	}
	tx.Documents = []store.DocumentUpdate{u} // the caller's slice must not grow
	var prefix fgamodel.Prefix
	if storeID == "" {
		err = s.claimInSchema(ctx, snap, all, tx, w)
	} else if w.state != nil {
		prefix, err = s.claimInStore(ctx, snap, all, tx, w)
	}
	if err != nil {
		return err
	}
	next := all.listAfter(w, prefix)
	if len(next.Names) > maxSources {
		return status.Errorf(codes.FailedPrecondition, "a cluster can have at most %d sources", maxSources)
	}
	list, err := json.Marshal(next)
	tx.Documents = append(tx.Documents, store.DocumentUpdate{Key: store.ClaimsKey, Class: store.ClassOpen, Value: list, IfVersion: new(all.version)})
	if tx.Metadata == nil {
		tx.Metadata = map[string]any{ReasonKey: w.reason()}
	}
	return err
}

func (w *sourceWrite) reason() string {
	if w.state == nil {
		return "remove source " + w.name
	}
	return "set up source " + w.name
}

// storeOf returns the store of a source, or "". It never changes, so that a connector of an earlier
// release, which drops that field, cannot write a store's rows to the main schema.
func (o *Sources) storeOf(w *sourceWrite) (string, error) {
	old := o.byName[w.name]
	switch {
	case old == nil && w.state == nil:
		return "", nil
	case old == nil:
		return w.state.Store, nil
	case w.state != nil && w.state.Store == "" && old.store != "":
		return "", FailedPrecondition("source %q feeds %s, not the main schema: remove it first, or use another name", w.name, describeStore(old.store))
	case w.state != nil && w.state.Store != old.store:
		return "", FailedPrecondition("source %q feeds %s, not %s: remove it first, or use another name",
			w.name, describeStore(old.store), describeStore(w.state.Store))
	}
	return old.store, nil
}

func describeStore(id string) string {
	if id == "" {
		return "the main schema"
	}
	return fmt.Sprintf("the store %.40s", id)
}

// kindsOf returns what a source owns before and after a write.
func (o *Sources) kindsOf(w *sourceWrite) (kinds []sourcestate.Kind) {
	if old := o.byName[w.name]; old != nil {
		kinds = append(kinds, old.owns...)
	}
	if w.state != nil {
		kinds = append(kinds, w.state.Owns...)
	}
	return kinds
}

// listAfter returns the list of sources after a write. prefix is that of its store, if any.
func (o *Sources) listAfter(w *sourceWrite, prefix fgamodel.Prefix) sourceList {
	list := sourceList{Prefixes: map[string]fgamodel.Prefix{}}
	list.Names = slices.DeleteFunc(slices.Sorted(maps.Keys(o.byName)), func(name string) bool { return name == w.name })
	for _, name := range list.Names {
		if other := o.byName[name].prefix; other != "" {
			list.Prefixes[name] = other
		}
	}
	if w.state != nil {
		list.Names = append(list.Names, w.name)
	}
	if prefix != "" {
		list.Prefixes[w.name] = prefix
	}
	return list
}

func keyTaken(key string) error {
	return status.Errorf(codes.FailedPrecondition, "the source needs the key %q, which holds an application's document; move that to another key first", key)
}

// checkSourceScope refuses a key that may not write everything that a source owns.
func checkSourceScope(key *scope.Scope, name, storeID string, owns []sourcestate.Kind) error {
	if storeID != "" {
		if !key.Store(storeID) {
			return key.Refuse("may not access the store of source %q; stores= lists the ids of its stores", name)
		}
		return nil
	}
	for _, g := range owns {
		if !key.Writes(g.Type, g.Relation) || !key.Type(g.SubjectType) {
			return key.RefuseWrite("source %q has rules outside this scope", name)
		}
	}
	return nil
}

// claimInSchema adds the unchanged schema to tx: see store.ClaimsKey.
func (s *Backend) claimInSchema(ctx context.Context, snap *replica.Snapshot, all *Sources, tx *store.Transaction, w *sourceWrite) error {
	current, err := snap.Schema()
	if err != nil {
		return err
	}
	tx.Schema = new(current.Source())
	tx.SchemaSeen = new(snap.Revision())
	if w.state == nil {
		return nil
	}
	if all.claimsNewKind(w) {
		if err := s.checkNoSchemaImport(snap, current); err != nil {
			return err
		}
	}
	reserved, err := s.ReservedAt(ctx, snap)
	if err != nil {
		return err
	}
	for _, g := range w.state.Owns {
		switch owner := all.owner[g]; {
		case reserved != nil && reserved.schema.Type(g.Type) != nil:
			return reservedType(g.Type)
		case owner != "" && owner != w.name:
			return alreadyOwned(g, owner)
		case !slices.Contains(allowedKinds(current, g.Type, g.Relation), g):
			return status.Errorf(codes.FailedPrecondition, "the schema does not allow %.400s; write the schema first", g)
		case constraintOn(current, g) != nil:
			return status.Errorf(codes.FailedPrecondition, "%s is under the constraint %s; enforce that in the database instead", g, constraintOn(current, g).Name)
		}
	}
	return nil
}

// claimInStore adds the unchanged document of the store to tx, and returns the prefix of its types.
func (s *Backend) claimInStore(ctx context.Context, snap *replica.Snapshot, all *Sources, tx *store.Transaction, w *sourceWrite) (fgamodel.Prefix, error) {
	state, rewrite, err := s.Stores.PrepareClaim(ctx, snap, w.state.Store)
	if err != nil {
		return "", err
	}
	if all.claimsNewKind(w) {
		if err := s.checkNoStoreImport(state.ID, state.Upstream()); err != nil {
			return "", err
		}
	}
	for _, g := range w.state.Owns {
		stored := storedKind(state.Prefix, g)
		if owner := all.owner[stored]; owner != "" && owner != w.name {
			return "", alreadyOwned(g, owner)
		}
		if !slices.Contains(allowedKinds(state.Schema(), stored.Type, stored.Relation), stored) {
			return "", FailedPrecondition("the newest model does not allow %.400s; write the model first", g)
		}
	}
	tx.Documents = append(tx.Documents, rewrite)
	return state.Prefix, nil
}

func alreadyOwned(g sourcestate.Kind, owner string) error {
	return status.Errorf(codes.FailedPrecondition, "%s is already owned by source %q", g, owner)
}
