package store

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"runtime"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/lib/thresholds"
	"github.com/pemba-authz/pemba/internal/testenv"
)

// shippedStore returns a store with a few revisions, whose floor has passed them, and their deltas.
func shippedStore(t testing.TB) (*Store, []byte) {
	s := emptyScratch(t)
	release, err := s.Shipping(false).Hold(0)
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	for rev := Revision(1); rev <= 5; rev++ {
		_, err := s.Apply(rev, &Transaction{Floor: rev - 1, Documents: []DocumentUpdate{{Key: "a", Class: ClassOpen, Value: fmt.Append(nil, rev)}}})
		if err := errors.Join(err, s.Settle(rev)); err != nil {
			t.Fatal(err)
		}
	}
	deltas, _, err := deltasOf(s.Shipping(false), Point{}, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	return s, deltas
}

func emptyScratch(t testing.TB) *Store {
	s, err := OpenAt(Config{InMemory: true, CacheBytes: 1 << 20}, emptyState)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

func TestShippingHoldOutlastsTheFloor(t *testing.T) {
	s, deltas := shippedStore(t)
	if last, err := replayDeltas(emptyScratch(t), deltas, func(Point) bool { return true }); err != nil || last.Hash != s.Stats().Hash {
		t.Errorf("replayed to %v: %v", last, err)
	}
	deltas[len(deltas)-2]++ // the last value of the document
	if last, err := replayDeltas(emptyScratch(t), deltas, func(Point) bool { return true }); err == nil || last.Revision != 4 {
		t.Errorf("with a wrong value, replayed to %v: %v", last, err)
	}
	if _, _, err := deltasOf(s.Shipping(false), Point{}, 1<<20); !errors.As(err, new(*ExpiredRevisionError)) {
		t.Errorf("after the hold: %v", err)
	}
}

// observer is told the size of each write.
type observer func(n int)

func (o observer) Write(p []byte) (int, error) {
	o(len(p))
	return len(p), nil
}

// retained returns how much the live heap has grown at the nth step of work. The minimum of
// three runs excludes background allocations.
func retained(t *testing.T, nth int, work func(step func())) int {
	live := func() int {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	var growth [3]int
	live() // empties the pools
	for i := range growth {
		before, steps := live(), 0
		work(func() {
			if steps++; steps == nth {
				growth[i] = live() - before
			}
		})
		if steps < nth {
			t.Errorf("%d steps, want at least %d", steps, nth)
		}
	}
	return min(growth[0], growth[1], growth[2])
}

func TestLargeRecordsAreStreamed(t *testing.T) {
	const maxRetained = 20 * maxChunk // the larger record has over 70 chunks
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, size := range []int{3000, 30_000} {
		s := emptyScratch(t)
		source := s.Shipping(false)
		release, err := source.Hold(0)
		must(err)
		t.Cleanup(release)
		for i, tx := range []*Transaction{largeRecord(t, size), {Floor: 1}, {Floor: 2}, {Floor: 3}} { // past the record
			_, err := s.Apply(Revision(i+1), tx)
			must(errors.Join(err, s.Settle(Revision(i+1))))
		}
		deltas, end, err := deltasOf(source, Point{}, 1)
		must(err)
		late := len(deltas)/maxChunk - 1
		shipping := retained(t, late, func(step func()) {
			must(source.WriteDeltas(observer(func(int) { step() }), Point{}, end))
		})
		startup := retained(t, late, func(step func()) {
			r, err := s.db().backend.view(1).requireRecord(1)
			must(err)
			r.pause = func() error { step(); return nil }
			for range r.Changes(allChanges) {
			}
		})
		into := emptyScratch(t)
		verifying := retained(t, late, func(step func()) {
			_, err := into.ReplayFrom(io.TeeReader(bytes.NewReader(deltas), observer(func(int) { step() })), bytes.NewReader(deltas), func(Point) bool { return false })
			must(err)
		})
		if max(shipping, startup, verifying) > maxRetained {
			t.Errorf("%d changes: shipping retains %d bytes, startup %d, replay %d", size, shipping, startup, verifying)
		}

		written := func() (n int) {
			keys, err := into.db().backend.view(1).scan([]byte{tableForward})
			must(err)
			defer keys.close()
			for keys.seek(nil); keys.valid(); keys.next() {
				n++
			}
			return n
		}
		all, wrong := func(Point) bool { return true }, bytes.Clone(deltas)
		wrong[bytes.LastIndex(wrong, []byte("xxx"))]++
		if _, err := replayDeltas(into, wrong, all); err == nil || written() > 0 {
			t.Errorf("%d changes: a wrong revision left %d relationships: %v", size, written(), err)
		}
		reads, pending := 0, size
		last, err := into.ReplayFrom(bytes.NewReader(deltas), io.TeeReader(bytes.NewReader(deltas), observer(func(int) {
			if reads++; reads == late {
				pending -= written()
			}
		})), all)
		if err != nil || last != end || written() != size+6 || pending > 2000 {
			t.Errorf("%d changes: replayed %d to %v, %d of them with the last chunks: %v", size, written(), last, pending, err)
		}
	}
}

func FuzzDelta(f *testing.F) {
	_, deltas := shippedStore(f)
	corpus := testenv.NewCorpus(f)
	corpus.Add(deltas)
	corpus.Fuzz(func(t *testing.T, data []byte) {
		in := deltaReader{from: bytes.NewReader(data)}
		if _, err := in.delta(); err == nil && in.offset() == 0 {
			t.Error("a delta takes no bytes, so Replay would not end")
		}
	})
}

// replayedFromEmpty returns a scratch store that has replayed all revisions of another, and that one.
func replayedFromEmpty(t *testing.T) (replayed, original *Store) {
	original = withSchema(t, emptyScratch(t))
	var draft []string
	for i := range 4 * thresholds.Default().GapKeys {
		draft = append(draft, fmt.Sprintf("document:0#viewer@user:u%d", i))
	}
	apply(t, original, large(t, 500))
	apply(t, original, &Transaction{Updates: updates(t, Touch, draft...)})
	apply(t, original, &Transaction{Updates: updates(t, Delete, draft...)})
	deltas, _, err := deltasOf(original.Shipping(false), Point{}, 1<<30)
	must(t, err)
	replayed = emptyScratch(t)
	_, err = replayDeltas(replayed, deltas, func(Point) bool { return true })
	must(t, err)
	return replayed, original
}

func TestReplayMaintainsCounts(t *testing.T) {
	replayed, original := replayedFromEmpty(t)
	if got, want := replayed.Stats().Counts, original.Stats().Counts; !maps.Equal(got, want) {
		t.Errorf("counts %v, want %v", got, want)
	}
	sn := snapshot(t, replayed, 0)
	defer sn.Close()
	if n, err := sn.Count(t.Context(), Filter{}); n != 500 || err != nil {
		t.Errorf("a walk past the deleted keys finds %d of 500 relationships: %v", n, err)
	}
}

func TestAudit(t *testing.T) {
	for name, damage := range map[string]func(*state){
		"":       func(*state) {},
		"hash":   func(s *state) { s.hash[0]++ },
		"counts": func(s *state) { clear(s.counts) },
	} {
		s, _ := replayedFromEmpty(t)
		damage(s.state)
		visited := 0
		err := s.Audit(t.Context(), func(TupleUpdate) error {
			visited++
			return nil
		}, func(Document) error { return nil })
		if visited != 500 || (err == nil) != (name == "") || !strings.Contains(fmt.Sprint(err), name) {
			t.Errorf("wrong %q: visited %d of 500: %v", name, visited, err)
		}
	}
}

// deltasOf returns the deltas that follow a point, up to about limit bytes.
func deltasOf(s Shipping, after Point, limit int) (deltas []byte, end Point, err error) {
	end, err = s.DeltasEnd(after, limit)
	if err != nil {
		return nil, after, err
	}
	var buf bytes.Buffer
	err = s.WriteDeltas(&buf, after, end)
	return buf.Bytes(), end, err
}

func replayDeltas(s *Store, deltas []byte, accept func(Point) bool) (last Point, err error) {
	return s.ReplayFrom(bytes.NewReader(deltas), bytes.NewReader(deltas), accept)
}
