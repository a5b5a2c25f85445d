package permsets_test

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend/permsets"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// TestTooMuch writes more at once than is compared, and then something that takes too long:
// all rows have to be read again, and the follower goes on from there.
func TestTooMuch(t *testing.T) {
	r, err := replica.Open(t.Context(), replica.Config{InMemory: true, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	}()
	propose := func(tx store.Transaction) {
		t.Helper()
		if _, err := r.Propose(t.Context(), replica.Proposal{Tx: tx}); err != nil {
			t.Fatal(err)
		}
	}
	write := func(lines ...string) {
		t.Helper()
		var tx store.Transaction
		for _, line := range lines {
			r, err := engine.ParseRelationship(line)
			if err != nil {
				t.Fatal(err)
			}
			tx.Updates = append(tx.Updates, store.Update{Op: store.Touch, Relationship: r})
		}
		propose(tx)
	}
	text := `definition user {}
		definition group { relation member: user }
		definition document {
			relation viewer: user | group#member
			relation banned: user
			permission view = viewer - banned
		}`
	propose(store.Transaction{Schema: &text})
	source := &permsets.Source{
		Replica: r, Now: time.Now, MostChanged: 2, Log: slog.New(slog.DiscardHandler),
		Work: func(context.Context) (func(), error) { return func() {}, nil },
	}
	f, err := source.Follow(t.Context(), permsets.List{{ResourceType: "document", Permission: "view", SubjectType: "user"}}, "")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for _, c := range []struct {
		lines   []string
		rebuild permsets.Reason
		changes int
		longest time.Duration
	}{
		{[]string{"document:plan#viewer@user:a", "document:plan#viewer@group:eng#member"}, "", 2, 0},
		{[]string{"document:plan#banned@user:c", "document:plan#banned@user:d", "document:plan#banned@user:e"}, permsets.TooMuch, 0, 0},
		{[]string{"group:eng#member@user:f"}, "", 2, 0}, // also in the document, which the skipped bans have made resolved
		{[]string{"group:eng#member@user:g"}, permsets.TooMuch, 0, -time.Second},
		{[]string{"group:eng#member@user:h"}, "", 2, 0},
	} {
		write(c.lines...)
		source.LongestDiff = c.longest
		step, err := f.Next(t.Context(), time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		if step == nil || step.Rebuild != c.rebuild || step.Changes.Len() != c.changes {
			t.Errorf("after %v: %+v", c.lines, step)
		}
	}
}
