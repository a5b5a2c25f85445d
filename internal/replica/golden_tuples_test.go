package replica

import (
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/store"
)

// goldenLog4 makes the log of a cluster of version 4.
func goldenLog4(t *testing.T) []goldenEntry {
	w := &goldenWriter{t: t, at: 1_800_000_000_000}
	w.add("the cluster is named", &command{kind: kindFound, cluster: 0x1234567890abcdef, version: 4})
	w.add("a schema", &command{kind: kindTransaction, tx: schemaOf(goldenSchema)})
	w.add("relationships", &command{kind: kindTransaction, proposalID: proposalID{7, 1, 0}, tx: touch(t, "document:a#viewer@user:*", `document:d#viewer@user:carl[in_region:{"allowed":["eu"]}]`)})
	return w.log
}

// goldenLog5 upgrades that cluster, and adds tuples.
func goldenLog5(t *testing.T) []goldenEntry {
	w := &goldenWriter{t: t, at: 1_800_000_100_000, log: goldenLog4(t)}
	update := func(op store.Op, lenient bool, text string) store.TupleUpdate {
		r, prefix := relationship(t, text), string(store.NewNamespace("one"))
		r.Resource.Type, r.Subject.Type = prefix+r.Resource.Type, prefix+r.Subject.Type
		return store.TupleUpdate{Op: op, Lenient: lenient, Relationship: r}
	}
	add := func(what string, updates ...store.TupleUpdate) {
		w.add(what, &command{kind: kindTransaction, proposalID: proposalID{8, uint64(len(w.log)), 0}, tx: store.Transaction{Tuples: updates, TupleLog: "log"}})
	}
	const plain, timed = "page:a#reader@user:jo", `page:a#reader@user:jo[hours:{"from":9,"note":"<ü>"}]`
	w.add("the version is raised", &command{kind: kindVersion, version: 5})
	add("refused: missing", update(store.Delete, false, plain))
	add("a tuple", update(store.Create, false, timed), update(store.Delete, true, "page:b#reader@user:jo"))
	add("refused: exists", update(store.Create, false, timed))
	add("the same is skipped", update(store.Create, true, timed))
	add("refused: another condition", update(store.Create, true, plain))
	add("refused: not in a namespace", store.TupleUpdate{Op: store.Touch, Relationship: relationship(t, plain)})
	old := update(store.Touch, false, plain)
	old.Time = time.Unix(1_500_000_000, 1)
	add("a history", update(store.Delete, false, plain), old, update(store.Touch, false, plain))
	w.add("a delete by filter leaves tuples alone", &command{kind: kindTransaction, tx: store.Transaction{Deletes: []store.FilterDelete{{Filter: store.Filter{ResourceID: "a"}}}}})
	return w.log
}
