package pgsource

import (
	"fmt"
	"maps"
	"testing"
)

func TestDifferencesDoNotDependOnBuckets(t *testing.T) {
	var stored, wanted spool
	want := map[string][2]bool{}
	for i := range 3000 {
		line := fmt.Sprintf("doc:%d#viewer@user:", i)
		for _, id := range []string{"same", "gone", "changed[before]"} {
			stored.add(line + id)
		}
		for _, id := range []string{"changed[after]", "new", "same"} {
			wanted.add(line + id)
		}
		want[line+"gone"], want[line+"new"], want[line+"changed[after]"] = [2]bool{true, false}, [2]bool{false, true}, [2]bool{true, true}
	}
	for _, buckets := range []int{1, 3} {
		got, visits := map[string][2]bool{}, 0
		err := differences(t.Context(), &stored, &wanted, buckets, func(d difference) {
			got[d.line], visits = [2]bool{d.stored != nil, d.wanted != nil}, visits+1
		})
		if err != nil || visits != len(want) || !maps.Equal(got, want) {
			t.Errorf("%d buckets: %d differences, which are not the %d expected: %v", buckets, visits, len(want), err)
		}
	}
}
