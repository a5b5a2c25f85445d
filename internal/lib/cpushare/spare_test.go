package cpushare

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// TestSpare checks that the spare processors are there during long-running work, and only then.
func TestSpare(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var mu sync.Mutex
		set := []int{4}
		s := &spare{cores: 4, set: func(n int) {
			mu.Lock()
			defer mu.Unlock()
			set = slices.Compact(append(set, n))
		}}
		NoteShortRequest(time.Now())
		for _, step := range []struct {
			what  string
			takes time.Duration
			rest  time.Duration
			want  []int
		}{
			{"work that outlasts the checks", 5 * spareLinger, spareLinger / 2, []int{4 + spareProcessors, 5}},
			{"more soon after", slice, spareLinger / 2, nil},
			{"a rest", 0, 2 * spareLinger, []int{4}},
			{"brief work", slice, 3 * spareLinger, []int{5, 4}},
		} {
			for range step.takes / slice {
				s.use()
				time.Sleep(slice)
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
