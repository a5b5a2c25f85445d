package store

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv"
)

// groupedLog is a random log, with the results of applying it one transaction at a time.
type groupedLog struct {
	t       *testing.T
	random  *rand.Rand
	plain   *Store
	log     map[Revision]Transaction
	results map[Revision]string
}

// workload returns the transaction for a revision. l.plain has the earlier ones.
type workload func(l *groupedLog, rev Revision, withLarge bool) Transaction

func forEachWorkload(t *testing.T, test func(*testing.T, workload)) {
	t.Run("relationships", func(t *testing.T) { test(t, (*groupedLog).relationshipWrite) })
	t.Run("stores", func(t *testing.T) { test(t, (*groupedLog).storeWrite) })
}

func newGroupedLog(t *testing.T, next workload, last Revision, withLarge bool) *groupedLog {
	l := &groupedLog{
		t: t, random: rand.New(rand.NewPCG(uint64(testenv.Seed(t)), 1)), log: map[Revision]Transaction{}, results: map[Revision]string{},
		plain: openAt(t, Config{InMemory: true, memTable: smallMemTable, CacheBytes: -1}, nil),
	}
	for rev := Revision(1); rev <= last; rev++ {
		tx := Transaction{Time: testTime, Schema: new(testSchema)}
		if rev > 1 {
			tx = next(l, rev, withLarge)
		}
		l.log[rev] = tx
		l.results[rev] = fmt.Sprint(l.plain.Apply(rev, &tx))
	}
	return l
}

func (l *groupedLog) relationshipWrite(rev Revision, withLarge bool) Transaction {
	tx := Transaction{Time: testTime}
	users := l.random.Perm(40)[:1+l.random.IntN(3)]
	if withLarge && rev%23 == 0 {
		users = l.random.Perm(40)
	}
	for i, user := range users {
		op := []Op{Touch, Delete, Create}[l.random.IntN(max(3-i, 2))]
		trait := []string{"", `[on_day:{"day":"mon"}][expiration:2099-01-01T00:00:00Z]`}[l.random.IntN(2)]
		tx.Updates = append(tx.Updates, updates(l.t, op, fmt.Sprintf("document:d%d#viewer@user:u%d%s", rev/50, user, trait))...)
	}
	return tx
}

// take applies the log up to a revision, in batches of a mean size.
func (l *groupedLog) take(s *Store, last Revision, batch int) {
	l.t.Helper()
	for rev := s.Head() + 1; rev <= last; rev++ {
		if got := fmt.Sprint(s.ApplyPipelined(rev, new(l.log[rev]))); got != l.results[rev] {
			l.t.Fatalf("revision %d: %s, want %s", rev, got, l.results[rev])
		}
		if slices.ContainsFunc(s.pendingWrites, func(f *pendingWrite) bool { return (f.ended == nil) != s.hasGroup() }) {
			l.t.Fatalf("revision %d: only some flights are grouped", rev)
		}
		if l.random.IntN(batch) == 0 {
			must(l.t, s.Flush())
		}
	}
	must(l.t, s.Flush())
}

func (l *groupedLog) relationships(s *Store, rev Revision) (all []string) {
	sn := snapshot(l.t, s, rev)
	defer sn.Close()
	for r, err := range sn.Relationships(l.t.Context(), Filter{}, nil) {
		must(l.t, err)
		all = append(all, r.String())
	}
	return all
}

// storeContents returns the tuples and documents of a revision.
func (l *groupedLog) storeContents(s *Store, rev Revision) (all []string) {
	sn := snapshot(l.t, s, rev)
	defer sn.Close()
	for u, err := range sn.Tuples(l.t.Context(), Filter{Namespace: allNamespaces}, nil) {
		must(l.t, err)
		all = append(all, fmt.Sprint(u.Relationship, u.Time))
	}
	for doc, err := range sn.Documents(l.t.Context(), "", "") {
		must(l.t, err)
		all = append(all, doc.Key+"@"+strconv.Itoa(int(doc.Version))+string(doc.Value))
	}
	return all
}

