package openfga

import (
	"context"
	"crypto/rand"
	"iter"
	"strings"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/pemba-authz/pemba/internal/lib/errtype"
	"github.com/pemba-authz/pemba/internal/replica"
	keyscope "github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/internal/store"
)

// Info describes a store.
type Info struct {
	ID, Name         string
	Created, Updated time.Time
}

func (d *storeDocument) info(id string) Info { return Info{id, d.Name, d.Created, d.Updated} }

// Create creates an empty store.
func (s *Service) Create(ctx context.Context, name string) (Info, error) {
	id := ulid.Make().String()
	now := s.config.Now().UTC()
	key := creationKey(ctx, name)
	doc := storeDocument{Name: name, Created: now, Updated: now}
	err := s.create(ctx, id, doc, key)
	if errtype.Is[*replica.RetryMismatchError](err) { // each attempt has another id
		return s.createdBefore(ctx, key, err)
	}
	return doc.info(id), err
}

// spaceLength gives a space 50 random bits. The transaction refuses one that is in use.
const spaceLength = 10

func (s *Service) create(ctx context.Context, id string, doc storeDocument, idempotencyKey string) error {
	doc.Space = space(rand.Text()[:spaceLength])
	update, err := put(StoresPrefix+id, doc, 0)
	if err != nil {
		return err
	}
	result, err := s.host.Propose(ctx, store.Transaction{Documents: []store.DocumentUpdate{update, marker(doc.Space.alive()), marker(doc.Space.listed())}}, idempotencyKey)
	if err == nil {
		s.setHeaders(ctx, id, "", result.Token)
	}
	return err
}

// Rename renames a store.
func (s *Service) Rename(ctx context.Context, id, name string) (Info, error) {
	var doc storeDocument
	err := s.update(ctx, id, func(v *View) error {
		doc = v.storeDocument
		doc.Name = name
		doc.Updated = s.config.Now().UTC()
		return v.save(ctx, doc)
	})
	return doc.info(id), err
}

// Delete deletes a store, if it exists. Its data is removed in the background.
func (s *Service) Delete(ctx context.Context, id string) error {
	err := s.update(ctx, id, func(v *View) error {
		if err := v.checkDeletable(); err != nil {
			return err
		}
		// It writes nothing, so that it works when the disk is nearly full.
		_, err := v.propose(ctx, &store.Transaction{Documents: []store.DocumentUpdate{{Key: v.key, IfVersion: &v.version}, {Key: v.Space.alive()}}})
		if err == nil {
			s.queuePurge(v.Space)
		}
		return err
	})
	if IsNotFound(err) {
		return nil
	}
	return err
}

// List returns up to limit of the caller's stores after an id, the oldest first. The name may be "".
func (s *Service) List(ctx context.Context, name, after string, limit int) (list []Info, _ error) {
	snap, err := s.host.Snapshot(ctx, replica.Acknowledged, "")
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	s.setHeaders(ctx, "", "", snap.Token())
	stores := storesAfter(ctx, snap.Snapshot, after)
	if name != "" {
		stores = s.byName.storesAfter(ctx, snap.Snapshot, name, after, limit)
	}
	sc := keyscope.Of(ctx)
	for found, err := range stores {
		if err != nil {
			return nil, err
		}
		if !sc.Store(found.id) || (name != "" && name != found.Name) {
			continue
		}
		list = append(list, found.info(found.id))
		if len(list) == limit {
			break
		}
	}
	return list, nil
}

// storesAfter yields the ids and documents of the stores after an id.
func storesAfter(ctx context.Context, snap *store.Snapshot, id string) iter.Seq2[*knownStore, error] {
	return func(yield func(*knownStore, error) bool) {
		for doc, err := range snap.Documents(ctx, StoresPrefix, StoresPrefix+id) {
			found := &knownStore{id: strings.TrimPrefix(doc.Key, StoresPrefix)}
			if err == nil && !IsID(found.id) {
				continue // a user wrote it before these keys were reserved
			}
			if err == nil {
				err = parse(doc, &found.storeDocument)
			}
			if !yield(found, err) {
				return
			}
		}
	}
}
