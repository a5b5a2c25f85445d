package graphindex

import (
	"testing"

	"github.com/pemba-authz/pemba/internal/graph"
)

func TestOnlyMergesWithRoomAreDeferred(t *testing.T) {
	x := New(Config{})
	defer x.Close()
	expect := func(what string, want bool) {
		x.prioritize()
		if x.deferrable.Load() != want {
			t.Errorf("%s: want deferrable: %t", what, want)
		}
	}
	x.backlog = &backlog{}
	expect("a build", false)
	v := &version{view: graph.Empty(), file: newFile(new(graph.Base))}
	x.publish(v)
	expect("a merge", true)
	x.backlog.bytes = minBudget / 4
	expect("a long backlog", false)
	x.backlog.bytes = 0
	v.view = v.view.Apply([]graph.Change{{Trait: graph.Trait(make([]byte, minBudget/2))}})
	expect("a large delta", false)
}