// compare reads the revisions from first on, concurrently and in random order. Those from viewsFrom on must have a graph.
func (l *groupedLog) compare(s *Store, first, viewsFrom Revision) {
	l.t.Helper()
	var readers sync.WaitGroup
	for _, offset := range l.random.Perm(int(s.Head() - first + 1)) {
		rev := first + Revision(offset)
		readers.Go(func() {
			if got, want := l.relationships(s, rev), l.relationships(l.plain, rev); !slices.Equal(got, want) {
				l.t.Errorf("revision %d has %q, want %q", rev, got, want)
			}
			if got, want := l.storeContents(s, rev), l.storeContents(l.plain, rev); !slices.Equal(got, want) {
				l.t.Errorf("revision %d has %q, want %q", rev, got, want)
			}
			sn := snapshot(l.t, s, rev)
			defer sn.Close()
			view := sn.graph.View()
			if view == nil {
				if rev >= viewsFrom {
					l.t.Errorf("revision %d has no graph", rev)
				}
				return
			}
			if err := view.Verify(sn.view.graphScan(func(int) error { return nil })); err != nil {
				l.t.Errorf("the graph of revision %d: %v", rev, err)
			}
		})
	}
	readers.Wait()
	must(l.t, s.Verify(l.t.Context(), nil))
}

// Members divide the log into different batches.
func TestBatchesChangeNoStoredByte(t *testing.T) {
	forEachWorkload(t, func(t *testing.T, w workload) {
		l := newGroupedLog(t, w, 400, true)
		want := dumpBytes(t, l.plain)
		for _, batch := range []int{2, 10, 1000} {
			s := openAt(t, Config{InMemory: true, memTable: smallMemTable, CacheBytes: -1}, nil)
			l.take(s, 400, batch)
			if !bytes.Equal(s.State(), l.plain.State()) || !bytes.Equal(dumpBytes(t, s), want) {
				t.Errorf("batches of about %d store other bytes than single transactions", batch)
			}
		}
	})
}

func TestGroupsKeepEachRevision(t *testing.T) { forEachWorkload(t, testGroupsKeepEachRevision) }

func testGroupsKeepEachRevision(t *testing.T, w workload) {
	l := newGroupedLog(t, w, 600, true)
	config := overflowConfig(t, 256)
	config.CacheBytes = 1 << 26
	config.Thresholds.GraphFileBytes = 1
	s := openAt(t, config, nil)
	s.AllowNewFormat()
	l.take(s, 100, 20)
	l.compare(s, 1, 1)
	base := s.State()
	l.take(s, 150, 20)
	must(t, s.db().graph.Refresh())
	l.take(s, 200, 20)
	must(t, s.Close())

	s = openAt(t, config, base) // a replay, whose batches pass the revision of the graph's file
	l.take(s, 300, 1000)
	l.compare(s, 100, 200)
	if stats := s.db().graph.Stats(uint64(s.Head())); stats.Builds > 0 || !stats.Mapped {
		t.Errorf("the replay has discarded the graph's file: %+v", stats)
	}
	base = s.State()
	must(t, s.Close())

	s = openAt(t, config, base) // a restart
	l.take(s, 400, 20)
	l.compare(s, 300, 300)
	must(t, s.Compact(t.Context()))
	l.take(s, 500, 20)
	l.compare(s, 400, 400)

	var dump bytes.Buffer
	must(t, s.Dump(t.Context(), s.Head(), &dump))
	config.Dir = t.TempDir()
	member := openAt(t, config, nil)
	must(t, member.Load(t.Context(), s.State(), &dump))
	l.take(member, 600, 20)
	l.compare(member, 500, 500)
	if member.Stats().Hash != l.plain.Stats().Hash {
		t.Error("the state hashes differ")
	}
}

// The write-ahead log ends at a random byte, or lacks a sector.
func TestPowerCutInGroup(t *testing.T) { forEachWorkload(t, testPowerCutInGroup) }

func testPowerCutInGroup(t *testing.T, w workload) {
	l := newGroupedLog(t, w, 110, false)
	config := Config{Dir: t.TempDir(), MinFree: 1, memTable: smallMemTable, CacheBytes: -1}
	s := openAt(t, config, nil)
	l.take(s, 50, 20)
	must(t, s.Sync())
	base := s.State()
	durable := s.Head()
	const wal = "db/00001.mem"
	read := func() []byte {
		data, err := os.ReadFile(filepath.Join(config.Dir, wal))
		must(t, err)
		return bytes.TrimRight(data, "\x00")
	}
	synced := len(read()) + 4 // a checksum may end with zeros
	l.take(s, 110, 20)
	written := read()
	for trial := range 12 {
		crashed := config
		crashed.Dir = t.TempDir()
		must(t, os.CopyFS(crashed.Dir, os.DirFS(config.Dir)))
		data := append(bytes.Clone(written), make([]byte, 4096)...)
		lost := data[synced+l.random.IntN(len(written)-synced):]
		clear(lost[:[]int{len(lost), 512}[trial%2]])
		must(t, os.WriteFile(filepath.Join(crashed.Dir, wal), data, 0o600))
		l.recoverFromCrash(crashed, base, durable)
	}
}

