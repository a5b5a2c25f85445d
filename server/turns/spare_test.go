package turns

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pemba-authz/pemba/server/bubble"
)

// TestSpare checks that the spare processor is there while long calls work, and only then.
func TestSpare(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		q := New(Config{})
		var mu sync.Mutex
		set := []int{4}
		q.spare = &spare{processors: 4, set: func(n int) {
			mu.Lock()
			defer mu.Unlock()
			set = slices.Compact(append(set, n))
		}}
		for _, step := range []struct {
			what   string
			isLong bool
			takes  time.Duration
			rest   time.Duration
			want   []int
		}{
			{"a short call", false, Slice / 2, 0, nil},
			{"a long call of many seconds", true, 5 * spareLinger, spareLinger / 2, []int{5}},
			{"another soon after", true, Slice / 2, spareLinger / 2, nil},
			{"a rest", false, Slice / 2, 2 * spareLinger, []int{4}},
			{"a short call that turns out long", false, 2 * Slice, 3 * spareLinger, []int{5, 4}},
		} {
			if err := work(t.Context(), q, Caller{}, step.isLong, step.takes); err != nil {
				t.Fatal(err)
			}
			<-time.After(step.rest)
			synctest.Wait()
			mu.Lock()
			if !slices.Equal(set[1:], step.want) {
				t.Errorf("after %s the processors were set to %v, want %v", step.what, set[1:], step.want)
			}
			set = set[len(set)-1:]
			mu.Unlock()
		}
	})
}
