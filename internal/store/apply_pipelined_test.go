package store

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"
)

// TestTake applies the same transactions to two stores. One writes each transaction
// before it validates the next, the other does not. The results must be equal.
func TestTake(t *testing.T) {
	written, refused := 0, 0
	rapid.Check(t, func(rt *rapid.T) {
		var stores [2]*Store
		for i := range stores {
			stores[i] = openAt(t, Config{InMemory: true, memTable: smallMemTable}, nil)
			text := pendingSchema
			applyAt(t, stores[i], 1, &Transaction{Schema: &text})
		}
		update := rapid.Custom(func(rt *rapid.T) Update {
			relation := rapid.SampledFrom([]string{"owner", "viewer", "banned"}).Draw(rt, "relation")
			return Update{
				Op:           rapid.SampledFrom([]Op{Create, Touch, Delete}).Draw(rt, "op"),
				Relationship: drawn(rapid.IntRange(0, 3).Draw(rt, "document"), relation, rapid.IntRange(0, 2).Draw(rt, "user")),
			}
		})
		head := Revision(1) // revision that readers see
		for rev := Revision(2); rev < 60; rev++ {
			tx := Transaction{Time: testTime, Updates: rapid.SliceOfN(update, 1, 5).Draw(rt, "updates")}
			if rapid.IntRange(0, 9).Draw(rt, "deletes") == 0 {
				tx.Deletes = []FilterDelete{{Filter: Filter{ResourceType: "document", ResourceID: "d1"}}}
			}
			own := tx
			want, wantErr := stores[0].Apply(rev, &tx)
			got, err := stores[1].ApplyPipelined(rev, &own)
			if fmt.Sprint(err) != fmt.Sprint(wantErr) || fmt.Sprint(got) != fmt.Sprint(want) {
				rt.Fatalf("revision %d: %+v, %v\napplied: %+v, %v", rev, got, err, want, wantErr)
			}
			if err != nil {
				refused++
			} else {
				written++
			}
			if rapid.IntRange(0, 5).Draw(rt, "land") > 0 {
				continue
			}
			if err := stores[1].Flush(); err != nil {
				rt.Fatal(err)
			}
			if before := head; stores[1].Head() < before || stores[1].Head() != stores[0].Head() {
				rt.Fatalf("the head is %d, and that of the other %d", stores[1].Head(), stores[0].Head())
			}
			head = stores[1].Head()
		}
		if err := stores[1].Flush(); err != nil {
			rt.Fatal(err)
		}
		if stores[0].Stats().Hash != stores[1].Stats().Hash {
			rt.Fatal("the states differ")
		}
		for _, s := range stores {
			if err := s.Verify(t.Context(), nil); err != nil {
				rt.Fatal(err)
			}
			shut(t, s)
		}
	})
	if written == 0 || refused == 0 {
		t.Errorf("%d transactions were written and %d refused; want some of both", written, refused)
	}
}