func TestCrashLeavesAnyKeysOfGroup(t *testing.T) { forEachWorkload(t, testCrashLeavesAnyKeysOfGroup) }

func testCrashLeavesAnyKeysOfGroup(t *testing.T, w workload) {
	l := newGroupedLog(t, w, 110, false)
	for _, lostOneIn := range []int{1, 2, 4, 8, 16} {
		config := Config{Dir: t.TempDir(), MinFree: 1, memTable: smallMemTable, CacheBytes: -1}
		s := openAt(t, config, nil)
		l.take(s, 20+Revision(lostOneIn), 20)
		must(t, s.Sync())
		base := s.State()
		durable := s.Head()
		for rev := durable + 1; len(s.pendingWrites) < 5; rev++ {
			if rev > 110 {
				t.Fatal("the log has no group")
			}
			_, _ = s.ApplyPipelined(rev, new(l.log[rev])) // the replay compares the results
		}
		for _, f := range s.pendingWrites {
			f.validator.entries = slices.DeleteFunc(f.validator.entries, func(entry) bool { return l.random.IntN(lostOneIn) == 0 })
		}
		must(t, s.Flush())
		crashed := config
		crashed.Dir = t.TempDir()
		must(t, os.CopyFS(crashed.Dir, os.DirFS(config.Dir)))
		l.recoverFromCrash(crashed, base, durable)
	}
}

// recoverFromCrash salvages a directory, and then replays the log in it, in other batches than before.
func (l *groupedLog) recoverFromCrash(crashed Config, base []byte, durable Revision) {
	l.t.Helper()
	found, lines, _ := salvageWith(l.t, crashed.Dir, formatFile, replacing(l.t))
	if !found.Matches || found.Revision < durable || !slices.Equal(lines, l.relationships(l.plain, found.Revision)) {
		l.t.Errorf("salvaged revision %d, matching: %t, with %q", found.Revision, found.Matches, lines)
	}
	last := Revision(len(l.log))
	restarted := openAt(l.t, crashed, base)
	l.take(restarted, durable+1+Revision(l.random.IntN(int(last-durable))), 20)
	l.compare(restarted, durable, ^Revision(0))
	l.take(restarted, last, 20)
	l.compare(restarted, durable, ^Revision(0))
	if !bytes.Equal(dumpBytes(l.t, restarted), dumpBytes(l.t, l.plain)) {
		l.t.Error("the replay has stored other bytes than single transactions")
	}
	must(l.t, restarted.Close())
}

// Only damage explains the loss of a durable revision, so an earlier one must not hide it.
func TestSalvageKeepsDurableRevisions(t *testing.T) {
	config := Config{Dir: t.TempDir(), MinFree: 1, memTable: smallMemTable, CacheBytes: -1}
	s := openAt(t, config, nil)
	apply(t, s, &Transaction{Schema: new(testSchema)})
	apply(t, s, &Transaction{Updates: updates(t, Touch, "document:a#viewer@user:anne")})
	must(t, s.Sync())
	dir := t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS(config.Dir)))
	found, _, _ := salvageWith(t, dir, "db/*.mem", replacing(t, "anne\xff", "annx\xff", "anne\x00\x00document", "annx\x00\x00document"))
	if found.Matches {
		t.Errorf("revision %d matches", found.Revision)
	}
}

func TestReplayRewritesRemovalsAfterAGap(t *testing.T) {
	nearlyFull := func(string) (free, total uint64, _ error) { return 1 << 29, 1 << 40, nil }
	b := openAt(t, Config{Dir: t.TempDir(), MinFree: 1 << 30, Disk: nearlyFull, memTable: smallMemTable, CacheBytes: -1}, nil).db().backend
	key := forwardKey(nil, new(drawn(0, "viewer", 0)))
	removal := []entry{{key: key, remove: true}}
	must(t, b.apply(2, removal))
	b.recovered = 2
	if len(b.withoutStored(2, removal)) != 0 {
		t.Error("a stored removal is written again without a gap")
	}
	if len(b.withoutStored(1, []entry{{key: key}})) != 1 || len(b.withoutStored(2, removal)) != 1 {
		t.Error("want the lost grant written, and then its removal")
	}
}
