package store

import (
	"context"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// compareRevisions compares RevisionsOf and RequestsFor with the records.
func compareRevisions(t *rapid.T, sn *Snapshot) {
	compareRequests(t, sn)
	ctx := context.Background()
	for _, f := range []Filter{
		{ResourceType: "document", ResourceID: "a"},
		{ResourceType: "document", ResourceID: "0", Relation: "viewer"},
		{Subject: &SubjectFilter{Type: "user", ID: "a"}},
	} {
		var want []Revision
		for r, err := range sn.Records(ctx, 0, nil) {
			if err != nil {
				t.Fatal(err)
			}
			if r.Has(Select(f)) {
				want = append(want, r.Revision)
			}
		}
		got, ok, err := sn.RevisionsOf(ctx, []Filter{f})
		if !ok || err != nil || !slices.Equal(got, want) {
			t.Fatalf("the revisions of %s are %v (%t, %v), want %v", f, got, ok, err, want)
		}
	}
}

func TestRevisionsOfAfterReplay(t *testing.T) {
	replayed, _ := replayedFromEmpty(t)
	sn := snapshot(t, replayed, 0)
	defer sn.Close()
	compareRequests(t, sn)
	got, _, err := sn.RevisionsOf(t.Context(), []Filter{{ResourceType: "document", ResourceID: "0"}})
	if want := []Revision{3, 4}; !slices.Equal(got, want) || err != nil {
		t.Errorf("revisions %v (%v), want %v", got, err, want)
	}
	if _, ok, err := sn.RevisionsOf(t.Context(), []Filter{{ResourceType: "document"}}); ok || err != nil {
		t.Errorf("a filter without an object is answered: %t, %v", ok, err)
	}
}
