package store

import (
	"fmt"
	"testing"

	"github.com/pemba-authz/pemba/engine"
)

const ownedSchema = `use constraint
definition user {}
definition group { relation member: user }
definition document {
	relation owner: user
	relation viewer: group#member
	constraint owned = at_least_one(owner)
	constraint single = at_most_one(owner)
}`

// TestWritesDoNotPayForHistory replaces relationships and appends to a tuple log, so that each write
// has all earlier ones as tombstones in its way and, when it is applied again, all later ones.
func TestWritesDoNotPayForHistory(t *testing.T) {
	transaction := func(n int) *Transaction {
		texts := func(n int) []string {
			id := n * 7919 % 10_007
			return []string{
				fmt.Sprintf("document:a#owner@user:u%d", id), fmt.Sprintf("document:a#viewer@group:g%d#member", id), fmt.Sprintf("group:g%d#member@user:ana", id),
			}
		}
		tx := &Transaction{Updates: updates(t, Create, texts(n)...)}
		if n == 1 {
			tx.Schema = new(ownedSchema)
			return tx
		}
		tx.Updates = append(tx.Updates, updates(t, Delete, texts(n-1)...)...)
		asked := parse(t, "document:a#viewer@user:ana")
		tx.Guards = []Guard{{Resource: asked.Resource, Permission: asked.Relation, Subject: asked.Subject, Must: true}}
		tx.Preconditions = []Precondition{{Filter: Filter{ResourceType: "group"}, MustMatch: true}}
		return tx
	}
	tuple := func(n int) *Transaction {
		object := engine.Object{Type: string(NewNamespace("s")) + "doc", ID: fmt.Sprint(n)}
		r := engine.Relationship{Resource: object, Relation: "parent", Subject: engine.Subject{Object: object}}
		return &Transaction{TupleLog: "log", Tuples: []TupleUpdate{{Op: Create, Relationship: r}}}
	}
	stepsPerWrite := func(c Config, writes int) int {
		s := openAt(t, c, nil)
		defer shut(t, s)
		for n := 1; n <= writes; n++ {
			applyAt(t, s, Revision(2*n), transaction(n))
			applyAt(t, s, Revision(2*n+1), tuple(n))
		}
		return int(s.db().backend.steps.Load()) / writes
	}
	short := Config{Dir: t.TempDir(), CacheBytes: -1}
	long := Config{Dir: t.TempDir(), CacheBytes: -1}
	for _, pass := range []string{"first", "replayed"} {
		few := stepsPerWrite(short, 150)
		many := stepsPerWrite(long, 1500)
		if many > 2*few {
			t.Errorf("%s: a write takes %d steps, and %d with ten times the history", pass, few, many)
		}
	}
}

func TestEmptyRangesHoldOnlyAtTheirRevisions(t *testing.T) {
	e := &emptyRanges{}
	e.beginWrite(5, nil)
	outdated := e.writes.Load()
	e.beginWrite(5, nil)
	e.add([]byte("a"), []byte("c"), 5, e.writes.Load())
	e.add([]byte("d"), []byte("d"), 4, e.writes.Load())
	e.add([]byte("e"), []byte("e"), 5, outdated)
	e.beginWrite(6, []entry{{key: []byte("b")}})
	for rev, want := range map[Revision]string{4: "", 5: "ac", 6: "ac", 7: ""} {
		got := ""
		for _, key := range []string{"a", "b", "c", "d", "e"} {
			if from, _ := e.around([]byte(key), rev); from != nil {
				got += key
			}
		}
		if got != want {
			t.Errorf("at revision %d, %q count as absent, want %q", rev, got, want)
		}
	}
}

func TestEmptyRangesAreBounded(t *testing.T) {
	e := &emptyRanges{}
	e.add([]byte("a"), []byte("b"), 0, 0)
	e.add([]byte("x"), []byte("z"), 0, 0)
	for n := range Revision(emptyRangesBytes / 500) {
		e.beginWrite(n, []entry{{key: fmt.Appendf(nil, "y%01000d", n)}})
		if from, _ := e.around([]byte("a"), n); from == nil {
			t.Fatalf("write %d evicted the range in use", n)
		}
	}
	if size := rangesSize(e.ranges); size > emptyRangesBytes || size != e.bytes {
		t.Errorf("the ranges have %d bytes, counted as %d", size, e.bytes)
	}
}
