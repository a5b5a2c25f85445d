package openfga

import (
	"context"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// The assertions of one model have at most this many bytes, and so this many parts.
const (
	maxAssertionBytes = 64_000
	assertionParts    = maxAssertionBytes/partBytes + 1
)

// WriteAssertions replaces the assertions of a model.
func (s *Service) WriteAssertions(ctx context.Context, r *fga.WriteAssertionsRequest) (*fga.WriteAssertionsResponse, error) {
	v, err := s.openModel(ctx, r.GetStoreId(), r.GetAuthorizationModelId())
	if err != nil {
		return nil, err
	}
	defer v.close(ctx)
	size := 0
	for _, a := range r.GetAssertions() {
		size += proto.Size(a)
	}
	if size > maxAssertionBytes {
		return nil, reason.MarkOversize(refuse(fga.ErrorCode_exceeded_entity_limit, "the assertions have %d bytes; at most %d are allowed", size, maxAssertionBytes))
	}
	for i, a := range r.GetAssertions() {
		if _, err := v.checkQuestion(a.GetTupleKey(), a.GetContextualTuples(), nil); err != nil {
			return nil, invalid("assertion %d: %v", i, err)
		}
	}
	prefix := v.Space.assertions(v.model.ID)
	parts, err := putParts(prefix, &fga.Assertions{Assertions: r.GetAssertions()})
	if err != nil {
		return nil, err
	}
	for len(parts) < assertionParts { // deletes what is left of longer ones
		parts = append(parts, store.DocumentUpdate{Key: partKey(prefix, len(parts))})
	}
	_, err = v.propose(ctx, &store.Transaction{Documents: parts})
	return &fga.WriteAssertionsResponse{}, err
}

// ReadAssertions returns the assertions of a model.
func (s *Service) ReadAssertions(ctx context.Context, r *fga.ReadAssertionsRequest) (*fga.ReadAssertionsResponse, error) {
	v, err := s.openAt(ctx, scope{r.GetStoreId(), true, r.GetAuthorizationModelId(), replica.Acknowledged}, "", s.openCurrent)
	if err != nil {
		return nil, err
	}
	defer v.close(ctx)
	stored := &fga.Assertions{}
	_, err = getParts(ctx, v.snap.Snapshot, v.Space.assertions(v.model.ID), stored)
	return &fga.ReadAssertionsResponse{AuthorizationModelId: v.model.ID, Assertions: stored.GetAssertions()}, err
}
