package engine_test

import (
	"context"
	"flag"
	"fmt"
	"iter"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/idprefix"
	"github.com/pemba-authz/pemba/internal/shapes"
	"github.com/pemba-authz/pemba/internal/testenv"
)

var scannedWorlds = flag.Int("scannedworlds", 1000, "how many random worlds TestScannedWorlds asks")

type indexKey struct {
	objectType string
	asSubject  bool
}

// indexed makes a Reader an engine.Enumerator.
type indexed struct {
	engine.Reader
	ids map[indexKey][]string
}

func withIndex(r engine.Reader, relationships []engine.Relationship) indexed {
	ids := map[indexKey][]string{}
	for _, r := range relationships {
		resources, subjects := indexKey{r.Resource.Type, false}, indexKey{r.Subject.Type, true}
		ids[resources], ids[subjects] = append(ids[resources], r.Resource.ID), append(ids[subjects], r.Subject.ID)
	}
	for key, list := range ids {
		slices.Sort(list)
		ids[key] = slices.Compact(list)
	}
	return indexed{r, ids}
}

func (x indexed) IDs(objectType string, asSubject bool, after string, limit int) ([]string, error) {
	ids := x.ids[indexKey{objectType, asSubject}]
	from, _ := slices.BinarySearch(ids, after+"\x00")
	return slices.Clone(ids[from:min(from+limit, len(ids))]), nil
}

// summarized is also an idprefix.Index.
type summarized struct {
	indexed
	relationships []engine.Relationship
}

func (x summarized) Summarize(of idprefix.Range) (links idprefix.Summary, complete bool, err error) {
	for _, r := range x.relationships {
		from, to := r.Resource, r.Subject.Object
		if of.AsSubject {
			from, to = to, from
		}
		if from.Type == of.Type && of.Prefix.Matches(from.ID) {
			links = links.With(r.Relation, to.Type, idprefix.Of(to.ID))
		}
	}
	return links, true, nil
}

// In a cycle, the parameters that a conditional result names depend on the set at which the walk
// entered it, and so on where a page starts.
var missingParameters = regexp.MustCompile(`conditional \[[^]]+\]`)

// lookUpBoth prints both lookups that a question stands for.
func lookUpBoth(e *engine.Engine, resource engine.Object, relation string, subject engine.Subject, after string) string {
	all := slices.Concat(
		lines(e.LookupResources(context.Background(), resource.Type, relation, subject, after)),
		lines(e.LookupSubjects(context.Background(), resource, relation, subject.Type, subject.Relation, after)))
	return missingParameters.ReplaceAllString(strings.Join(all, "; "), "conditional")
}

// settled returns an engine in which the caveats that fail on stored values hold, or do not.
func settled(e engine.Engine, relationships []engine.Relationship, hold bool) *engine.Engine {
	var kept []engine.Relationship
	for _, r := range relationships {
		if r.Trait != nil && len(r.Trait.Context) > 0 {
			if _, _, err := e.Evaluate(e.Schema.Caveat(r.Trait.Caveat), r.Trait.Context); err != nil {
				if !hold {
					continue
				}
				r.Trait = &engine.Trait{Expires: r.Trait.Expires}
			}
		}
		kept = append(kept, r)
	}
	e.Reader, e.OpenFGA = engine.NewMemory(kept...), false // OpenFGA ignores a tuple that lacks its condition
	return &e
}

// TestScannedWorlds: with the scan, its bounds or the window forced on, a hint changes no result,
// even if the caller reads another page than it announced. The only error that it may avoid is
// that of stored values on which no result depends.
func TestScannedWorlds(t *testing.T) {
	caveats := &cachedCaveats{compiler: caveat.New()}
	same := property{"a page hint changes no result", func(t *trial) error {
		plain := *t.engine
		plain.OpenFGA = t.Seed%4 == 0
		hinted := plain
		hinted.SmallPages()
		hinted.ReadAtOnce(int(t.Seed % 3))
		index := withIndex(plain.Reader, t.Relationships)
		readers := []engine.Reader{summarized{index, t.Relationships}, index, shortPages{plain.Reader, 1 + int(t.Seed%5)}}
		for i, q := range t.Questions[:min(len(t.Questions), 36)] {
			hinted.Reader = readers[i/4%3]
			places := []string{"", q.Resource.ID}
			hinted.Page = engine.PageHint{After: places[i%2], Size: []int{1, 2, 100}[(i+i/12)%3]}
			after := places[i/2%2]
			ask := func(e *engine.Engine) string { return lookUpBoth(e, q.Resource, q.Relation, q.Subject, after) }
			got, want := ask(&hinted), ask(&plain)
			if got == want {
				continue
			}
			if !strings.HasPrefix(want, got) || got != ask(settled(plain, t.Relationships, true)) || got != ask(settled(plain, t.Relationships, false)) {
				return fmt.Errorf("%s after %q, with %+v: %q, want %q", q, after, hinted.Page, got, want)
			}
		}
		return nil
	}}
	for i := range testenv.Size(*scannedWorlds/10, *scannedWorlds) {
		w := newWorld(*seed + uint64(i))
		opened, err := open(w, caveats)
		if err != nil {
			t.Fatal(err)
		}
		if same.fault(opened) != nil {
			report(t, w, same, caveats)
		}
	}
}

