package archive

import (
	"os"
	"slices"
	"testing"

	"github.com/pemba-authz/pemba/internal/store"
)

// later returns the resource of each change, and "gap" for each error.
func (h *harness) later(after store.Revision) (found []string) {
	for delta, err := range h.catalog().Later(h.t.Context(), h.Key, after) {
		if err != nil {
			found = append(found, "gap")
			continue
		}
		for c := range delta.Changes {
			found = append(found, c.Relationship.Resource.ID)
		}
	}
	return found
}

func TestLaterContinuesBehindDamage(t *testing.T) {
	h := start(t)
	h.step()
	target := h.write() // shares its segment with the next
	for range 5 {
		h.step()
	}
	expect := func(want ...string) {
		t.Helper()
		if got := h.later(target.Revision); !slices.Equal(got, want) {
			t.Errorf("the later changes are %v, want %v", got, want)
		}
	}
	expect("3", "4", "5", "6", "7")

	segments := h.catalog().segments
	ofWrite := func(n int) string { return h.file(segments[len(segments)-1-(h.writes-n)]) }
	must(t, os.WriteFile(ofWrite(4), []byte("garbage"), 0o600))
	expect("3", "gap", "5", "6", "7")
	must(t, os.Remove(ofWrite(7)))
	expect("3", "gap", "5", "6", "gap")
}
