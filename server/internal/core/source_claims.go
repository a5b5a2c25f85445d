package core

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/sourcestate"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/server/internal/scope"
	"github.com/pemba-authz/pemba/server/internal/wire"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
)

const (
	sourcesVersion = 6   // the first cluster version whose members all enforce ownership
	maxSources     = 100 // bounds the labels of the lag metric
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
		case u.Key == store.ClaimsKey && (o.listed || listedSources(u.Value) != nil):
			return nil, status.Errorf(codes.PermissionDenied, "the key %q is reserved for the list of sources: choose another", u.Key)
		case !ok || o.byName[name] == nil && !sourcestate.IsDocument(u.Key, u.Value):
			continue
		case len(tx.Documents) > 1 || tx.Schema != nil:
			return nil, wire.Invalid("%.200q is a source's document; write it without other documents or a schema", u.Key)
		case u.Value == nil:
			return &sourceWrite{name: name}, nil
		case u.IfVersion == nil || u.Class != store.ClassOpen:
			return nil, wire.Invalid("%.200q is a source's document; it needs if_version and the class OPEN", u.Key)
		}
		state, err := sourcestate.Parse(u.Value)
		if err == nil {
			err = sourcestate.CheckName(name)
		}
		if err != nil {
			return nil, wire.Invalid("%.200q is not a valid document of a source: %w", u.Key, err)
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
	return old == nil || w.state == nil || old.id != w.state.ID || !slices.Equal(old.owns, w.state.Owns)
}

// claim validates a change of ownership, and adds the list of sources and the unchanged
// schema to tx: see store.ClaimsKey.
func (s *Backend) claim(ctx context.Context, snap *replica.Snapshot, all *Sources, tx *store.Transaction, w *sourceWrite) error {
	u := tx.Documents[0]
	switch doc, _, err := snap.Document(u.Key); {
	case err != nil:
		return err
	case u.IfVersion != nil && *u.IfVersion != doc.Version: // a late round rather than a claim
		return &store.DocumentVersionError{Key: u.Key, Have: doc.Version, Want: *u.IfVersion}
	case !s.Access.IsAdmin(ctx):
		return status.Errorf(codes.PermissionDenied, "adding, removing or redefining source %.60q needs the role admin", w.name)
	case changesRelationships(tx):
		return wire.Invalid("a transaction that adds, removes or redefines source %.60q cannot also change relationships", w.name)
	case snap.ClusterVersion() < sourcesVersion:
		return status.Errorf(codes.FailedPrecondition, "sources need version %d of the cluster; upgrade all members first", sourcesVersion)
	case all.version > 0 && !all.listed:
		return keyTaken(store.ClaimsKey)
	case doc.Version > 0 && all.byName[w.name] == nil && !sourcestate.IsDocument(u.Key, doc.Value):
		return keyTaken(u.Key)
	}
	current, err := snap.Schema()
	if err != nil {
		return err
	}
	if err := s.checkClaim(scope.Of(ctx), current, all, w); err != nil {
		return err
	}
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(all.byName)), func(name string) bool { return name == w.name })
	reason := "remove source "
	if w.state != nil {
		names, reason = append(names, w.name), "set up source "
	}
	if len(names) > maxSources {
		return status.Errorf(codes.FailedPrecondition, "a cluster can have at most %d sources", maxSources)
	}
	list, err := json.Marshal(sourceList{names})
	tx.Documents = []store.DocumentUpdate{u, {Key: store.ClaimsKey, Class: store.ClassOpen, Value: list, IfVersion: new(all.version)}}
	tx.Schema, tx.SchemaSeen = new(current.Source()), new(snap.Revision())
	if tx.Metadata == nil {
		tx.Metadata = map[string]any{ReasonKey: reason + w.name}
	}
	return err
}

func keyTaken(key string) error {
	return status.Errorf(codes.FailedPrecondition, "the source needs the key %q, which holds an application's document; move that to another key first", key)
}

// checkSourceScope refuses a key that may not write everything that a source owns.
func checkSourceScope(key *scope.Scope, name string, owns []sourcestate.Gives) error {
	for _, g := range owns {
		if !key.Writes(g.Type, g.Relation) || !key.Type(g.SubjectType) {
			return key.RefuseWrite("source %q has rules outside this scope", name)
		}
	}
	return nil
}

func (s *Backend) checkClaim(key *scope.Scope, current *schema.Schema, all *Sources, w *sourceWrite) error {
	var before, after []sourcestate.Gives
	if old := all.byName[w.name]; old != nil {
		before = old.owns
	}
	if w.state != nil {
		after = w.state.Owns
	}
	if err := checkSourceScope(key, w.name, slices.Concat(before, after)); err != nil {
		return err
	}
	for _, g := range after {
		switch owner := all.owner[g]; {
		case s.Reserved != nil && s.Reserved.schema.Type(g.Type) != nil:
			return reservedType(g.Type)
		case owner != "" && owner != w.name:
			return status.Errorf(codes.FailedPrecondition, "%s is already owned by source %q", g, owner)
		case !slices.Contains(allowedGives(current, g.Type, g.Relation), g):
			return status.Errorf(codes.FailedPrecondition, "the schema does not allow %.400s; write the schema first", g)
		case constraintOn(current, g) != nil:
			return status.Errorf(codes.FailedPrecondition, "%s is under the constraint %s; enforce that in the database instead", g, constraintOn(current, g).Name)
		}
	}
	return nil
}
