package store

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/lib/errtype"
)

func tupleUpdate(t *testing.T, space string, op Op, text string) TupleUpdate {
	r := parse(t, text)
	r.Resource.Type = string(NewNamespace(space)) + r.Resource.Type
	r.Subject.Type = string(NewNamespace(space)) + r.Subject.Type
	return TupleUpdate{Op: op, Relationship: r}
}

func openDocument(key string, value Revision) DocumentUpdate {
	return DocumentUpdate{Key: key, Class: ClassOpen, Value: fmt.Append(nil, value)}
}

// storeWrite imitates the transactions of three OpenFGA stores, beside writes to the main schema. Each
// was prepared a few revisions earlier, so some are refused.
func (l *groupedLog) storeWrite(rev Revision, withLarge bool) Transaction {
	space := []string{"a", "ab", "c"}[l.random.IntN(3)]
	seen := snapshot(l.t, l.plain, min(l.plain.Head(), max(rev, 5)-4))
	defer seen.Close()
	version := func(key string) Revision {
		doc, _, err := seen.Document(key)
		must(l.t, err)
		return doc.Version
	}
	alive := space + "/alive"
	tx := Transaction{
		Time: testTime.Add(time.Duration(rev) * time.Millisecond), KeepRevocations: true, NamesChecked: seen.Revision(),
		DocumentPreconditions: []DocumentPrecondition{{alive, version(alive)}}, TupleLog: space + "/changes",
		Tuples: l.tupleUpdates(space, 1+l.random.IntN(3)),
	}
	switch kind := l.random.IntN(60); {
	case kind == 0: // a new model
		tx.Tuples = nil
		tx.Documents = []DocumentUpdate{openDocument(fmt.Sprint(space, "/models/", rev), rev), openDocument("stores/"+space, rev)}
	case kind == 1: // a part of a cascade, with its journal
		tx.UnnamedSince = seen.Revision()
		for i := range tx.Tuples {
			tx.Tuples[i].Op = Delete
			tx.Tuples[i].Lenient = true
		}
		tx.Documents = []DocumentUpdate{openDocument("cascades/"+space, rev)}
	case kind == 2: // a source's round, with its position
		position := openDocument("sources/"+space, rev)
		position.IfVersion = new(version(position.Key))
		tx.Documents = []DocumentUpdate{position}
	case kind == 3: // a source's claim
		return Transaction{Time: tx.Time, Documents: []DocumentUpdate{openDocument(ClaimsKey, rev)}}
	case kind == 4 && version(alive) == 0: // the store is created
		return Transaction{Time: tx.Time, Documents: []DocumentUpdate{openDocument(alive, rev)}}
	case kind == 4: // the store is deleted
		return Transaction{Time: tx.Time, Documents: []DocumentUpdate{{Key: alive}}}
	case kind < 8: // no page may have been added
		pages, err := seen.TuplePages(tx.TupleLog)
		must(l.t, err)
		tx.DocumentPreconditions = append(tx.DocumentPreconditions, DocumentPrecondition{Key: recordKey(tx.TupleLog, pages+1)})
	case kind < 16:
		return l.relationshipWrite(rev, withLarge)
	case kind < 19 && withLarge: // too large for a group, and up to several pages
		tx.Tuples = l.tupleUpdates(space, 30+l.random.IntN(3*pageTuples))
		for i := range tx.Tuples {
			tx.Tuples[i].Op = Touch
		}
	}
	return tx
}

// tupleUpdates chooses among few tuples, so that pending transactions conflict.
func (l *groupedLog) tupleUpdates(space string, n int) (all []TupleUpdate) {
	for range n {
		op := []Op{Touch, Delete, Create}[l.random.IntN(3)]
		trait := []string{"", `[on_day:{"day":"mon"}]`}[l.random.IntN(2)]
		u := tupleUpdate(l.t, space, op, fmt.Sprintf("document:d#viewer@user:u%d%s", l.random.IntN(min(max(n, 6), 30)), trait))
		u.Lenient = l.random.IntN(4) > 0
		if l.random.IntN(8) == 0 { // as in an import, whose times need not ascend
			u.Time = testTime.Add(time.Duration(l.random.IntN(1000)) * time.Millisecond)
		}
		all = append(all, u)
	}
	return all
}

