package servertest

import (
	"context"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// Watched reads a watch until enough returns true.
func (h *Harness) Watched(t testing.TB, request *v1.WatchRequest, enough func([]*v1.WatchResponse) bool) ([]*v1.WatchResponse, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	stream, err := v1.NewWatchServiceClient(h.Conn).Watch(ctx, request)
	if err != nil {
		return nil, err
	}
	var all []*v1.WatchResponse
	for {
		resp, err := stream.Recv()
		if err != nil {
			return all, err
		}
		all = append(all, resp)
		if enough(all) {
			return all, nil
		}
	}
}

// RemoveExpired proposes the removal of expired relationships, which the leader
// does from time to time.
func (h *Harness) RemoveExpired(t testing.TB, relationships []string) {
	t.Helper()
	tx := store.Transaction{}
	for _, text := range relationships {
		tx.Expired = append(tx.Expired, ParseRelationship(t, text))
	}
	if _, err := h.Replica.Propose(context.Background(), replica.Proposal{Tx: tx}); err != nil {
		t.Fatal(err)
	}
}

// WatchEverything returns a request for all kinds of updates.
func WatchEverything(from string) *v1.WatchRequest {
	return &v1.WatchRequest{
		OptionalStartCursor: &v1.ZedToken{Token: from},
		OptionalUpdateKinds: []v1.WatchKind{
			v1.WatchKind_WATCH_KIND_INCLUDE_RELATIONSHIP_UPDATES, v1.WatchKind_WATCH_KIND_INCLUDE_SCHEMA_UPDATES,
			v1.WatchKind_WATCH_KIND_INCLUDE_CHECKPOINTS,
		},
	}
}

// ToHead returns a condition for Watched: the checkpoint of a token has arrived.
func ToHead(token string) func([]*v1.WatchResponse) bool {
	return func(all []*v1.WatchResponse) bool {
		last := all[len(all)-1]
		return last.IsCheckpoint && last.ChangesThrough.Token == token
	}
}

// WatchSchema has two types, so that a watch can filter by type.
const WatchSchema = `definition user {}
definition document { relation viewer: user }
definition folder { relation viewer: user }`