func firstOf[R any](n int, results iter.Seq2[R, error]) (page []string) {
	for r, err := range results {
		if page = append(page, fmt.Sprint(r, err)); len(page) == n {
			break
		}
	}
	return page
}

// pageReads returns the reads for the first page of both lookups, with a hint and without.
func pageReads(t *testing.T, shape *shapes.Shape, others []engine.Relationship) (hinted, plain int) {
	t.Helper()
	const size = 20
	all := slices.Concat(shape.Relationships, others)
	e, random := shapeEngine(t, all), rand.New(rand.NewPCG(1, 0))
	e.Reader = withIndex(e.Reader, all)
	for range 5 {
		page, user := shape.Question(random)
		ask := func(hint int, reads *int) []string {
			var resources, subjects engine.LookupCost
			e.Page.Size, e.Cost = hint, &resources
			found := firstOf(size, e.LookupResources(t.Context(), page.Type, "view", user, ""))
			e.Cost = &subjects
			found = append(found, firstOf(size, e.LookupSubjects(t.Context(), page, "view", user.Type, "", ""))...)
			*reads += resources.Finding + resources.Checking + subjects.Finding + subjects.Checking
			return found
		}
		if got, want := ask(size, &hinted), ask(0, &plain); !slices.Equal(got, want) {
			t.Fatalf("%s and %s: %q, want %q", page, user, got, want)
		}
	}
	return hinted, plain
}

// TestFirstPageCost: with ten times the data, a first page takes at most twice the reads.
func TestFirstPageCost(t *testing.T) {
	testenv.Long(t, "it generates two million relationships")
	for _, name := range shapes.Names() {
		small, _ := pageReads(t, shapes.New(name, 1500), nil)
		large, plain := pageReads(t, shapes.New(name, 15000), nil)
		t.Logf("%s: %d reads; with ten times the data %d, and %d without a hint", name, small, large, plain)
		// In drive, results are a small share of all ids, so the scan wins only at larger sizes.
		if sparse := name == "drive"; sparse && large > plain || !sparse && large > 2*small {
			t.Errorf("%s: the cost grows with the data", name)
		}
	}
}

// TestFruitlessScanIsCheap: the ids of another tenant come first, and the Reader has no summaries.
func TestFruitlessScanIsCheap(t *testing.T) {
	hinted, plain := pageReads(t, shapes.New("teams", 3000), shapes.New("company", 1000).Relationships)
	if hinted <= plain || hinted > plain+plain/5 {
		t.Errorf("%d reads with a hint, %d without", hinted, plain)
	}
}

// TestSelectiveExclusionPage: if bans leave one member in a hundred, a page does not collect all.
func TestSelectiveExclusionPage(t *testing.T) {
	const size, teams, people = 20, 100, 60000
	page := engine.Object{Type: "page", ID: "p"}
	var all []engine.Relationship
	for i := range people {
		team := engine.Object{Type: "unit", ID: fmt.Sprint(i % teams)}
		all = append(all, engine.Relationship{Resource: team, Relation: "member", Subject: engine.Subject{Object: engine.Object{Type: "person", ID: fmt.Sprintf("%06d", i)}}})
		for _, relation := range []string{"viewer", "banned"} {
			if i < teams && (i > 0 || relation == "viewer") {
				all = append(all, engine.Relationship{Resource: page, Relation: relation, Subject: engine.Subject{Object: team, Relation: "member"}})
			}
		}
	}
	e := shapeEngine(t, all)
	want := firstOf(size, e.LookupSubjects(t.Context(), page, "view", "person", "", ""))
	e.Page.Size = size
	c, err := e.SubjectCandidates(t.Context(), page, "view", "person", "")
	if err != nil {
		t.Fatal(err)
	}
	if !c.Covers(e.Page) || c.Covers(engine.PageHint{Size: people / teams / 2}) {
		t.Error("the candidates should cover the first page, and not half of all results")
	}
	if got := firstOf(size, c.Results(t.Context(), e, "")); !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}
