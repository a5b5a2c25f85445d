package store

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
)

func TestChangedStores(t *testing.T) {
	s := small(t)
	defer shut(t, s)
	state, dump := dumpOf(t, s)
	write := func(keys ...string) *Snapshot {
		tx := &Transaction{}
		for _, key := range keys {
			tx.Documents = append(tx.Documents, openDocument(key, 1))
		}
		applyAt(t, s, s.Stats().Head+1, tx)
		sn, err := s.Snapshot(0)
		must(t, err)
		return sn
	}
	first := write(storesPrefix + "a")
	defer first.Close()
	write(storesPrefix+"c", "other").Close()
	third := write(storesPrefix+"b", storesPrefix+"c")
	defer third.Close()
	write(storesPrefix + "d").Close()
	for _, pair := range [][2]*Snapshot{{first, third}, {third, first}} {
		keys, known := pair[0].ChangedStores(pair[1].StoresMark())
		if !known || !slices.Equal(keys, []string{storesPrefix + "b", storesPrefix + "c"}) {
			t.Errorf("changed: %q, known: %t", keys, known)
		}
	}
	if _, known := first.ChangedStores(StoresMark{}); known {
		t.Error("it knows the changes since the zero mark")
	}
	must(t, s.Load(t.Context(), state, bytes.NewReader(dump)))
	loaded := write(storesPrefix + "e") // the revision of first again
	defer loaded.Close()
	if _, known := loaded.ChangedStores(first.StoresMark()); known {
		t.Error("it knows the changes since a state of another history")
	}
}

func TestStoreLogKnowsWhatItLacks(t *testing.T) {
	const last = 2 * maxStoreChanges
	l := &storeLog{}
	for rev := Revision(1); rev <= last; rev++ {
		l.note(&ChangeRecord{Previous: rev - 1, Revision: rev, Documents: []DocumentChange{{Key: fmt.Sprint(storesPrefix, rev)}}})
	}
	if len(l.changes) > maxStoreChanges {
		t.Errorf("it keeps %d changes", len(l.changes))
	}
	if keys, known := l.between(l.from, last); !known || len(keys) != int(last-l.from) {
		t.Errorf("%d keys after revision %d, known: %t", len(keys), l.from, known)
	}
	if _, known := l.between(l.from-1, last); known {
		t.Error("it knows a dropped change")
	}
	if _, known := l.between(last, last+1); known {
		t.Error("it knows a revision that was not noted")
	}
	l.note(&ChangeRecord{Previous: last + 1, Revision: last + 2})
	if _, known := l.between(last, last+2); known {
		t.Error("it knows the changes across a gap")
	}
}
