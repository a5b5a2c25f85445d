package openfga

import (
	"context"

	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/internal/store"
)

// The assertions of one model have at most this many bytes, and so this many parts.
const (
	MaxAssertionBytes = 64_000
	assertionParts    = MaxAssertionBytes/partBytes + 1
)

// WriteAssertions replaces the assertions of the model. They must not exceed MaxAssertionBytes.
func (v *View) WriteAssertions(ctx context.Context, assertions []*fga.Assertion) error {
	prefix := v.Space.assertions(v.model.ID)
	parts, err := putParts(prefix, &fga.Assertions{Assertions: assertions})
	if err != nil {
		return err
	}
	for len(parts) < assertionParts { // deletes what is left of longer ones
		parts = append(parts, store.DocumentUpdate{Key: partKey(prefix, len(parts))})
	}
	_, err = v.propose(ctx, &store.Transaction{Documents: parts})
	return err
}

// ReadAssertions returns the assertions of the model.
func (v *View) ReadAssertions(ctx context.Context) ([]*fga.Assertion, error) {
	stored := &fga.Assertions{}
	_, err := getParts(ctx, v.snap.Snapshot, v.Space.assertions(v.model.ID), stored)
	return stored.GetAssertions(), err
}
