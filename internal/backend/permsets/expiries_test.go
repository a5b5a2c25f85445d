package permsets_test

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend/permsets"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

func TestBanReturnsWithTheClock(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	var year atomic.Int64
	now := func() time.Time { return time.Date(2030+int(year.Load()), 1, 1, 0, 0, 0, 0, time.UTC) }
	r, err := replica.Open(t.Context(), replica.Config{InMemory: true, Now: now, Logger: slog.New(slog.DiscardHandler), Store: store.Config{CacheBytes: 16 << 20}})
	check(err)
	defer func() { check(r.Close()) }()
	tx := store.Transaction{Schema: new(`use expiration
		definition user {}
		definition document {
			relation viewer: user
			relation banned: user with expiration
			permission view = viewer - banned
		}`)}
	for _, line := range []string{"document:a#viewer@user:bo", "document:a#banned@user:bo[expiration:2030-06-01T00:00:00Z]"} {
		rel, err := engine.ParseRelationship(line)
		check(err)
		tx.Updates = append(tx.Updates, store.Update{Op: store.Touch, Relationship: rel})
	}
	_, err = r.Propose(t.Context(), replica.Proposal{Tx: tx})
	check(err)
	source := &permsets.Source{Replica: r, Now: now, Work: func(context.Context) (func(), error) { return func() {}, nil }}
	f, err := source.Follow(t.Context(), permsets.List{{ResourceType: "document", Permission: "view", SubjectType: "user"}}, "")
	check(err)
	defer f.Close()
	for _, ahead := range []int64{1, 0, 1} {
		year.Store(ahead)
		_, err := r.Propose(t.Context(), replica.Proposal{})
		check(err)
		step, err := f.Next(t.Context(), time.Minute)
		check(err)
		if answers, err := step.Answers(t.Context()); len(answers) != 1 {
			t.Errorf("%d years ahead, these answers changed: %v, %v", ahead, answers, err)
		}
	}
}
