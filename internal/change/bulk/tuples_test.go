package bulk

import (
	"fmt"
	"testing"

	"github.com/pemba-authz/pemba/internal/store"
)

func TestTupleUpdatesStayWithinTheLimit(t *testing.T) {
	const create, touch, remove = store.Create, store.Touch, store.Delete
	updates := []store.Update{{Op: touch}, {Op: create}, {Op: touch}, {Op: remove}}
	for limit, want := range map[int][]store.Op{
		4: {touch, create, touch, remove},
		5: {remove, create, create, touch, remove},
		9: {remove, create, create, remove, create, remove},
	} {
		var got []store.Op
		for _, u := range TupleUpdates(updates, limit, false) {
			got = append(got, u.Op)
		}
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("limit %d: %v, want %v", limit, got, want)
		}
	}
}
