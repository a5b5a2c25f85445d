package store

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/pemba-authz/pemba/engine"
)

const rowObjects = 12 // of each type

// rowsMatchDatabase compares the rows of documents and users at a revision with the database's.
func (r *graphRig) rowsMatchDatabase(rev Revision) {
	r.t.Helper()
	sn := snapshot(r.t, r.Store, rev)
	defer sn.Close()
	same := func(got []engine.Entry, prefix []byte) {
		want, _, err := built(sn.view.page(prefix, "", pageSize))
		must(r.t, err)
		if !reflect.DeepEqual(got, want) {
			r.t.Fatalf("%q at revision %d of %d: got %v, want %v", prefix, rev, r.Head(), got, want)
		}
	}
	for i := range rowObjects {
		document := engine.Object{Type: "document", ID: fmt.Sprint("d", i)}
		user := engine.Subject{Object: engine.Object{Type: "user", ID: fmt.Sprint("u", i)}}
		users, _, err := sn.Subjects(document, "viewer", "user", "", "")
		must(r.t, err)
		same(users, sectionPrefix(nil, document, "viewer", "user", ""))
		documents, _, err := sn.Resources(user, "document", "viewer", "")
		must(r.t, err)
		same(documents, holdersPrefix(nil, user, "document", "viewer"))
		_, got, err := sn.Find(document, "viewer", user)
		must(r.t, err)
		_, want, err := sn.view.find(document, "viewer", user)
		must(r.t, err)
		if got != want {
			r.t.Fatalf("%v views %v at revision %d: got %t, want %t", user, document, rev, got, want)
		}
	}
}

func TestOldRowsMatchTheDatabase(t *testing.T) {
	r := viewersRig(t, 1)
	random := rand.New(rand.NewPCG(1, 2))
	var revisions []Revision
	for range 60 {
		text := fmt.Sprintf("document:d%d#viewer@user:u%d", random.IntN(rowObjects), random.IntN(rowObjects/3))
		r.write([]Op{Touch, Touch, Delete}[random.IntN(3)], text)
		revisions = append(revisions, r.Head())
		switch random.IntN(15) {
		case 0:
			r.restart(func() {})
		case 1, 2:
			r.merge()
		}
		for _, rev := range revisions[max(len(revisions)-4*rigVersions, 0):] {
			r.rowsMatchDatabase(rev)
		}
	}
}

func TestOldRowsAfterChangesThatTheGraphMissed(t *testing.T) {
	r := viewersRig(t, 1)
	old := r.Head()
	tooLarge := large(t, 17_000)
	tooLarge.Updates = append(tooLarge.Updates[1:], updates(t, Create, "document:d1#viewer@user:u1")...)
	apply(t, r.Store, tooLarge)
	r.expect(1, 0)
	r.importOthers(1)
	r.rowsMatchDatabase(old)
}

func TestUnchangedRowsComeFromTheGraph(t *testing.T) {
	r := viewersRig(t, rowObjects)
	old := r.Head()
	r.importOthers(1)
	before := r.Stats().Cache
	r.rowsMatchDatabase(old)
	after := r.Stats().Cache
	hits := after.Hits - before.Hits
	misses := after.Misses - before.Misses
	if hits <= 2*misses { // a row may share its slot with a changed one
		t.Errorf("the graph served %d reads, and the database %d", hits, misses)
	}
	r.closeWithoutLeaks()
}
