package store

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

func TestPublishedStateKeepsNothingOpen(t *testing.T) {
	s := open(t, Config{InMemory: true})
	apply(t, s, &Transaction{Schema: new(testSchema)})
	first := snapshot(t, s, 0)
	first.Close()
	second := snapshot(t, s, 0)
	second.Close()
	if first.revisionState != second.revisionState {
		t.Error("two snapshots of the head do not share their state")
	}
	apply(t, s, &Transaction{Floor: 2})
	must(t, s.Settle(s.Head()))
	if got := s.db().readers.forgotten(); got != 2 {
		t.Errorf("versions from %d on are kept without a reader; the floor is 2", got)
	}
	snapshot(t, s, 0).Close()
	must(t, s.Close())
	if _, err := s.Snapshot(0); !errors.Is(err, ErrClosed) {
		t.Errorf("a snapshot of a closed store: %v", err)
	}
}

// Each revision writes its number into the schema, and adds a relationship.
func TestSnapshotsOfMovingHead(t *testing.T) {
	s := open(t, Config{Dir: t.TempDir()})
	write := func(rev Revision) {
		text := fmt.Sprintf("// %d\n%s", rev, testSchema)
		apply(t, s, &Transaction{Schema: &text, Floor: rev * (rev % 2), Updates: updates(t, Create, fmt.Sprintf("document:d%d#viewer@user:anne", rev))})
	}
	read := func() error {
		head := s.Head()
		sn, err := s.Snapshot(0)
		if err != nil {
			return err
		}
		defer sn.Close()
		current, err := sn.Schema()
		if err != nil {
			return err
		}
		n, err := sn.Count(t.Context(), Filter{})
		if sn.rev < head || Revision(n) != sn.rev || !strings.HasPrefix(current.Source(), fmt.Sprintf("// %d\n", sn.rev)) {
			return fmt.Errorf("after revision %d, a snapshot of %d has %d relationships and the schema %.8q: %v", head, sn.rev, n, current.Source(), err)
		}
		return err
	}
	write(1)
	var stop atomic.Bool
	var running sync.WaitGroup
	defer running.Wait()
	defer stop.Store(true)
	running.Go(func() {
		for !stop.Load() {
			if err := read(); err != nil {
				t.Error(err)
				return
			}
		}
	})
	for rev := Revision(2); rev < 40; rev++ {
		write(rev)
		must(t, read())
		if rev == 20 {
			must(t, s.Compact(t.Context()))
			must(t, read())
		}
	}
}
