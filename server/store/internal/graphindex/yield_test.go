package graphindex

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pemba-authz/pemba/internal/graph"
)

func TestOnlyMergesWithRoomHaveLowPriority(t *testing.T) {
	x := New(Config{})
	defer x.Close()
	expect := func(what string, want bool) {
		if x.prioritize(); x.lowPriority.Load() != want {
			t.Errorf("%s: want low priority: %t", what, want)
		}
	}
	x.backlog = &backlog{bytes: bulkBacklog}
	expect("a build", false)
	v := &version{view: graph.Empty(), file: newFile(new(graph.Base))}
	x.publish(v)
	expect("a merge", true)
	x.backlog.bytes = 0
	expect("no writes", false)
	x.backlog.bytes = minBudget / 4
	expect("a long backlog", false)
	x.backlog.bytes, v.view = bulkBacklog, v.view.Apply([]graph.Change{{Trait: graph.Trait(make([]byte, minBudget/2))}})
	expect("a large delta", false)
}

func TestYielderKeepsHalfOfTheTime(t *testing.T) {
	for queue, want := range map[time.Duration]int{time.Microsecond: 1000, 100 * time.Millisecond: 10} {
		synctest.Test(t, func(t *testing.T) {
			var y Yielder
			yields := 0
			for range 1000 {
				y.yield(func() { yields++; time.Sleep(queue) }, 1)
				time.Sleep(time.Millisecond)
			}
			if yields != want {
				t.Errorf("behind %v of requests: %d yields, want %d", queue, yields, want)
			}
		})
	}
}
