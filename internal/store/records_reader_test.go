package store

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
)

const readerSchema = `use expiration
definition user {}
definition app { relation viewer: user | user with expiration }
definition doc {
	relation viewer: user | user with expiration | app#viewer
	relation view: user
}
definition docs { relation viewer: user }`

// largeRecord has three relationships of app, n of doc and three of docs, in the order of keys.
func largeRecord(t *testing.T, n int) *Transaction {
	t.Helper()
	tx := &Transaction{Schema: new(readerSchema), KeepRevocations: true}
	add := func(form string, i int) {
		r, err := engine.ParseRelationship(fmt.Sprintf(form, i, i%5))
		if err != nil {
			t.Fatal(err)
		}
		if r.Resource.Type == "app" {
			r.Trait = &engine.Trait{Expires: time.Date(2100, 1, 1, 0, 0, i, 0, time.UTC)}
		}
		tx.Updates = append(tx.Updates, Update{Op: Touch, Relationship: r})
	}
	for i := range 3 {
		add("app:%05d#viewer@user:%d", i)
	}
	for i := range n {
		add("doc:%05d"+strings.Repeat("x", i%200)+[]string{"#viewer@user:%d", "#view@user:%d", "#viewer@app:%d#viewer"}[i%3], i)
	}
	for i := range 3 {
		add("docs:%05d#viewer@user:%d", i)
	}
	return tx
}

func snapshotAfter(t *testing.T, transactions ...*Transaction) *Snapshot {
	t.Helper()
	s := open(t, Config{InMemory: true})
	for i, tx := range transactions {
		if _, err := s.Apply(Revision(i+1), tx); err != nil {
			t.Fatal(err)
		}
	}
	sn, err := s.Snapshot(0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(sn.Close)
	return sn
}

func TestRecordReaderSelectsAsFilters(t *testing.T) {
	tx := largeRecord(t, 3000)
	tx.Metadata = map[string]any{"note": strings.Repeat("m", 2*maxChunk)}
	sn := snapshotAfter(t, tx, tx) // the second changes nothing
	first, err1 := sn.OpenRecord(t.Context(), 1, nil)
	second, err2 := sn.OpenRecord(t.Context(), 2, nil)
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(values ...string) string { return values[random.IntN(len(values))] }
	for range 300 {
		filters := make([]Filter, random.IntN(4))
		for i := range filters {
			id := tx.Updates[random.IntN(len(tx.Updates))].Relationship.Resource.ID
			filters[i] = Filter{
				ResourceType: pick("", "app", "b", "doc", "doc", "doc", "docs", "z"), ResourceID: pick("", "", id), ResourceIDPrefix: pick("", id[:3], "01"),
				Relation: pick("", "", "view", "viewer"), Namespace: Namespace(pick("", "", "", "", "~s:")),
			}
			if random.IntN(3) == 0 {
				filters[i].Subject = &SubjectFilter{pick("", "user", "app"), pick("", "1"), []*string{nil, new(""), new("viewer")}[random.IntN(3)]}
			}
		}
		var want, got, keys []engine.Relationship
		for _, u := range tx.Updates {
			if slices.ContainsFunc(filters, func(f Filter) bool { return f.Matches(&u.Relationship) }) {
				want, keys = append(want, u.Relationship), append(keys, u.Relationship.Key())
			}
		}
		s := Select(filters...)
		for c := range first.Changes(s) {
			got = append(got, c.Relationship)
		}
		if unchanged := slices.Collect(second.Unchanged(s)); !reflect.DeepEqual(got, want) || !slices.Equal(unchanged, keys) {
			t.Fatalf("%v: %d changed and %d unchanged, want %d; %v, %v", filters, len(got), len(unchanged), len(want), first.Err(), second.Err())
		}
	}
	if !reflect.DeepEqual(first.Metadata(), tx.Metadata) {
		t.Error("metadata of several chunks differs")
	}
}

func TestRecordReaderCostIsIndependentOfSize(t *testing.T) {
	for _, size := range []int{2000, 10_000} {
		sn := snapshotAfter(t, largeRecord(t, size))
		for _, c := range []struct {
			filter Filter
			want   int
			scans  bool // the order of keys does not help
		}{
			{Filter{ResourceType: "app"}, 3, false},
			{Filter{ResourceType: "docs"}, 3, false},
			{Filter{ResourceType: "doc", ResourceIDPrefix: "0150"}, 10, false},
			{Filter{Namespace: NewNamespace("s")}, 0, false},
			{Filter{Subject: &SubjectFilter{Type: "user", ID: "nobody"}}, 0, true},
		} {
			var chunks, got int
			allocations := testing.AllocsPerRun(3, func() {
				chunks = 0
				for r, err := range sn.Records(t.Context(), 0, func(context.Context) error { chunks++; return nil }) {
					if err != nil {
						t.Fatal(err)
					}
					got = len(slices.Collect(r.Changes(Select(c.filter)))) + len(slices.Collect(r.Documents("")))
				}
			})
			if got != c.want || !c.scans && chunks > 5 || allocations > float64(100+15*chunks) {
				t.Errorf("%v of %d: %d changes, want %d; %d chunks, %v allocations", c.filter, size, got, c.want, chunks, allocations)
			}
		}
	}
}

// A reader holds no iterator, so it sees removals that happen while it waits.
func TestRecordReaderReportsLostRecords(t *testing.T) {
	for name, c := range map[string]struct {
		key   []byte
		floor Revision
	}{
		"damaged":       {chunkKey(tableChanges, 1, 2), 0},
		"pruned chunk":  {chunkKey(tableChanges, 1, 2), 3},
		"pruned record": {chunkKey(tableChanges, 2, 0), 3},
	} {
		sn := snapshotAfter(t, largeRecord(t, 2000), &Transaction{}, &Transaction{})
		var last error
		for r, err := range sn.Records(t.Context(), 0, nil) {
			if last = err; err == nil && r.Revision == 1 {
				sn.db.readers.raise(c.floor, sn.db.backend)
				if err := sn.db.backend.apply(3, []entry{{key: c.key, remove: true}}); err != nil {
					t.Fatal(err)
				}
				r.Count(AllRelationships)
			}
		}
		if _, expired := errors.AsType[*ExpiredRevisionError](last); last == nil || expired != (c.floor > 0) {
			t.Errorf("%s: %v", name, last)
		}
		sn.Close()
		if err := sn.db.store.Close(); err != nil { // it would not pass verification
			t.Error(err)
		}
	}
}
