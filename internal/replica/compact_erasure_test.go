package replica

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/store"
)

const erasedName = "Quarnstrom"

// filesWith returns the files of a member that have a text, relative to its directory.
func filesWith(t *testing.T, r *Replica, text string) (found []string) {
	t.Helper()
	dir := os.DirFS(r.config.Dir)
	err := fs.WalkDir(dir, ".", func(name string, entry fs.DirEntry, err error) error {
		var data []byte
		if err == nil && !entry.IsDir() {
			data, err = fs.ReadFile(dir, name)
		}
		if bytes.Contains(data, []byte(text)) {
			found = append(found, name)
		}
		if os.IsNotExist(err) { // it was just removed
			return nil
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

func (g *group) compact(r *Replica) {
	g.t.Helper()
	if err := r.StartCompaction(); err != nil {
		g.t.Fatal(err)
	}
	g.until("the compaction has ended", func() bool { return !r.Compaction().Running })
	if failure := r.Compaction().Error; failure != "" {
		g.t.Fatal(failure)
	}
}

// raiseFloor ends the retention of everything that was written.
func (g *group) raiseFloor() {
	g.t.Helper()
	leader := g.leader()
	last := propose(g.t, leader, Proposal{Tx: touch(g.t, "document:other#viewer@user:anne")})
	if err := leader.proposeOwn(g.t.Context(), store.Transaction{Floor: last.Revision}); err != nil {
		g.t.Fatal(err)
	}
	for _, r := range g.nodes {
		g.until("it has the floor", func() bool { return r.store.Floor() >= last.Revision })
	}
}

func TestCompactionLeavesNoErasedBytes(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.foundWith(func(c *Config) {
			c.unsynced = false // for the journal
			c.Store.Thresholds.GraphFileBytes = 1
		})
		propose(t, g.leader(), Proposal{Tx: touch(t, "document:plan#viewer@user:"+erasedName)})
		g.same()
		for _, name := range g.names() { // a start writes the graph's file
			r := g.nodes[name]
			g.compact(r) // otherwise it would start empty, and apply its log again
			g.kill(r)
			g.again(r)
		}
		write := func(value []byte) {
			propose(t, g.leader(), Proposal{Tx: store.Transaction{Documents: []store.DocumentUpdate{{Key: "users/1", Class: store.ClassOpen, Value: value}}}})
		}
		for i := range 50 {
			write(fmt.Appendf(nil, `["%s", %d]`, erasedName, i))
		}
		g.same()
		for name, r := range g.nodes {
			g.compact(r)
			found := filesWith(t, r, erasedName)
			inGraph := slices.ContainsFunc(found, func(name string) bool { return strings.HasPrefix(name, "graph") })
			if !inGraph || !slices.Contains(found, filepath.ToSlash(filepath.Join(raftDir, logFile))) {
				t.Fatalf("%s: within the retention, the name is only in %v", name, found)
			}
		}
		write([]byte(`"` + erasedName + `"`)) // for the journal
		g.same()

		// This member returns through a snapshot, with a log that ends with the name.
		absent := g.follower()
		g.kill(absent)
		write(nil)
		propose(t, g.leader(), Proposal{Tx: store.Transaction{Deletes: []store.FilterDelete{{Filter: store.Filter{ResourceType: "document"}}}}})
		g.raiseFloor()
		compact := func(r *Replica) {
			g.compact(r)
			pause(t.Context(), time.Second) // the old database is removed in the background
			if found := filesWith(t, r, erasedName); len(found) > 0 {
				t.Errorf("%s: the name is in %v", r.config.Name, found)
			}
		}
		for _, r := range g.nodes {
			compact(r)
		}
		absent = g.again(absent)
		g.same()
		compact(absent)

		// As a leader, that member could not continue a log that ends where its snapshot did.
		propose(t, g.leader(), Proposal{Tx: touch(t, "document:plan#viewer@user:anne")})
		g.same()

		// An ordinary restart needs no snapshot, also if the others compact meanwhile.
		for _, name := range g.names() {
			stopped := g.nodes[name]
			g.kill(stopped)
			propose(t, g.leader(), Proposal{Tx: touch(t, "document:plan#viewer@user:"+name)})
			for _, r := range g.nodes {
				g.compact(r)
			}
			back := g.again(stopped)
			g.same()
			if n := back.Status().SnapshotInstalls; n > 0 {
				t.Errorf("%s needed %d snapshots", name, n)
			}
		}
	})
}

// A retention of seconds must not make every restart need a snapshot.
func TestAutomaticCompactionKeepsRecentEntries(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		r := g.found(1)[0]
		propose(t, r, Proposal{Tx: schemaOf(testSchema)})
		g.raiseFloor()
		for _, age := range []time.Duration{0, ordinaryAbsence} {
			if _, _, err := r.rewriteDatabase(store.Garbage{}); err != nil {
				t.Fatal(err)
			}
			if err := r.scrub(time.Now().Add(age), false); err != nil {
				t.Fatal(err)
			}
			if first, err := r.node.files.logs.FirstIndex(); err != nil || (first > 1) != (age > 0) {
				t.Errorf("with a floor of age %v, the log begins at %d: %v", age, first, err)
			}
		}
	})
}
