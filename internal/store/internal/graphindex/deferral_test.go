package graphindex

import (
	"context"
	"errors"
	"iter"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pemba-authz/pemba/internal/graph"
)

// oneRelationship is a store whose scans take a second.
type oneRelationship struct {
	Store
	graph.Change
}

func (s *oneRelationship) Scan(ctx context.Context, _ uint64) (graph.Scan, func(), error) {
	time.Sleep(time.Second)
	return func(graph.Direction) iter.Seq2[*graph.Change, error] {
		return func(yield func(*graph.Change, error) bool) { yield(&s.Change, ctx.Err()) }
	}, func() {}, nil
}

func TestOnlyAnUnreadGraphIsDeferred(t *testing.T) {
	for _, read := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			store := &oneRelationship{Change: graph.Change{Kind: graph.Kind{Type: "doc", Relation: "viewer", SubjectType: "user"}, Resource: "a", Subject: "b"}}
			var loading atomic.Bool
			x := New(Config{Store: store, Loading: loading.Load})
			defer x.Close()
			x.minDeferred = 1
			x.Start(graph.Stamp{}, 0)
			var head uint64
			write := func(changes, bytes int) {
				head++
				c := store.Change
				c.Trait = graph.Trait(append(make([]byte, bytes), byte(head)))
				x.Apply(graph.Stamp{Revision: head}, 0, changes, func() []graph.Change { return []graph.Change{c} })
				time.Sleep(50 * time.Millisecond)
			}
			for range 40 {
				if read {
					x.hits.Add(1)
				}
				write(1000, 1<<20)
			}
			builds := x.builds.Load()
			for range 2000 {
				write(1000, 1)
			}
			loading.Store(true)
			time.Sleep(time.Minute)
			write(1000, 1)
			loading.Store(false)
			if got := x.builds.Load(); got != builds {
				t.Errorf("read: %t; %d builds were started during the import", read, got-builds)
			}
			if s := x.Stats(head); s.Ready != read || errors.Is(s.Failure, errDeferred) == read {
				t.Fatalf("read: %t; during the import: %+v", read, s)
			}
			for range 2000 {
				write(1, 1)
			}
			if s := x.Stats(head); !s.Ready || s.Failures > 0 {
				t.Errorf("read: %t; beside small writes after the import: %+v", read, s)
			}
		})
	}
}
