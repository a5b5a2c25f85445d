package accessdiff

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/schema"
)

func TestStreamedEqualsListed(t *testing.T) {
	options := schema.Options{Caveats: caveat.New()}
	differences := func(c Comparison) (all []string, _ error) {
		defer c.Close()
		err := c.Run(t.Context(), engine.Object{}, func(_ engine.Object, found []Change) error {
			for _, change := range found {
				for d := range change.All() {
					all = append(all, fmt.Sprint(d.Kind, d.Resource, d.Permission, d.Subject, d.Exceptions))
				}
			}
			return nil
		})
		slices.Sort(all)
		return all, err
	}
	for seed := range uint64(100) {
		x := newTrial(seed, options)
		want := must(differences(x.Comparison))
		c := x.Comparison
		c.Changed = nil
		c.Streamed = x.AllChanged
		c.Indexes = append(c.Indexes, index(x.Changed))
		c.Scratch.Dir = t.TempDir()
		c.maxShortcutBytes = int64(seed % 2)
		if got := must(differences(c)); !slices.Equal(got, want) {
			t.Fatalf("world %d: got %v, want %v", seed, got, want)
		}
		failure := errors.New("the stream is unreadable")
		c.Streamed = func(yield func(engine.Relationship, error) bool) { yield(engine.Relationship{}, failure) }
		if _, err := differences(c); !errors.Is(err, failure) {
			t.Fatalf("world %d: got %v, want the stream's failure", seed, err)
		}
	}
}
