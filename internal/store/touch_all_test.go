package store

import (
	"iter"
	"testing"

	"github.com/pemba-authz/pemba/engine"
)

// touchAll touches relationships in batches, and returns their number. A resource stays in one batch.
func touchAll(t testing.TB, s *Store, all iter.Seq2[engine.Relationship, error]) (n int64) {
	var batch []Update
	for r, err := range all {
		if err != nil {
			t.Fatal(err)
		}
		if len(batch) >= 4_000 && (len(batch) == 10_000 || batch[len(batch)-1].Relationship.Resource != r.Resource) {
			apply(t, s, &Transaction{Updates: batch})
			batch = nil
		}
		batch = append(batch, Update{Op: Touch, Relationship: r})
		n++
	}
	apply(t, s, &Transaction{Updates: batch})
	return n
}
