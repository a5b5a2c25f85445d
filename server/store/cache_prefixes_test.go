package store

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/idprefix"
	datashapes "github.com/pemba-authz/pemba/internal/shapes"
	"github.com/pemba-authz/pemba/internal/testenv"
)

// tenantStore has some relationships, and those of another tenant whose ids sort first.
func tenantStore(t *testing.T, own []engine.Relationship) *Store {
	t.Helper()
	s := open(t, Config{InMemory: true, CacheBytes: 256 << 20})
	apply(t, s, &Transaction{Schema: new(datashapes.Schema)})
	var all []Update
	for i := range max(len(own)/4, 2*idprefix.Step) {
		all = append(all, updates(t, Touch, fmt.Sprintf("page:acme/%d#viewer@person:acme/%d", i, i))...)
	}
	for _, r := range own {
		all = append(all, Update{Touch, r})
	}
	for part := range slices.Chunk(all, 5000) {
		apply(t, s, &Transaction{Updates: part})
	}
	return s
}

const lookupPage = 10

func firstResults[R any](t *testing.T, results iter.Seq2[R, error]) (page []string) {
	t.Helper()
	for r, err := range results {
		if err != nil {
			t.Fatal(err)
		}
		if page = append(page, fmt.Sprint(r)); len(page) == lookupPage {
			break
		}
	}
	return page
}

// comparePages compares the first pages of both lookups with and without a hint. It returns the
// reads with the hint.
func comparePages(t *testing.T, s *Store, rev Revision, page engine.Object, user engine.Subject) (reads int) {
	t.Helper()
	sn := snapshot(t, s, rev)
	defer sn.Close()
	compiled, err := sn.Schema()
	if err != nil {
		t.Fatal(err)
	}
	var resources, subjects engine.LookupCost
	ask := func(reader engine.Reader, hint int) []string {
		e := &engine.Engine{Schema: compiled, Reader: reader, Page: engine.PageHint{Size: hint}, Cost: &resources}
		found := firstResults(t, e.LookupResources(t.Context(), page.Type, "view", user, ""))
		e.Cost = &subjects
		return append(found, firstResults(t, e.LookupSubjects(t.Context(), page, "view", user.Type, "", ""))...)
	}
	got := ask(sn, lookupPage)
	reads = resources.Finding + resources.Checking + subjects.Finding + subjects.Checking
	if want := ask(struct{ engine.Reader }{sn}, 0); !slices.Equal(got, want) { // without member lists
		t.Fatalf("%s and %s at revision %d: %q, want %q", page, user, sn.Revision(), got, want)
	}
	return reads
}

// TestFirstPageAmongTenants: ten times the data takes at most three times the reads.
func TestFirstPageAmongTenants(t *testing.T) {
	testenv.Long(t, "it stores a million relationships")
	for _, name := range datashapes.Names() {
		t.Run(name, func(t *testing.T) {
			medianReads := func(size int) int {
				shape, random := datashapes.New(name, size), rand.New(rand.NewPCG(1, 0))
				s, reads := tenantStore(t, shape.Relationships), make([]int, 11)
				for i := range reads {
					page, user := shape.Question(random)
					reads[i] = comparePages(t, s, 0, page, user)
				}
				slices.Sort(reads)
				return reads[len(reads)/2]
			}
			small, large := medianReads(1200), medianReads(12000)
			if t.Logf("%d reads; with ten times the data %d", small, large); large > 3*small {
				t.Error("the cost grows with the data")
			}
		})
	}
}

// TestLookupsAcrossTenants: a grant to another tenant is listed at exactly the revisions that have
// it, whether the summaries are older or newer.
func TestLookupsAcrossTenants(t *testing.T) {
	grants := map[string][]string{
		"company": {"unit:company_1#member@person:acme/7", "unit:company_2#member@person:acme/7", "unit:company_3#member@person:acme/7"},
		"joiners": {"page:acme/7#viewer@unit:joiners_new#member", "unit:joiners_new#member@person:joiners_0"},
	}
	for name, grant := range grants {
		s := tenantStore(t, datashapes.New(name, 2000).Relationships)
		asked := parse(t, fmt.Sprintf("page:%s_0#viewer@person:%[1]s_0", name))
		compare := func(rev Revision) {
			for range 5 { // until the summaries are complete
				comparePages(t, s, rev, asked.Resource, asked.Subject)
			}
			if _, units := s.db().summaries.get(idprefix.Range{Type: "unit", Prefix: idprefix.Prefix(name + "_"), AsSubject: name == "joiners"}); !units.complete {
				t.Fatalf("%s: the lookups did not summarize the tenant", name)
			}
		}
		compare(0)
		apply(t, s, &Transaction{Updates: updates(t, Touch, grant...)})
		granted := s.Head()
		compare(granted)
		apply(t, s, &Transaction{Updates: updates(t, Delete, grant...)})
		compare(0)
		for _, first := range []Revision{granted - 1, granted + 1} {
			clear(s.db().summaries.byRange)
			compare(first)
			compare(granted)
		}
	}
}

// TestSummaryDuringWrites: a write behind the position of concurrent readers is not lost.
func TestSummaryDuringWrites(t *testing.T) {
	s := tenantStore(t, nil)
	pages := idprefix.Range{Type: "page", Prefix: "acme/"}
	summarize := func(sn *Snapshot) idprefix.Summary {
		for {
			links, complete, err := sn.Summarize(pages)
			if err != nil {
				t.Error(err)
			}
			if complete || err != nil {
				return links
			}
		}
	}
	for round := range 30 {
		clear(s.db().summaries.byRange)
		before, guest := snapshot(t, s, 0), fmt.Sprint("guest", round)
		var readers sync.WaitGroup
		for range 2 {
			readers.Go(func() { summarize(before) })
		}
		apply(t, s, &Transaction{Updates: updates(t, Touch, "page:acme/0#viewer@person:"+guest)})
		links := summarize(snapshot(t, s, 0))
		readers.Wait()
		if !links.Matches("viewer", "person", guest) || links.Matches("viewer", "person", "stranger") {
			t.Fatalf("round %d: %q", round, links)
		}
	}
}

func TestSummariesEvictTheLeastRecentlyUsed(t *testing.T) {
	var all summaries
	used := idprefix.Range{Type: "used"}
	all.register(used)
	for i := range maxSummaries + 10 {
		all.register(idprefix.Range{Type: fmt.Sprint(i)})
		if s, _ := all.get(used); s == nil || len(all.byRange) > maxSummaries {
			t.Fatalf("after %d others, there are %d summaries, and the one in use is %v", i, len(all.byRange), s)
		}
	}
}
