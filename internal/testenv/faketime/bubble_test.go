package faketime_test

import (
	"sync"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/testenv/faketime"
)

// TestDueTimers has many goroutines receive from timers that are already due. With
// synctest.Test, that crashes the race detector.
func TestDueTimers(t *testing.T) {
	const rounds = 5_000
	faketime.Test(t, func(t *testing.T) {
		began := time.Now()
		var all sync.WaitGroup
		for range 8 {
			all.Go(func() {
				for range rounds {
					due := time.NewTimer(time.Millisecond)
					<-time.After(time.Second)
					<-due.C
				}
			})
		}
		all.Wait()
		if passed := time.Since(began); passed != rounds*time.Second {
			t.Errorf("the fake clock moved by %v, want %v", passed, rounds*time.Second)
		}
	})
}
