package store

import (
	"errors"
	"fmt"
	"hash/maphash"
	"testing"

	"github.com/pemba-authz/pemba/internal/lib/thresholds"
)

// TestKeyFilter checks that a filter knows all its keys and few others while it grows, and
// all its keys when it is too small.
func TestKeyFilter(t *testing.T) {
	const keys = 100_000
	key := func(i int) []byte { return fmt.Appendf(nil, "f%d", i) }
	for spare, mostWrong := range map[int64]int{1 << 22: keys / 20, 1 << 12: keys} {
		f := &keyFilter{seed: maphash.MakeSeed(), spare: spare}
		f.grow(256)
		for i := range keys {
			f.add(key(i))
		}
		wrong := 0
		for i := range keys {
			if f.lacks(key(i)) {
				t.Fatalf("key %d is said to be absent", i)
			}
			if !f.lacks(key(keys + i)) {
				wrong++
			}
		}
		if wrong > mostWrong || f.spare < 0 {
			t.Errorf("%d bytes: %d absent keys may be stored; %d bytes are left", spare, wrong, f.spare)
		}
	}
}

// manyViewers returns a large transaction that creates viewers of a document.
func manyViewers(t *testing.T, document string) *Transaction {
	tx := &Transaction{Time: testTime}
	for i := range thresholds.Default().FilterUpdates {
		tx.Updates = append(tx.Updates, updates(t, Create, fmt.Sprintf("document:%s#viewer@user:u%d", document, i))...)
	}
	return tx
}

// TestImportFindsStored checks that a large transaction finds what was written before the
// filter was made, while it was made, and afterwards, and that the filter ends when it is idle.
func TestImportFindsStored(t *testing.T) {
	s := withSchema(t, open(t, Config{InMemory: true}))
	apply(t, s, &Transaction{Updates: updates(t, Create, "document:before#viewer@user:u7")})
	_, err := s.ApplyPipelined(s.Head()+1, &Transaction{Time: testTime, Updates: updates(t, Create, "document:during#viewer@user:u7")})
	_, largeErr := s.ApplyPipelined(s.state.head+1, manyViewers(t, "large"))
	if err := errors.Join(err, largeErr, s.Flush()); err != nil || s.db().filter == nil {
		t.Fatalf("no filter: %v", err)
	}
	apply(t, s, &Transaction{Updates: updates(t, Create, "document:after#viewer@user:u7")})
	for _, document := range []string{"before", "during", "large", "after"} {
		if _, err := s.Apply(s.Head()+1, manyViewers(t, document)); !errors.As(err, new(*AlreadyExistsError)) {
			t.Errorf("%s: %v", document, err)
		}
	}
	if _, err := s.Apply(s.Head()+1, &Transaction{Time: testTime.Add(2 * filterIdle)}); err != nil || s.db().filter != nil {
		t.Errorf("an idle filter is kept: %v", err)
	}
}
