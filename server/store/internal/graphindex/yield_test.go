package graphindex

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestYielderKeepsHalfOfTheTime(t *testing.T) {
	for queue, want := range map[time.Duration]int{time.Microsecond: 1000, 100 * time.Millisecond: 10} {
		synctest.Test(t, func(t *testing.T) {
			var y Yielder
			yields := 0
			for range 1000 {
				y.yield(func() { yields++; time.Sleep(queue) })
				time.Sleep(time.Millisecond)
			}
			if yields != want {
				t.Errorf("behind %v of requests: %d yields, want %d", queue, yields, want)
			}
		})
	}
}
