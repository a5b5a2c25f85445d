package replica

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/lib/thresholds"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
)

// The previous release must open a directory as long as the version is held, whatever it contains.
func TestDirectoryFormatFollowsTheVersion(t *testing.T) {
	limits := thresholds.Default()
	limits.MemTableBytes = 1 << 20
	start := func(dir string, maxVersion int) *Replica {
		return open(t, Config{Dir: dir, MaxVersion: maxVersion, minWritable: formatAging - 1, Store: store.Config{MinFree: 1, Thresholds: limits}})
	}
	rewrite := func(r *Replica, versions int) {
		for i := range versions {
			u := store.DocumentUpdate{Key: "state", Class: store.ClassOpen, Value: fmt.Appendf(nil, `"%45000d"`, i)}
			propose(t, r, Proposal{Tx: store.Transaction{Documents: []store.DocumentUpdate{u}}})
		}
	}
	expect := func(when, dir string, raised bool) {
		text, err := os.ReadFile(filepath.Join(dir, "FORMAT"))
		if err != nil || strings.HasPrefix(string(text), "pemba store 4\n") != raised {
			t.Errorf("%s, the format is %q: %v", when, text, err)
		}
	}

	held := t.TempDir()
	r := start(held, formatAging-1)
	rewrite(r, 110)
	if err := r.store.Compact(t.Context()); err != nil { // into one oversized table
		t.Fatal(err)
	}
	shut(t, r)
	shut(t, start(held, formatAging-1))
	shut(t, start(held, 0))
	expect("while the version is held", held, false)
	shut(t, start(held, -1))
	expect("without the limit", held, true)

	r = start(t.TempDir(), 0)
	rewrite(r, 20)
	expect("in a new cluster", r.config.Dir, true)

	joined := t.TempDir()
	installInto(t, joined, r)
	expect("on a new member", joined, true)
}

// installInto gives the state of an idle member to an empty directory.
func installInto(t *testing.T, dir string, from *Replica) *machine {
	t.Helper()
	from.machine.mu.Lock()
	taken, err := from.machine.Snapshot()
	from.machine.mu.Unlock()
	if err != nil {
		t.Fatal(err)
	}
	f := taken.(*snapshot).frame
	f.whole = true
	data := bytes.NewBuffer(f.encode())
	if err := from.store.Dump(t.Context(), f.head, data); err != nil {
		t.Fatal(err)
	}
	s, err := store.OpenAt(store.Config{Dir: dir, MinFree: 1}, func() ([]byte, error) { return nil, nil })
	if err != nil {
		t.Fatal(err)
	}
	m := &machine{store: s, moved: func() {}}
	if err := errors.Join(m.restore(t.Context(), data), s.Close()); err != nil {
		t.Fatal(err)
	}
	return m
}

func TestDerivedSetsFollowTheRevision(t *testing.T) {
	dir := t.TempDir()
	versions := map[store.Revision]int{}
	for _, version := range []int{formatDerivedSets - 1, formatDerivedSets - 1, formatDerivedSets, formatStableGuards, formatStableGuards} {
		r := open(t, Config{Dir: dir, MaxVersion: version, minWritable: version, Store: store.Config{MinFree: 1}})
		testenv.Eventually(t, "the version rises", func() bool { return r.version() == version })
		propose(t, r, Proposal{})
		versions[r.Head()] = version
		joined := &Replica{machine: installInto(t, t.TempDir(), r)}
		for rev, then := range versions {
			snap, err := r.SnapshotAt(rev)
			if err != nil {
				t.Fatal(err)
			}
			for _, s := range []*Snapshot{snap, {Snapshot: snap.Snapshot, replica: joined}} {
				if s.AllowsDerivedSets() != (then >= formatDerivedSets) || s.AllowsStableRestrictions() != (then >= formatStableGuards) {
					t.Errorf("revision %d of %d has version %d, but allows derived sets: %t, and stable guards: %t", rev, r.Head(), then, s.AllowsDerivedSets(), s.AllowsStableRestrictions())
				}
			}
			snap.Close()
		}
		shut(t, r)
	}
}
