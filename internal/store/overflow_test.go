package store

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/lib/thresholds"
	"github.com/pemba-authz/pemba/internal/testenv"
)

func overflowConfig(t *testing.T, historyBytes int64) Config {
	c := Config{Dir: t.TempDir(), CacheBytes: -1, memTable: smallMemTable, Thresholds: thresholds.Default()}
	c.Thresholds.KeyHistoryBytes = historyBytes
	return c
}

func dumpBytes(t *testing.T, s *Store) []byte {
	t.Helper()
	var dump bytes.Buffer
	must(t, s.Dump(t.Context(), s.Head(), &dump))
	return dump.Bytes()
}

// rewrittenWorld rewrites a few keys in a store whose keys overflow, and in one whose keys never do.
type rewrittenWorld struct {
	t            *testing.T
	random       *rand.Rand
	config       Config
	store, plain *Store
	log          []Transaction       // by revision
	documents    []map[string]string // likewise
	base         []byte              // the state from which the log is applied again
}

func (w *rewrittenWorld) write() {
	rev := Revision(len(w.log))
	documents := maps.Clone(w.documents[rev-1])
	u := DocumentUpdate{Key: "k" + strings.Repeat("a", w.random.IntN(3)) + strings.Repeat("b", w.random.IntN(3)), Class: ClassSealed}
	delete(documents, u.Key)
	if w.random.IntN(2) == 0 {
		u.Value = fmt.Append(nil, rev)
		documents[u.Key] = string(u.Value)
	}
	text := fmt.Sprintf("document:a#viewer@user:u%d", w.random.IntN(4))
	tx := Transaction{Documents: []DocumentUpdate{u}, Updates: updates(w.t, Delete, text)}
	if w.random.IntN(2) == 0 {
		tx.Updates = updates(w.t, Touch, fmt.Sprintf(`%s[on_day:{"day":"%d"}]`, text, rev))
	}
	if rev == 1 {
		tx.Schema = new(testSchema)
	}
	applyAt(w.t, w.plain, rev, &tx)
	applyAt(w.t, w.store, rev, &tx)
	w.log = append(w.log, tx)
	w.documents = append(w.documents, documents)
	w.compareAt(rev)
}

func (w *rewrittenWorld) compareAt(rev Revision) {
	w.t.Helper()
	sn, err := w.store.Snapshot(rev)
	must(w.t, err)
	defer sn.Close()
	var want, forward, backward []string
	for _, key := range slices.Sorted(maps.Keys(w.documents[rev])) {
		want = append(want, fmt.Sprintf("%s=%s@%[2]s sealed", key, w.documents[rev][key]))
	}
	text := func(d Document, err error) string {
		must(w.t, err)
		return fmt.Sprintf("%s=%s@%d %s", d.Key, d.Value, d.Version, d.Class)
	}
	for d, err := range sn.DocumentsBackward(w.t.Context(), "k", "") {
		backward = slices.Insert(backward, 0, text(d, err))
	}
	for d, err := range sn.Documents(w.t.Context(), "k", "") {
		forward = append(forward, text(d, err))
	}
	if !slices.Equal(forward, want) || !slices.Equal(backward, want) {
		w.t.Fatalf("revision %d of %d has %q, backward %q; want %q", rev, w.store.Head(), forward, backward, want)
	}
}

// replay opens the store at its base with another limit, so that other keys overflow this time.
func (w *rewrittenWorld) replay() {
	must(w.t, w.store.Close())
	w.config.Thresholds.KeyHistoryBytes = 1 << w.random.IntN(11)
	w.store = openAt(w.t, w.config, w.base)
	w.store.AllowNewFormat()
	for rev := w.store.Head() + 1; int(rev) < len(w.log); rev++ {
		applyAt(w.t, w.store, rev, &w.log[rev])
		w.compareAt(rev)
	}
}

func (w *rewrittenWorld) compact() {
	w.store.step = func(step string) {
		for i := 0; i < 10 && (step == "copied" || step == "caught up"); i++ {
			w.write()
		}
	}
	must(w.t, w.store.Compact(w.t.Context()))
	w.store.retiring.Wait()
	w.store.step = nil
}

func (w *rewrittenWorld) load() {
	w.base = w.store.State()
	must(w.t, w.store.Load(w.t.Context(), w.base, bytes.NewReader(dumpBytes(w.t, w.store))))
	w.store.retiring.Wait()
}

func TestOverflowChangesNoResult(t *testing.T) {
	overflowed := 0
	for seed := range testenv.Size[uint64](8, 60) {
		random := rand.New(rand.NewPCG(seed, 0))
		w := &rewrittenWorld{t: t, random: random, log: make([]Transaction, 1), documents: []map[string]string{{}}}
		w.config = overflowConfig(t, 1<<(4+random.IntN(7)))
		w.config.Thresholds.EmptyRangeKeys = 1 + random.IntN(3)
		w.config.Thresholds.LoaderEntries = 2 + random.IntN(6)
		w.store = openAt(t, w.config, nil)
		w.store.AllowNewFormat()
		w.plain = openAt(t, Config{InMemory: true, memTable: smallMemTable}, nil)
		for range 6 {
			for range 25 {
				w.write()
			}
			[]func(){w.replay, w.compact, w.load}[random.IntN(3)]()
			for rev := range w.store.Head() {
				w.compareAt(rev + 1)
			}
			if !bytes.Equal(dumpBytes(t, w.store), dumpBytes(t, w.plain)) {
				t.Fatalf("seed %d: the dumps of revision %d differ", seed, w.store.Head())
			}
		}
		overflowed += len(w.store.db().backend.overflows.all())
		shut(t, w.store)
		shut(t, w.plain)
	}
	if overflowed == 0 {
		t.Error("no key overflowed")
	}
}

