package openfga

import (
	"context"
	"crypto/rand"
	"iter"
	"strings"

	"github.com/oklog/ulid/v2"
	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/internal/lib/errtype"
	"github.com/pemba-authz/pemba/internal/replica"
	keyscope "github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/internal/store"
)

// CreateStore creates an empty store.
func (s *Service) CreateStore(ctx context.Context, r *fga.CreateStoreRequest) (*fga.CreateStoreResponse, error) {
	id := ulid.Make().String()
	now := s.config.Now().UTC()
	key := creationKey(ctx, r)
	err := s.create(ctx, id, storeDocument{Name: r.GetName(), Created: now, Updated: now}, key)
	if errtype.Is[*replica.RetryMismatchError](err) { // each attempt has another id
		return s.createdBefore(ctx, key, err)
	}
	if err != nil {
		return nil, err
	}
	return &fga.CreateStoreResponse{Id: id, Name: r.GetName(), CreatedAt: timestamppb.New(now), UpdatedAt: timestamppb.New(now)}, nil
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

// GetStore returns the name and the times of a store.
func (s *Service) GetStore(ctx context.Context, r *fga.GetStoreRequest) (*fga.GetStoreResponse, error) {
	v, err := s.readStore(ctx, r.GetStoreId())
	if err != nil {
		return nil, err
	}
	defer v.close(ctx)
	return &fga.GetStoreResponse{Id: v.id, Name: v.Name, CreatedAt: timestamppb.New(v.Created), UpdatedAt: timestamppb.New(v.Updated)}, nil
}

// UpdateStore renames a store.
func (s *Service) UpdateStore(ctx context.Context, r *fga.UpdateStoreRequest) (*fga.UpdateStoreResponse, error) {
	var doc storeDocument
	err := s.update(ctx, r.GetStoreId(), func(v *view) error {
		doc = v.storeDocument
		doc.Name = r.GetName()
		doc.Updated = s.config.Now().UTC()
		return v.save(ctx, doc)
	})
	if err != nil {
		return nil, err
	}
	return &fga.UpdateStoreResponse{Id: r.GetStoreId(), Name: doc.Name, CreatedAt: timestamppb.New(doc.Created), UpdatedAt: timestamppb.New(doc.Updated)}, nil
}

// DeleteStore deletes a store, if it exists. Its data is removed in the background.
func (s *Service) DeleteStore(ctx context.Context, r *fga.DeleteStoreRequest) (*fga.DeleteStoreResponse, error) {
	err := s.update(ctx, r.GetStoreId(), func(v *view) error {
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
	if err != nil && !isNotFound(err) {
		return nil, err
	}
	return &fga.DeleteStoreResponse{}, nil
}

// ListStores lists the caller's stores, the oldest first.
func (s *Service) ListStores(ctx context.Context, r *fga.ListStoresRequest) (*fga.ListStoresResponse, error) {
	after, err := parseToken(r.GetContinuationToken(), "stores", 1)
	if err != nil {
		return nil, err
	}
	snap, err := s.host.Snapshot(ctx, replica.Acknowledged, "")
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	s.setHeaders(ctx, "", "", snap.Token())
	size := pageSize(r.GetPageSize())
	stores := storesAfter(ctx, snap.Snapshot, after[0])
	if r.GetName() != "" {
		stores = s.byName.storesAfter(ctx, snap.Snapshot, r.GetName(), after[0], size+1) // one more shows that a page follows
	}
	resp := &fga.ListStoresResponse{}
	sc := keyscope.Of(ctx)
	for found, err := range stores {
		if err != nil {
			return nil, err
		}
		if !sc.Store(found.id) || (r.GetName() != "" && r.GetName() != found.Name) {
			continue
		}
		if n := len(resp.Stores); n == size {
			resp.ContinuationToken = newToken("stores", resp.Stores[n-1].Id)
			break
		}
		resp.Stores = append(resp.Stores, &fga.Store{
			Id: found.id, Name: found.Name, CreatedAt: timestamppb.New(found.Created), UpdatedAt: timestamppb.New(found.Updated),
		})
	}
	return resp, nil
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
