package archive

import (
	"errors"
	"io"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/portal/session"
	"github.com/pemba-authz/pemba/internal/protocol/keysession"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
)

func TestDeposedLeaderUploadsLate(t *testing.T) {
	h := start(t)
	h.step()
	next := &harness{Shipper: newShipper(h.replica, h.Config), t: t, dir: h.dir}
	next.node = "next"
	overtake := sync.OnceValue(next.step)
	h.To = hooked{h.To, func(_ string, r io.Reader) io.Reader {
		overtake()
		return r
	}}
	late := h.step()
	h.restores(Target{}, overtake())
	h.verifies(0)
	must(t, os.Remove(h.file(h.catalog().segments[1])))
	h.refuses(Target{}, "gap", lastIs(late))
}

func TestOtherHistoriesStayApart(t *testing.T) {
	for _, cluster := range []uint64{1, 2} { // 1 is a copy with the same identity
		h := start(t)
		other := startAt(t, h.dir, cluster)
		first := h.step()
		for range 6 {
			other.ahead += 24 * time.Hour
			other.step()
		}
		h.chain, other.chain = nil, nil // as after a restart
		h.restores(Target{}, h.step())
		other.restores(Target{}, other.step())
		h.restores(Target{Revision: first.Revision}, first)
		if names, err := Timelines(t.Context(), h.To); err != nil || len(names) != 2 {
			t.Errorf("histories %v, %v", names, err)
		}
	}
}

func TestRepairsTheLocation(t *testing.T) {
	h := start(t)
	h.step()
	h.step()
	must(t, os.Remove(h.file(h.catalog().segments[0])))
	h.restores(Target{}, h.step())
	if ranges := h.catalog().Ranges(); len(ranges) != 2 {
		t.Errorf("ranges %v", ranges)
	}
	must(t, os.RemoveAll(h.dir))
	h.restores(Target{}, h.step())
}

func TestPruning(t *testing.T) {
	h := start(t)
	var points []store.Point
	for range 7 {
		h.ahead += time.Hour
		points = append(points, h.step())
	}
	startsAt := func(i int) {
		t.Helper()
		if c := h.catalog(); c.fulls[0].Point != points[i] || c.segments[0].from != points[i].Revision {
			t.Fatalf("the backup starts at %v and %v, want %v", c.fulls[0], c.segments[0], points[i])
		}
		h.verifies(0)
	}
	startsAt(3)
	h.ahead += 1000 * time.Hour
	h.step()
	startsAt(4)
	h.ahead -= 999 * time.Hour
	last := h.step()
	if fulls := h.catalog().fulls; fulls[len(fulls)-1].Point != last {
		t.Error("a full backup with a future date delays the next")
	}
	h.ahead += 100 * time.Hour
	h.To = hooked{h.To, func(_ string, r io.Reader) io.Reader { return io.MultiReader(r, strings.NewReader("x")) }}
	if err := h.maintain(t.Context()); err == nil {
		t.Error("a full backup that was stored wrongly is accepted")
	}
	startsAt(4)
}

func TestKeys(t *testing.T) {
	h := start(t)
	h.step()
	h.propose(store.Transaction{Documents: []store.DocumentUpdate{{Key: "a", Class: store.ClassSealed, Value: []byte("1")}}})
	_, fullErr := h.takeFull(t.Context(), h.timeline())
	if err := h.ship(t.Context(), true); !errors.Is(err, store.ErrSealed) || !errors.Is(fullErr, store.ErrSealed) {
		t.Fatalf("a sealed document without a key: %v, %v", err, fullErr)
	}
	for range 2 { // a new key alone restores the end
		key := newKey(t)
		h.Key = backup.Key{Public: key.Public}
		last := h.step()
		h.refuses(Target{}, "only a public key")
		h.Key = key
		h.restores(Target{}, last)
	}
	h.Key = newKey(t)
	h.refuses(Target{}, "another key")
}

