package store

import (
	"math/rand/v2"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv"
)

func TestWriteRunsInAnyOrder(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	const revisions = 40
	for range 50 {
		var runs writeRuns
		added := map[Revision]bool{}
		for range 2 * revisions {
			rev := 1 + Revision(random.IntN(revisions))
			runs.add(rev-1, rev)
			added[rev] = true
			for after := range Revision(revisions) {
				want := after
				for added[want+1] {
					want++
				}
				if got := runs.until(after); got != want {
					t.Fatalf("the run after %d ends at %d, want %d: %v", after, got, want, runs.runs)
				}
			}
		}
	}
}

func TestWriteRunsAreBounded(t *testing.T) {
	var runs writeRuns
	runs.add(0, 50)
	for i := range Revision(2 * maxWriteRuns) {
		runs.add(100+2*i, 101+2*i)
	}
	if len(runs.runs) > maxWriteRuns || runs.until(1) != 50 {
		t.Errorf("got %d runs, and the longest ends at %d", len(runs.runs), runs.until(1))
	}
	runs.forget(60)
	if runs.until(1) != 1 {
		t.Error("a run below the floor is kept")
	}
}
