package graph

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"
)

// Small deltas are renumbered by shifts, and large ones by a table.
func TestMergeRenumbers(t *testing.T) {
	kind := Kind{Type: "doc", Relation: "viewer", SubjectType: "user"}
	random := rand.New(rand.NewPCG(1, 1))
	stored := map[string]bool{}
	view := Empty()
	for _, size := range []int{1000, 1, 5, 20, 500, 3} {
		var changes []Change
		for range size {
			id := fmt.Sprint(random.IntN(2000))
			changes = append(changes, Change{Kind: kind, Resource: id, Subject: id, Deleted: stored[id]})
			stored[id] = !stored[id]
		}
		var out bytes.Buffer
		if err := view.Apply(changes).Merge(&out, Stamp{}); err != nil {
			t.Fatal(err)
		}
		base, err := Load(out.Bytes())
		if err != nil {
			t.Fatal(err)
		}
		view = base.View()
		for id, want := range stored {
			ends := [2]Node{view.Find("doc", id), view.Find("user", id)}
			for d := Down; d <= Up; d++ {
				row, _ := view.Plain(d, ends[d], 0)
				if got := len(row) == 1 && row[0] == ends[1-d]; got != want {
					t.Fatalf("after %d changes, %s has the row %v; stored: %t", size, id, row, want)
				}
			}
		}
	}
}