func TestSessionsWithoutKey(t *testing.T) {
	h := start(t)
	h.step()
	_, id, updates := session.Begin(session.Record{Operator: "support", Role: "read", Proof: "ab", By: "key"})
	seen := store.DocumentUpdate{
		Key: keysession.SeenPrefix + id, Class: store.ClassSealed, Value: []byte(`{"at":"2030-01-31T12:00:00Z"}`),
	}
	for _, documents := range [][]store.DocumentUpdate{updates, {seen}, (&session.Session{ID: id}).End()} {
		h.propose(store.Transaction{Documents: documents})
		h.ahead += h.FullEvery
		h.restores(Target{}, h.step())
	}
	h.verifies(0)

	// The record must be refused by itself, without the user's index entry.
	_, _, updates = session.Begin(session.Record{User: "ana", Company: "acme", By: "password"})
	h.propose(store.Transaction{Documents: updates[:1]})
	if err := h.ship(t.Context(), true); !errors.Is(err, store.ErrSealed) {
		t.Errorf("a segment with a portal user's session: %v", err)
	}
	if _, err := h.takeFull(t.Context(), h.timeline()); !errors.Is(err, store.ErrSealed) {
		t.Errorf("a full backup with a portal user's session: %v", err)
	}
}

func TestShipsBesideSlowFullBackupAndOutage(t *testing.T) {
	h := start(t)
	h.step()
	var down atomic.Bool
	began, proceed := make(chan struct{}, 1), make(chan struct{})
	h.ahead = time.Hour
	h.To = hooked{h.To, func(name string, r io.Reader) io.Reader {
		if strings.Contains(name, fullDir) {
			began <- struct{}{}
			<-proceed
		} else if down.Load() {
			return iotest.ErrReader(os.ErrDeadlineExceeded)
		}
		return r
	}}
	h.Shipper = Start(h.replica, h.Config)
	defer h.Close()
	defer close(proceed)
	<-began
	down.Store(true)
	last := h.write()
	testenv.Eventually(t, "the outage is reported", func() bool { return h.Status().Failures > 1 && h.Status().Lag > 10*h.Interval })
	down.Store(false)
	testenv.Eventually(t, "the write is shipped", func() bool { return h.catalog().marked == last.Revision })
	h.restores(Target{}, last)
}

func TestCloseShipsTheRest(t *testing.T) {
	h := start(t)
	h.Interval = time.Hour
	h.Shipper = Start(h.replica, h.Config)
	testenv.Eventually(t, "shipping has begun", func() bool { return !h.Status().LastChanges.IsZero() })
	last := h.write()
	h.Close()
	h.restores(Target{}, last)
}

func TestOutageBeyondRetention(t *testing.T) {
	h := start(t)
	first := h.step()
	source, err := h.source()
	must(t, err)
	lost := h.write()
	h.write()
	// A store that is loaded from an image has no earlier revisions, like one after compaction.
	_, err = h.takeFull(t.Context(), h.timeline())
	must(t, err)
	withScratch(t, func(s *store.Store) {
		_, err := h.catalog().Restore(t.Context(), s, h.Key, Target{})
		must(t, err)
		must(t, os.Remove(h.file(h.catalog().fulls[1])))
		next := h.propose(store.Transaction{Deletes: []store.FilterDelete{{Filter: store.Filter{ResourceType: "doc", ResourceID: "none"}}}})
		_, err = s.Apply(next.Revision, &store.Transaction{Time: next.Time()})
		must(t, err)
		must(t, h.shipSegment(t.Context(), s.Shipping(false)))
	})
	must(t, h.shipSegment(t.Context(), source))
	must(t, h.ship(t.Context(), true))
	h.refuses(Target{}, "gap", lastIs(first))
	h.restores(Target{}, h.step())
	h.refuses(Target{Revision: lost.Revision}, "gap", lastIs(first))
}
