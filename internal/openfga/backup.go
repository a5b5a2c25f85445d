package openfga

import (
	"context"
	"fmt"
	"strings"

	"github.com/pemba-authz/pemba/internal/store"
)

// A backup has the tuples of all stores as pages among its documents. Its lines of
// relationships could not hold their names or their times.

// HasStores reports whether a snapshot has any store.
func HasStores(ctx context.Context, snap *store.Snapshot) (bool, error) {
	for _, err := range storesAfter(ctx, snap, "") {
		return err == nil, err
	}
	return false, nil
}

// Export calls each with the documents of all stores, for a backup. A store's own document
// comes last, so that it does not answer before all of it is restored.
func Export(ctx context.Context, snap *store.Snapshot, each func(store.Document) error) error {
	pages := 0
	pager := store.TuplePager{Page: func(value []byte) error {
		pages++
		return each(store.Document{Key: fmt.Sprintf("%s%016x", tuplesPrefix, pages), Class: store.ClassOpen, Value: value})
	}}
	return forEach(storesAfter(ctx, snap, ""), func(found *knownStore) error {
		if err := forEach(snap.Documents(ctx, found.Space.key(""), ""), each); err != nil {
			return err
		}
		if err := forEach(snap.Tuples(ctx, store.Filter{Namespace: found.Space.namespace()}, nil), pager.Add); err != nil {
			return err
		}
		if err := pager.Flush(); err != nil {
			return err
		}
		for _, key := range []string{found.Space.listed(), StoresPrefix + found.id} {
			doc, _, err := snap.Document(key)
			if err == nil {
				err = each(doc)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// HoldsTuples reports whether a document of a backup is a page of tuples.
func HoldsTuples(key string) bool { return strings.HasPrefix(key, tuplesPrefix) && Reserves(key) }

// CountTuples returns the number of tuples in a document of a backup.
func CountTuples(key string, value []byte) (int64, error) {
	if !HoldsTuples(key) {
		return 0, nil
	}
	page, err := store.ParseTuplePage(value)
	if err != nil {
		return 0, fmt.Errorf("document %q: %w", key, err)
	}
	return int64(len(page.Updates)), nil
}

// Spaces tells the data of existing stores from the remains of deleted ones, which Export omits.
type Spaces struct{ existing map[space]bool }

// ReadSpaces returns the Spaces of a snapshot.
func ReadSpaces(ctx context.Context, snap *store.Snapshot) (Spaces, error) {
	s := Spaces{existing: map[space]bool{}}
	return s, forEach(storesAfter(ctx, snap, ""), func(found *knownStore) error {
		s.existing[found.Space] = true
		return nil
	})
}

// OmitsDocument reports whether a key belongs to a store that does not exist.
func (s Spaces) OmitsDocument(key string) bool {
	for _, prefix := range []string{dataPrefix, spacesPrefix} {
		if rest, ok := strings.CutPrefix(key, prefix); ok && Reserves(key) {
			return !s.existing[space(rest[:spaceLength])]
		}
	}
	return false
}

// OmitsTuple reports whether the type of a tuple belongs to a store that does not exist.
func (s Spaces) OmitsTuple(resourceType string) bool { return !s.existing[spaceOfType(resourceType)] }
