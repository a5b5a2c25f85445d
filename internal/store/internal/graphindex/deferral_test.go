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
	for _, c := range []struct {
		name     string
		before   time.Duration // between a read and the import; 0 for none
		during   bool
		deferred bool
	}{
		{name: "never read", deferred: true},
		{name: "read during the import", during: true},
		{name: "read minutes before", before: 10 * time.Minute},
		{name: "read hours before", before: 2 * time.Hour, deferred: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			store := &oneRelationship{Change: graph.Change{Kind: graph.Kind{Type: "doc", Relation: "viewer", SubjectType: "user"}, Resource: "a", Subject: "b"}}
			var loading atomic.Bool
			x := New(Config{Store: store, Loading: loading.Load})
			defer x.Close()
			x.Start(graph.Stamp{}, 0)
			var head uint64
			write := func(changes, bytes int) {
				head++
				change := store.Change
				change.Trait = graph.Trait(append(make([]byte, bytes), byte(head)))
				x.Apply(graph.Stamp{Revision: head}, 0, changes, func() []graph.Change { return []graph.Change{change} })
				time.Sleep(50 * time.Millisecond)
			}
			read := func(rows int) {
				var s Source
				s.Open(x, head)
				defer s.Close()
				if s.View() != nil {
					s.Count(rows)
				}
			}
			if c.before > 0 {
				read(0) // like a check of unknown objects
				write(1, 1)
				time.Sleep(c.before)
			}
			for range 20 {
				if c.during {
					read(1)
				}
				write(1000, minDeferredIdle)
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
				t.Errorf("%s: %d builds were started during the import", c.name, got-builds)
			}
			if s := x.Stats(head); s.Ready == c.deferred || errors.Is(s.Failure, errDeferred) != c.deferred {
				t.Fatalf("%s: during the import: %+v", c.name, s)
			}
			for range 2000 {
				write(1, 1)
			}
			if s := x.Stats(head); !s.Ready || s.Failures > 0 {
				t.Errorf("%s: beside small writes after the import: %+v", c.name, s)
			}
		})
	}
}
