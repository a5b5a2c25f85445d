package store

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv"
)

// compareLabels compares the records and RevisionsLabeled with the labels that were written. It
// returns how many records a caller reads needlessly.
func compareLabels(t *testing.T, s *Store, written map[Revision]Label) (needless int) {
	t.Helper()
	sn := snapshot(t, s, 0)
	defer sn.Close()
	for _, ids := range [][]uint64{{1}, {4, 2}} {
		revisions, known := sn.RevisionsLabeled(0, ids)
		if !slices.IsSorted(revisions) {
			t.Fatalf("the revisions are %v", revisions)
		}
		for r, err := range sn.Records(t.Context(), 0, nil) {
			must(t, err)
			if r.Label != written[r.Revision] {
				t.Fatalf("revision %d has %+v, want %+v", r.Revision, r.Label, written[r.Revision])
			}
			read := r.Revision <= known || slices.Contains(revisions, r.Revision)
			switch needed := slices.Contains(ids, r.Label.ID) || slices.Contains(ids, r.Label.ChangeID); {
			case needed && !read:
				t.Fatalf("revision %d would be skipped for %v", r.Revision, ids)
			case read && !needed:
				needless++
			}
		}
	}
	return needless
}

func randomLabel(random *rand.Rand) Label {
	changeID := random.Uint64N(3)
	if random.IntN(3) == 0 {
		return Label{ChangeID: changeID}
	}
	return Label{ID: 1 + random.Uint64N(4), First: random.IntN(2) == 0, More: random.IntN(2) == 0, ChangeID: changeID}
}

func TestLabelsAreIndexed(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	config := Config{Dir: t.TempDir(), MinFree: 1, CacheBytes: -1, memTable: smallMemTable}
	s := withSchema(t, open(t, config))
	written := map[Revision]Label{}
	writeAndCompare := func(after string) {
		compareLabels(t, s, written) // during the rebuild
		for i := range 300 {
			tx := randomRequest(t, random)
			switch i % 10 {
			case 0: // the end of a change
				tx = &Transaction{Time: testTime, KeepRevocations: true}
			case 1: // a record of only new relationships has no other terms
				tx = &Transaction{Time: testTime, KeepRevocations: true, Updates: updates(t, Touch, "document:new#viewer@user:a")}
				tx.Updates[0].Relationship.Subject.ID = strconv.Itoa(len(written))
			}
			tx.Label = randomLabel(random)
			apply(t, s, tx)
			written[s.Head()] = tx.Label
		}
		s.indexing.Wait()
		if n := compareLabels(t, s, written); n > 0 {
			t.Errorf("after %s, %d records are read needlessly", after, n)
		}
	}
	writeAndCompare("the first start")

	s = reopen(t, s, config)
	writeAndCompare("a restart")

	must(t, s.Compact(t.Context()))
	writeAndCompare("a compaction")

	var dump bytes.Buffer
	must(t, s.Dump(t.Context(), s.Head(), &dump))
	state := s.State()
	writeAndCompare("a dump")
	must(t, s.Load(t.Context(), state, &dump))
	writeAndCompare("a snapshot")
}

func TestDeltasOfLabeledRecordsReplay(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	original := withSchema(t, emptyScratch(t))
	several := large(t, 3000) // chunks
	several.Label = Label{ID: 1, First: true, More: true}
	apply(t, original, several)
	apply(t, original, &Transaction{Label: Label{ID: 1}, Actor: "job", Documents: []DocumentUpdate{{Key: "a", Class: ClassOpen, Value: []byte("1")}}})
	for range 50 {
		tx := randomRequest(t, random)
		tx.Label = randomLabel(random)
		apply(t, original, tx)
	}
	deltas, end, err := deltasOf(original.Shipping(false), Point{}, 1<<30)
	must(t, err)
	replayed := emptyScratch(t)
	last, err := replayDeltas(replayed, deltas, func(Point) bool { return true })
	must(t, err)
	if last != end || replayed.Head() != original.Head() || replayed.Stats().Hash != original.Stats().Hash {
		t.Errorf("replayed to %v, want %v", last, end)
	}
	// A delta has no ID, so the replayed records must not claim one.
	compareLabels(t, replayed, nil)
}
