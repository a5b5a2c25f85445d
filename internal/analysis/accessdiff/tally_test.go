package accessdiff

import (
	"slices"
	"testing"

	"github.com/pemba-authz/pemba/engine"
)

func TestFirstSubjectsDuringARun(t *testing.T) {
	c, _ := scatteredListing(3, 200)
	var tally Tally
	var all []string
	err := c.Run(t.Context(), engine.Object{}, func(_ engine.Object, found []Change) error {
		for _, change := range found {
			tally.Add(&change)
			for d := range change.All() {
				all = sortedSet(append(all, d.Subject.ID))
			}
		}
		limit := 5 + len(all)/150
		count, first := tally.Totals()[0].Subjects(limit)
		if want := all[:min(len(all), limit)]; count != uint64(len(all)) || !slices.Equal(first, want) {
			t.Fatalf("got %d subjects from %v, want %d from %v", count, first, len(all), want)
		}
		return nil
	})
	if err != nil || len(all) != 200 {
		t.Fatalf("got %d subjects and the error %v", len(all), err)
	}
}