// logWriter takes transactions that each add a page to a log.
type logWriter struct {
	t     *testing.T
	store *Store
	rev   Revision
}

func newLogWriter(t *testing.T) *logWriter {
	return &logWriter{t: t, store: openAt(t, Config{InMemory: true, memTable: smallMemTable, CacheBytes: -1}, nil)}
}

func (w *logWriter) take(log string, conditions ...DocumentPrecondition) error {
	w.rev++
	u := tupleUpdate(w.t, "a", Create, fmt.Sprintf("document:d#viewer@user:u%d", w.rev))
	_, err := w.store.ApplyPipelined(w.rev, &Transaction{Time: testTime, Tuples: []TupleUpdate{u}, TupleLog: log, DocumentPreconditions: conditions})
	return err
}

func TestWritesOfStoresShareAGroup(t *testing.T) {
	w := newLogWriter(t)
	logs := []string{"a", "ab", "a", "a", "ab"}
	for _, log := range logs {
		must(t, w.take(log, DocumentPrecondition{Key: "absent"}))
	}
	if !w.store.hasGroup() || len(w.store.pendingWrites) != len(logs) || w.store.Head() != 0 {
		t.Fatalf("%d transactions are in flight, and the head is %d", len(w.store.pendingWrites), w.store.Head())
	}
	must(t, w.store.Flush())
	sn := snapshot(t, w.store, 0)
	defer sn.Close()
	for log, want := range map[string]uint64{"a": 3, "ab": 2} {
		if got, err := sn.TuplePages(log); got != want || err != nil {
			t.Errorf("the log %q has %d pages, want %d; error: %v", log, got, want, err)
		}
	}
}

func TestPreconditionSeesPageInFlight(t *testing.T) {
	w := newLogWriter(t)
	must(t, w.take("a"))
	must(t, w.take("b", DocumentPrecondition{Key: recordKey("a", 1), Version: 1}))
	if err := w.take("b", DocumentPrecondition{Key: recordKey("b", 1)}); !errtype.Is[*DocumentVersionError](err) {
		t.Errorf("a page in flight counts as absent: %v", err)
	}
}

func TestLogSeesInnerLogInFlight(t *testing.T) {
	w := newLogWriter(t)
	must(t, w.take("a"))
	must(t, w.take("a/b"))
	if err := w.take("a"); !errtype.Is[*DocumentError](err) {
		t.Errorf("want the refusal that follows once the inner page has landed, got %v", err)
	}
}

// One index has lost a tuple of revision 1, and revision 3 has only its page and its record.
func TestSalvageOmitsPagesByEitherIndex(t *testing.T) {
	for _, damaged := range []byte{tableForward, tableReverse} {
		config := Config{Dir: t.TempDir(), MinFree: 1, memTable: smallMemTable, CacheBytes: -1}
		w := &logWriter{t: t, store: openAt(t, config, nil)}
		for _, lostTables := range [][]byte{{damaged}, nil, {tableForward, tableReverse}} {
			must(t, w.take("a"))
			v := w.store.pendingWrites[w.rev-1].validator
			v.entries = slices.DeleteFunc(v.entries, func(e entry) bool { return slices.Contains(lostTables, e.key[0]) })
		}
		must(t, w.store.Flush())
		crashed := t.TempDir()
		must(t, os.CopyFS(crashed, os.DirFS(config.Dir)))
		found, _, _ := salvageWith(t, crashed, formatFile, replacing(t))
		if !found.Matches || found.Revision != 2 || found.Documents != 2 {
			t.Errorf("with damage to table %c, salvaged %+v", damaged, found)
		}
	}
}
