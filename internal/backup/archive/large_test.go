package archive

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/store"
)

func TestLargeSegment(t *testing.T) {
	h := start(t)
	before := h.step()
	var large store.Point
	for _, letter := range []string{"x", "y"} {
		var tx store.Transaction
		for i := range segmentBytes / 1500 {
			tx.Updates = append(tx.Updates, h.change(store.Touch, fmt.Sprintf("doc:%d#viewer@user:%s", i, strings.Repeat(letter, 1000))))
		}
		large = h.propose(tx)
	}
	must(t, h.ship(t.Context(), true))
	h.restores(Target{}, large)

	segments := h.catalog().segments
	file := h.file(segments[len(segments)-1])
	data, err := os.ReadFile(file)
	must(t, err)
	data[len(data)-1]++ // the checksum
	must(t, os.WriteFile(file, data, 0o600))
	h.refuses(Target{}, "is damaged", lastIs(before))
}
