package replica

import (
	"errors"
	"testing"

	"github.com/pemba-authz/pemba/internal/store"
)

// TestFill checks that a filled node starts, takes writes, and passes on to a new member
// what is not in its log.
func TestFill(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		first := g.found(1)[0]
		propose(t, first, Proposal{Tx: schemaOf(testSchema)})
		sn, err := first.Snapshot(t.Context(), Consistency{})
		if err != nil {
			t.Fatal(err)
		}
		compiled, err := sn.Schema()
		sn.Close()
		sorted := store.NewSorted(compiled, t.TempDir())
		if err := errors.Join(err, sorted.Add(relationship(t, "document:filled#viewer@user:anne"))); err != nil {
			t.Fatal(err)
		}
		fill := func(s *store.Store) error { return s.Fill(t.Context(), sorted) }
		c := Config{Dir: first.config.Dir, Store: first.config.Store}
		if err := Fill(t.Context(), c, fill); !errors.As(err, new(*store.DirectoryInUseError)) {
			t.Errorf("a directory in use: %v", err)
		}
		g.shut(first)
		if err := Fill(t.Context(), c, fill); err != nil {
			t.Fatal(err)
		}
		first = g.again(first)
		propose(t, first, Proposal{Tx: touch(t, "document:written#viewer@user:anne")})
		second := g.open(g.config("second", 0, first.config.Network.Address()))
		g.until("it votes", func() bool { return first.node.voters() == 2 && second.Serving() == nil })
		g.same()
		for _, r := range []*Replica{first, second} {
			if err := r.store.Verify(t.Context(), nil); err != nil || !readable(t, r, "document:filled#viewer@user:anne") {
				t.Errorf("%s: %v", r.config.Name, err)
			}
		}
		g.shut(second)
		if err := errors.Join(sorted.Close(), Fill(t.Context(), Config{Dir: second.config.Dir}, fill)); !errors.As(err, new(*ClusterError)) {
			t.Errorf("a member of a cluster: %v", err)
		}
	})
}
