package permsets

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// A first ban replaces the links of every document, whose answers together exceed the limit.
func TestAnswersOfFirstBan(t *testing.T) {
	const users, documents = 1000, 1100
	r, err := replica.Open(t.Context(), replica.Config{InMemory: true, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	}()
	write := func(tx store.Transaction, lines ...string) {
		for _, line := range lines {
			relationship, err := engine.ParseRelationship(line)
			if err != nil {
				t.Fatal(err)
			}
			tx.Updates = append(tx.Updates, store.Update{Op: store.Touch, Relationship: relationship})
		}
		if _, err := r.Propose(t.Context(), replica.Proposal{Tx: tx}); err != nil {
			t.Fatal(err)
		}
	}
	write(store.Transaction{Schema: new(`definition user {}
		definition group { relation member: user }
		definition folder {
			relation parent: folder
			relation banned: user
			permission blocked = banned + parent->blocked
		}
		definition document {
			relation parent: folder
			relation viewer: group#member
			permission view = viewer - parent->blocked
		}`)})
	var lines []string
	for i := range users {
		lines = append(lines, fmt.Sprintf("group:all#member@user:%d", i))
	}
	for i := range documents {
		lines = append(lines, fmt.Sprintf("document:%d#viewer@group:all#member", i), fmt.Sprintf("document:%d#parent@folder:root", i))
	}
	write(store.Transaction{}, lines...)
	source := &Source{Replica: r, Now: time.Now, AnswersOnly: true, Work: func(context.Context) (func(), error) { return func() {}, nil }}
	f, err := source.Follow(t.Context(), List{{ResourceType: "document", Permission: "view", SubjectType: "user"}}, "")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	write(store.Transaction{}, "folder:root#banned@user:7")
	step, err := f.Next(t.Context(), time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	tooMuch := &Step{Before: step.Before, After: step.After, Rebuild: TooMuch, changed: step.changed}
	for _, s := range []*Step{step, tooMuch} {
		answers, err := s.Answers(t.Context())
		if err != nil || len(answers) != documents {
			t.Fatalf("%q: %d answers (%v), want %d", s.Rebuild, len(answers), err, documents)
		}
		for row, state := range answers {
			if row.Member.ID != "7" || state != engine.No {
				t.Fatalf("%q: %v is %v", s.Rebuild, row, state)
			}
		}
	}
}
