package store

import (
	"errors"
	"fmt"
	"testing"

	"github.com/pemba-authz/pemba/engine"
)

// BenchmarkFill is the work of a restore. Resources arrive in order and subjects do not, as in a backup.
func BenchmarkFill(b *testing.B) {
	const size = 1_000_000
	text := "definition user {}\ndefinition doc { relation viewer: user }"
	for b.Loop() {
		s := open(b, Config{Dir: b.TempDir(), CacheBytes: -1})
		apply(b, s, &Transaction{Schema: &text})
		e, sn := engineAt(b, s, 0)
		sn.Close()
		sorted := NewSorted(e.Schema, b.TempDir())
		for i := range size {
			err := sorted.Add(engine.Relationship{
				Resource: engine.Object{Type: "doc", ID: fmt.Sprintf("d%07d", i/5)},
				Relation: "viewer",
				Subject:  engine.Subject{Object: engine.Object{Type: "user", ID: fmt.Sprint("u", i%50_021*7919%50_021)}},
			})
			if err != nil {
				b.Fatal(err)
			}
		}
		if err := errors.Join(s.Fill(b.Context(), sorted), sorted.Close(), s.Close()); err != nil {
			b.Fatal(err)
		}
	}
}
