package store

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/testenv"
)

// requestedBy is RequestsFor for one decoded record.
func requestedBy(r *RecordReader, x engine.Relationship) bool {
	found := !r.HasRequests && !r.Expiry
	for c := range r.Changes(allChanges) {
		found = found || c.Op == Delete && !r.Expiry && c.Relationship.Subject.Object == x.Subject.Object
	}
	for key := range r.Unchanged(allChanges) {
		found = found || key.Resource == x.Resource
	}
	return found || slices.ContainsFunc(r.Deletions(), func(d Deletion) bool { return d.Filter.Matches(&x) })
}

// requestedID is longer than maxPrefixTerm.
var requestedID = strings.Repeat("a", 40)

// compareRequests compares RequestsFor with the records, and counts those that it lists needlessly.
func compareRequests(t rapid.TB, sn *Snapshot) (needless int) {
	for _, id := range []string{"a", requestedID} {
		x := engine.Relationship{
			Resource: engine.Object{Type: "document", ID: id},
			Relation: "viewer",
			Subject:  engine.Subject{Object: engine.Object{Type: "user", ID: "a"}},
		}
		revisions, known := sn.RequestsFor(0, slices.Values([]engine.Relationship{x}), nil)
		for r, err := range sn.Records(context.Background(), 0, nil) {
			if err != nil {
				t.Fatal(err)
			}
			_, listed := slices.BinarySearch(revisions, r.Revision)
			read := listed || r.Revision <= known
			switch needed := requestedBy(r, x); {
			case needed && !read:
				t.Fatalf("revision %d would be skipped for %s", r.Revision, x)
			case read && !needed:
				needless++
			}
		}
	}
	return needless
}

func randomRequest(t *testing.T, random *rand.Rand) *Transaction {
	resource := []string{"a", requestedID, "b", "c", "d"}[random.IntN(5)]
	subject := []string{"a", "b", "c"}[random.IntN(3)]
	tx := &Transaction{Time: testTime, KeepRevocations: random.IntN(20) > 0}
	filter := Filter{ResourceType: "document"}
	switch random.IntN(8) {
	case 0:
		filter.ResourceID = resource
	case 1:
		filter.ResourceIDPrefix = resource[:random.IntN(len(resource)+1)]
	case 2:
		filter.Subject = &SubjectFilter{Type: "user", ID: subject}
	default:
		op := []Op{Touch, Touch, Delete}[random.IntN(3)]
		tx.Updates = updates(t, op, "document:0#viewer@user:0", fmt.Sprintf("document:%s#viewer@user:%s", resource, subject))
		return tx
	}
	tx.Deletes = []FilterDelete{{Filter: filter}}
	return tx
}

func TestRequestsAreIndexedDespiteRace(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	config := Config{Dir: t.TempDir(), MinFree: 1, CacheBytes: -1, memTable: smallMemTable}
	s := withSchema(t, open(t, config))
	compare := func() int {
		sn := snapshot(t, s, 0)
		defer sn.Close()
		return compareRequests(t, sn)
	}
	writeAndCompare := func(after string) {
		compare() // during the rebuild
		for range 300 {
			_, err := s.Apply(s.Head()+1+Revision(random.IntN(rebuildRevisions/50)), randomRequest(t, random))
			must(t, err)
		}
		s.indexing.Wait()
		if n := compare(); n > 0 {
			t.Errorf("after %s, %d records are read needlessly", after, n)
		}
	}
	writeAndCompare("the first start")

	s = reopen(t, s, config)
	writeAndCompare("a restart")

	var dump bytes.Buffer
	must(t, s.Dump(t.Context(), s.Head(), &dump))
	state := s.State()
	writeAndCompare("a dump")
	must(t, s.Load(t.Context(), state, &dump))
	must(t, s.Compact(t.Context()))
	writeAndCompare("a snapshot and a compaction")

	apply(t, s, &Transaction{Floor: s.Head()})
	if n := s.db().requests.bytes; n > 0 {
		t.Errorf("the index keeps %d bytes beyond the retention", n)
	}
}

func TestRequestIndexWithinItsBudget(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	const budget = 40_000
	wanted := []term{3 << 8, 900 << 8}
	index := newRequestIndex(0, budget)
	var matches []Revision
	for rev := Revision(1); rev < 3000; rev++ {
		terms := make([]term, random.IntN(1<<random.IntN(9)))
		for i := range terms {
			terms[i] = term(random.IntN(1000)) << 8
		}
		if slices.Contains(terms, wanted[0]) || slices.Contains(terms, wanted[1]) {
			matches = append(matches, rev)
		}
		bypassed := rev < 1000 && rev%100 >= 70 // as by Replay
		if !bypassed {
			index.add(rev-1, rev, terms)
		}
		got, known := index.find(0, rev, wanted)
		first, _ := slices.BinarySearch(matches, known+1)
		if !slices.Equal(got, matches[first:]) || !bypassed && known == rev || index.bytes > budget {
			t.Fatalf("revisions in (%d, %d] are %v, want %v; %d bytes", known, rev, got, matches[first:], index.bytes)
		}
	}
	if after := index.after; index.prepend(newRequestIndex(0, budget)) != after {
		t.Error("the index was extended across a gap")
	}
}
