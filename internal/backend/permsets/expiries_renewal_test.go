package permsets

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

func TestRenewalsDoNotAccumulate(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	var years atomic.Int64
	now := func() time.Time { return time.Date(2030+int(years.Load()), 1, 1, 0, 0, 0, 0, time.UTC) }
	r, err := replica.Open(t.Context(), replica.Config{InMemory: true, Now: now, Logger: slog.New(slog.DiscardHandler), Store: store.Config{CacheBytes: 16 << 20}})
	check(err)
	defer func() { check(r.Close()) }()
	text := "use expiration\ndefinition user {}\ndefinition document {\nrelation viewer: user with expiration\npermission view = viewer\n}"
	_, err = r.Propose(t.Context(), replica.Proposal{Tx: store.Transaction{Schema: &text}})
	check(err)
	source := &Source{Replica: r, Now: now, Work: func(context.Context) (func(), error) { return func() {}, nil }}
	f, err := source.Follow(t.Context(), List{{ResourceType: "document", Permission: "view", SubjectType: "user"}}, "")
	check(err)
	defer f.Close()
	write := func(all ...engine.Relationship) *Step {
		_, err := r.Propose(t.Context(), replica.Proposal{Tx: store.Transaction{Updates: updates(store.Touch, all)}})
		check(err)
		step, err := f.Next(t.Context(), time.Minute)
		check(err)
		return step
	}
	grant := func(user string, hours int) {
		rel, err := engine.ParseRelationship("document:a#viewer@user:" + user)
		check(err)
		rel.Trait = &engine.Trait{Expires: now().Add(time.Duration(hours) * time.Hour)}
		write(rel)
	}

	grant("once", 1)
	for i := range 3 * minRefill {
		grant("renewed", 1+i)
	}
	if n := len(f.expiries.queue); n > 2*minRefill {
		t.Errorf("two relationships have %d entries", n)
	}
	years.Store(1)
	if answers, err := write().Answers(t.Context()); len(answers) != 2 {
		t.Errorf("after both have expired, these answers changed: %v, %v", answers, err)
	}
}
