package servecmd

import (
	"log/slog"
	"slices"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/replica"
)

func TestLargeBootstrapWritesBansFirst(t *testing.T) {
	r, err := replica.Open(t.Context(), replica.Config{InMemory: true, MaxImport: 1, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = r.Close() }()
	f := first{schema: "definition user {}\ndefinition doc { relation viewer: user; relation banned: user; permission view = viewer - banned }"}
	for _, relation := range []string{"viewer", "banned"} {
		f.relationships = append(f.relationships, engine.Relationship{
			Resource: engine.Object{Type: "doc", ID: "a"}, Relation: relation, Subject: engine.Subject{Object: engine.Object{Type: "user", ID: "eve"}},
		})
	}
	before := r.Head()
	if _, err := bootstrap(t.Context(), r, f); err != nil {
		t.Fatal(err)
	}
	snap, err := r.SnapshotAt(r.Head())
	if err != nil {
		t.Fatal(err)
	}
	defer snap.Close()
	var order []string
	for record, err := range snap.Changes(t.Context(), before) {
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range record.Changes {
			order = append(order, c.Relationship.Relation)
		}
	}
	if !slices.Equal(order, []string{"banned", "viewer"}) {
		t.Errorf("written in the order %v", order)
	}
}
