package store

import (
	"errors"
	"fmt"
	"testing"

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
	deltas, _, err := s.Shipping(false).Deltas(Point{}, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	return s, deltas
}

func emptyScratch(t testing.TB) *Store {
	s, err := OpenAt(Config{InMemory: true, CacheBytes: 1 << 20}, func() ([]byte, error) { return nil, nil })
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
	if last, err := emptyScratch(t).Replay(deltas, func(Point) bool { return true }); err != nil || last.Hash != s.Stats().Hash {
		t.Errorf("replayed to %v: %v", last, err)
	}
	deltas[len(deltas)-2]++ // the last value of the document
	if last, err := emptyScratch(t).Replay(deltas, func(Point) bool { return true }); err == nil || last.Revision != 4 {
		t.Errorf("with a wrong value, replayed to %v: %v", last, err)
	}
	if _, _, err := s.Shipping(false).Deltas(Point{}, 1<<20); !errors.As(err, new(*ExpiredRevisionError)) {
		t.Errorf("after the hold: %v", err)
	}
}

func FuzzDelta(f *testing.F) {
	_, deltas := shippedStore(f)
	corpus := testenv.NewCorpus(f)
	corpus.Add(deltas)
	corpus.Fuzz(func(t *testing.T, data []byte) {
		in := decoder{rest: data}
		if _, err := in.delta(); err == nil && len(in.rest) >= len(data) {
			t.Error("a delta takes no bytes, so Replay would not end")
		}
	})
}
