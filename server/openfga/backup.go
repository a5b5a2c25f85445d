package openfga

import (
	"context"
	"fmt"
	"strings"

	"github.com/pemba-authz/pemba/server/store"
)

// A backup has the tuples of all stores as pages among its documents. Its lines of
// relationships could not hold their names or their times.

// HasStores reports whether a snapshot has any store.
func HasStores(ctx context.Context, snap *store.Snapshot) (bool, error) {
	for _, err := range snap.Documents(ctx, StoresPrefix, "") {
		return err == nil, err
	}
	return false, nil
}

// Deleted returns a function that reports whether a document is left over from a deleted
// store, and so does not belong in a backup.
func Deleted(ctx context.Context, snap *store.Snapshot) (func(key string) bool, error) {
	var prefixes []string
	for doc, err := range snap.Documents(ctx, deletedPrefix, "") {
		if err != nil {
			return nil, err
		}
		prefixes = append(prefixes, doc.Key, space(strings.TrimPrefix(doc.Key, deletedPrefix)).key(""))
	}
	return func(key string) bool { return hasAnyPrefix(key, prefixes...) }, nil
}

// ExportTuples calls each with the documents that hold the tuples of a snapshot.
func ExportTuples(ctx context.Context, snap *store.Snapshot, each func(store.Document) error) error {
	pages := 0
	pager := store.TuplePager{Page: func(value []byte) error {
		pages++
		return each(store.Document{Key: fmt.Sprintf("%s%016x", tuplesPrefix, pages), Class: store.ClassOpen, Value: value})
	}}
	for found, err := range storesAfter(ctx, snap, "") {
		if err != nil {
			return err
		}
		for tuple, err := range snap.Tuples(ctx, store.Filter{Namespace: found.Space.namespace()}, nil) {
			if err == nil {
				err = pager.Add(tuple)
			}
			if err != nil {
				return err
			}
		}
	}
	return pager.Flush()
}

// HoldsTuples reports whether a document of a backup is a page of ExportTuples.
func HoldsTuples(key string) bool { return strings.HasPrefix(key, tuplesPrefix) }
