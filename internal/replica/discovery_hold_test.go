package replica

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
)

func TestBootstrapHold(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		var allowed atomic.Bool
		guarded := func(c Config) *Replica {
			c.MayBootstrap = func(context.Context) error {
				if allowed.Load() {
					return nil
				}
				return errors.New("restore first")
			}
			return g.open(c)
		}
		isHeld := func(r *Replica) {
			g.until("it is held", func() bool { return strings.Contains(fmt.Sprint(r.Serving()), "restore first") })
		}
		single := guarded(g.config("n1", 0))
		isHeld(single)
		g.shut(single)
		single = guarded(g.config("n1", 0))
		isHeld(single)
		allowed.Store(true)
		g.until("it bootstraps", func() bool { return single.Serving() == nil })
		g.shut(single)
		allowed.Store(false)

		held := guarded(g.config("n2", 2, "n1:1", "n3:1"))
		isHeld(held)
		free := g.open(g.config("n3", 2, "n1:1", "n2:1"))
		if reason := free.discovery.findCluster(t.Context()); !strings.Contains(reason, "1 more") {
			t.Fatalf("a held node counts as a founder: %q", reason)
		}
		guarded(g.config("n1", 0))
		g.until("both join the node with data", func() bool { return held.Serving() == nil && free.Serving() == nil })
	})
}