const rewrittenBytes = 40_000

func rewrittenValue(rev Revision) []byte { return fmt.Appendf(nil, `"%*d"`, rewrittenBytes, rev) }

// rewriteDocument writes versions of one document.
func rewriteDocument(t *testing.T, s *Store, versions int) {
	t.Helper()
	for range versions {
		rev := s.Head() + 1
		applyAt(t, s, rev, &Transaction{Documents: []DocumentUpdate{{Key: "state", Class: ClassOpen, Value: rewrittenValue(rev)}}})
	}
}

func requireFormat(t *testing.T, dir, want string) {
	t.Helper()
	got, err := os.ReadFile(filepath.Join(dir, formatFile))
	if err != nil || string(got) != want {
		t.Fatalf("the format is %q (%v), want %q", got, err, want)
	}
}

func TestOverflowRaisesTheFormat(t *testing.T) {
	c := overflowConfig(t, rewrittenBytes)
	s := openAt(t, c, nil)
	must(t, SetJournaled(c.Dir, true))
	rewriteDocument(t, s, 5)
	must(t, s.Compact(t.Context()))
	requireFormat(t, c.Dir, "pemba store 3\n")
	s.AllowNewFormat()
	rewriteDocument(t, s, 1)
	requireFormat(t, c.Dir, "pemba store 4\njournal\n")
	if journaled, err := Journaled(c.Dir); !journaled || err != nil {
		t.Errorf("the journal is forgotten: %v", err)
	}
	must(t, SetJournaled(c.Dir, false))
	requireFormat(t, c.Dir, "pemba store 4\n")
}

func TestCompactFreesOverflow(t *testing.T) {
	s := openAt(t, overflowConfig(t, 2*rewrittenBytes), nil)
	s.AllowNewFormat()
	rewriteDocument(t, s, 50)
	applyAt(t, s, 51, &Transaction{Floor: 50})
	must(t, s.Settle(51))
	garbage, err := s.Garbage(t.Context())
	must(t, err)
	if freed := s.HistoryBytes(1, 50); !garbage.Worthwhile() || freed < 40*rewrittenBytes {
		t.Errorf("the garbage is %+v, and the floor has passed %d bytes", garbage, freed)
	}
	must(t, s.Compact(t.Context()))
	if keys := s.db().backend.overflows.all(); len(keys) > 0 || s.Stats().Bytes > 2*rewrittenBytes {
		t.Errorf("%d bytes remain, and %v still overflow", s.Stats().Bytes, keys)
	}
}

func TestOverflowedRemovalOutlivesTheFloor(t *testing.T) {
	s := openAt(t, overflowConfig(t, 1), nil)
	s.AllowNewFormat()
	revoked := DocumentUpdate{Key: "revoked", Class: ClassOpen, Value: []byte("1")}
	applyAt(t, s, 1, &Transaction{Documents: []DocumentUpdate{revoked}})
	applyAt(t, s, 2, &Transaction{Documents: []DocumentUpdate{revoked}})
	applyAt(t, s, 3, &Transaction{Documents: []DocumentUpdate{{Key: revoked.Key}}, Floor: 3})
	must(t, s.Settle(3))
	rewriteDocument(t, s, 20*smallMemTable/rewrittenBytes) // more than level 0 holds, so Badger compacts
	if _, found, err := snapshot(t, s, 0).Document(revoked.Key); found || err != nil {
		t.Errorf("the document is back: %v", err)
	}
}

// A power failure can lose the write-ahead log with a marker, and keep a later one.
func TestOverflowIgnoresVersionsWithoutMarker(t *testing.T) {
	s := openAt(t, overflowConfig(t, 3*rewrittenBytes), nil)
	s.AllowNewFormat()
	plain := openAt(t, Config{InMemory: true, memTable: smallMemTable}, nil)
	rewriteDocument(t, plain, 8)
	compare := func() {
		if !bytes.Equal(dumpBytes(t, s), dumpBytes(t, plain)) {
			t.Error("the dumps differ")
		}
	}
	rewriteDocument(t, s, 1)
	b := s.db().backend
	left := overflowEntry(entry{key: documentKey("state"), value: rewrittenValue(2), mark: byte(ClassOpen)}, 2)
	must(t, b.await(b.commit(2, []entry{left})))
	s.step = func(step string) {
		if step == "copied" {
			rewriteDocument(t, s, 7)
			compare()
		}
	}
	must(t, s.Compact(t.Context()))
	compare()
}

func TestOpenSplitsOversizedTable(t *testing.T) {
	const versions = 2 * oversizedTable * smallMemTable / rewrittenBytes
	c := overflowConfig(t, thresholds.Default().KeyHistoryBytes)
	c.MemoryLimit = memTableShare * smallMemTable
	s := openAt(t, c, nil)
	rewriteDocument(t, s, versions)
	must(t, s.Compact(t.Context()))
	base := s.State()
	rewriteDocument(t, s, 3)
	want := dumpBytes(t, s)
	must(t, s.Close())

	held := c
	held.KeepFormat = true
	full := c
	full.MinFree = 1
	full.Disk = func(string) (free, total uint64, err error) { return smallMemTable, 1 << 30, nil }
	for _, config := range []Config{held, full} {
		shut(t, openAt(t, config, base))
		requireFormat(t, c.Dir, "pemba store 2\n")
	}
	for range 2 {
		s = openAt(t, c, base)
		rewriteDocument(t, s, 3)
		largest, _, err := tableSizes(s.db().backend.dir)
		must(t, err)
		if largest > smallMemTable || !bytes.Equal(dumpBytes(t, s), want) {
			t.Errorf("the largest table has %d bytes, or the history has changed", largest)
		}
		shut(t, s)
		requireFormat(t, c.Dir, "pemba store 4\n")
	}
}
