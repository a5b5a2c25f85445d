package openfga

import (
	"context"
	"strings"

	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// Archived is a store in a replayed backup, which no Service has opened.
type Archived struct {
	ID     string
	Prefix fgamodel.Prefix

	document storeDocument
}

// ArchivedStores finds the store to which a change in a backup belongs.
type ArchivedStores struct{ bySpace map[space]*Archived }

// ReadArchivedStores returns the stores of a snapshot.
func ReadArchivedStores(ctx context.Context, snap *store.Snapshot) (ArchivedStores, error) {
	all := ArchivedStores{bySpace: map[space]*Archived{}}
	return all, forEach(storesAfter(ctx, snap, ""), func(found *knownStore) error {
		all.bySpace[found.Space] = &Archived{ID: found.id, Prefix: found.Space.prefix(), document: found.storeDocument}
		return nil
	})
}

// OfType takes a stored type. It returns nil for the main schema, and for a store that is not known.
func (all ArchivedStores) OfType(stored string) (s *Archived, isTuple bool) {
	namespace, _, isTuple := strings.Cut(stored, ":")
	if !isTuple {
		return nil, false
	}
	return all.bySpace[space(namespace[1:])], true // after the mark of a namespace
}

// OfDocument returns the store that a change of a document deletes, or to which it adds a model.
// It returns nil for other changes.
func (all ArchivedStores) OfDocument(doc store.Document) (s *Archived, deleted bool) {
	rest, isData := strings.CutPrefix(doc.Key, dataPrefix)
	name, _, _ := strings.Cut(rest, "/")
	in := space(name)
	deleted = doc.Value == nil && doc.Key == in.alive()
	beginsModel := doc.Value != nil && strings.HasPrefix(doc.Key, in.models()) && strings.HasSuffix(doc.Key, partKey("/", 0))
	if !isData || (!deleted && !beginsModel) {
		return nil, false
	}
	return all.bySpace[in], deleted
}

// Schema returns the newest model, or an empty schema if that is missing or invalid.
func (s *Archived) Schema(ctx context.Context, snap *store.Snapshot) (*schema.Schema, error) {
	source := &fga.AuthorizationModel{}
	found, err := getParts(ctx, snap, s.document.Space.model(s.document.Newest), source)
	if err != nil || !found {
		return &schema.Schema{}, err
	}
	model, invalid := fgamodel.Compile(source, s.Prefix, caveat.NewOpenFGA(0)) // no condition is evaluated
	if invalid != nil {
		return &schema.Schema{}, nil
	}
	return model.Schema, nil
}
