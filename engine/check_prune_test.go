package engine_test

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/shapes"
	"github.com/pemba-authz/pemba/schema"
)

var prunedWorlds = flag.Int("prunedworlds", 2000, "how many random worlds TestPrunedWorlds asks")

// TestPrunedWorlds is TestWorlds with the search from the subject forced on. A tenth of the
// worlds have all properties; the others those of checks, Until and explanations.
func TestPrunedWorlds(t *testing.T) {
	caveats := &cachedCaveats{compiler: caveat.New()}
	for i := range testenv.Size(*prunedWorlds/20, *prunedWorlds) {
		w, wanted := newWorld(*seed+uint64(i)), properties()
		opened, err := open(w, caveats)
		if err != nil {
			t.Fatal(err)
		}
		if w.Seed/12%10 > 0 {
			wanted = wanted[:3]
		}
		for _, p := range wanted {
			pruned := property{p.name + ", with pruning", func(t *trial) error {
				forced, e := *t, *t.engine
				if e.PruneEarly(w.Seed); w.Seed/4%2 == 0 {
					e.Reader = shortPages{e.Reader, 1 + int(w.Seed/8%2)}
				}
				forced.engine = &e
				return p.holds(&forced)
			}}
			if pruned.fault(opened) != nil {
				report(t, w, pruned, caveats)
			}
		}
	}
}

func shapeEngine(t *testing.T, relationships []engine.Relationship) *engine.Engine {
	t.Helper()
	s, err := schema.Compile(shapes.Schema, schema.Options{Caveats: caveat.New()})
	if err != nil {
		t.Fatal(err)
	}
	return &engine.Engine{Schema: s, Reader: shortPages{engine.NewMemory(relationships...), 512}}
}

// TestShapesCost: with ten times the data, checks and explanations take at most twice the reads.
func TestShapesCost(t *testing.T) {
	questions := testenv.Size(5, 40)
	for _, name := range shapes.Names() {
		cost := func(n int) (reads int) {
			shape, random := shapes.New(name, n), rand.New(rand.NewPCG(*seed, 0))
			e := shapeEngine(t, shape.Relationships)
			topDown := *e
			topDown.TopDown, e.Limits.Reads = true, 2000
			for range questions {
				page, user := shape.Question(random)
				got, checkErr := e.Check(t.Context(), page, "view", user)
				explained, _, explainErr := e.Explain(t.Context(), page, "view", user)
				want, err := topDown.Check(t.Context(), page, "view", user)
				if err := errors.Join(err, checkErr, explainErr); err != nil || got.State != want.State || explained.State != want.State {
					t.Fatalf("%s for %s: %v, explained %v, want %v: %v", page, user, got.State, explained.State, want.State, err)
				}
				reads += got.Reads
			}
			return reads / questions
		}
		n := testenv.Size(300, 1000)
		small, large := cost(n), cost(10*n)
		t.Logf("%s: %d reads, and %d with ten times the data", name, small, large)
		if large > 2*small || large > 200 || large > 80 && name != "joiners" { // there, no side is small
			t.Errorf("%s: the cost grows with the data", name)
		}
	}
}

// TestSmallerSide lets either side grow while the other stays, at sizes around every threshold.
func TestSmallerSide(t *testing.T) {
	cost := func(shared, joined int) int {
		var world []engine.Relationship
		for i := range shared {
			world = append(world, relationship(t, "page:p#viewer@unit:u%d#member", 2*i))
		}
		for i := range joined {
			world = append(world, relationship(t, "unit:u%d#member@person:ana", 2*i+1))
		}
		e, q := shapeEngine(t, world), relationship(t, "page:p#view@person:ana")
		denied, err := e.Check(t.Context(), q.Resource, q.Relation, q.Subject)
		e.Reader = engine.Overlay(e.Reader, []engine.Relationship{relationship(t, "page:p#viewer@unit:z#member"), relationship(t, "unit:z#member@person:ana")})
		granted, err2 := e.Check(t.Context(), q.Resource, q.Relation, q.Subject)
		if err := errors.Join(err, err2); err != nil || denied.State != engine.No || granted.State != engine.Yes {
			t.Fatalf("%d and %d teams: %v, and with a common one %v: %v", shared, joined, denied.State, granted.State, err)
		}
		return max(denied.Reads, granted.Reads)
	}
	for _, small := range []int{1, 16, 17, 32, 33, 100, 513} {
		for _, large := range []int{600, 6000} {
			if up, down := cost(large, small), cost(small, large); max(up, down) > 8*small+40 {
				t.Errorf("sides of %d and %d: %d reads if the subject's is the smaller, else %d", small, large, up, down)
			}
		}
	}
}

// TestDepthIsDistance compares checks in random knots of groups with a breadth-first search.
func TestDepthIsDistance(t *testing.T) {
	random := rand.New(rand.NewPCG(*seed, 0))
	for range testenv.Size(30, 300) {
		groups := 5 + random.IntN(400)
		world, inner := []engine.Relationship{}, map[int][]int{}
		for i := range 3 * groups {
			inner[i/3] = append(inner[i/3], random.IntN(groups))
			world = append(world, relationship(t, "unit:%d#member@unit:%d#member", i/3, inner[i/3][i%3]),
				relationship(t, "unit:elsewhere%d#member@person:joiner", i)) // too many to prune by
		}
		distance, furthest := map[int]int{0: 0}, 0
		for queue := []int{0}; len(queue) > 0; queue = queue[1:] {
			furthest = queue[0]
			for _, g := range inner[furthest] {
				if _, seen := distance[g]; !seen {
					distance[g], queue = distance[furthest]+1, append(queue, g)
				}
			}
		}
		e := shapeEngine(t, append(world, relationship(t, "unit:%d#member@person:member", furthest), relationship(t, "unit:%d#member@person:contractor[on_site]", furthest)))
		e.Limits.Depth = distance[furthest]
		for user, want := range map[string]engine.State{"member": engine.Yes, "contractor": engine.Conditional, "outsider": engine.No, "joiner": engine.No} {
			q := relationship(t, "unit:0#member@person:%s", user)
			got, err := e.Check(t.Context(), q.Resource, q.Relation, q.Subject)
			_, root, err2 := e.Explain(t.Context(), q.Resource, q.Relation, q.Subject)
			if err := errors.Join(err, err2); err != nil || got.State != want || root.State != want {
				t.Fatalf("%s of %d groups within %d hops: %v, explained %v: %v", user, groups, e.Limits.Depth, got.State, root.State, err)
			}
		}
		q := relationship(t, "unit:0#member@person:member")
		if found, err := gather(e.LookupSubjects(t.Context(), q.Resource, "member", "person", "", "")); err != nil || len(found) != 2 {
			t.Fatalf("the members of %d groups: %v, %v", groups, found, err)
		}
		if e.Limits.Depth--; e.Limits.Depth > 0 {
			_, err := e.Check(t.Context(), q.Resource, q.Relation, q.Subject)
			if _, ok := errors.AsType[*engine.DepthError](err); !ok {
				t.Fatalf("a member beyond the limit: %v", err)
			}
		}
	}
}

// TestRemediesOfWideDenials: pruning must not hide the groups that would grant.
func TestRemediesOfWideDenials(t *testing.T) {
	var world []engine.Relationship
	for i := range 5000 {
		world = append(world, relationship(t, "page:p#viewer@unit:%d#member", i))
	}
	e, q := shapeEngine(t, world), relationship(t, "page:p#view@person:ana")
	_, steps, err := e.Explain(t.Context(), q.Resource, q.Relation, q.Subject)
	remedies, err2 := e.Remedies(t.Context(), q.Resource, q.Relation, q.Subject, steps, 2)
	if err := errors.Join(err, err2); err != nil || len(remedies) != 2 || fmt.Sprint(remedies[1][0].Relationship) != "unit:0#member@person:ana" {
		t.Errorf("%v, %v", remedies, err)
	}
}

// TestGrantInKnotIsExplained: in groups that all contain each other, the explanation is the
// shortest path.
func TestGrantInKnotIsExplained(t *testing.T) {
	q := relationship(t, "unit:77#member@person:ana")
	world := []engine.Relationship{q}
	for i := range 100 * 100 {
		world = append(world, relationship(t, "unit:%d#member@unit:%d#member", i/100, i%100))
	}
	_, step, err := shapeEngine(t, world).Explain(t.Context(), engine.Object{Type: "unit", ID: "0"}, "member", q.Subject)
	length := 0
	for ; len(step.Steps) > 0; length++ {
		step = step.Steps[len(step.Steps)-1]
	}
	if err != nil || length != 3 || !step.Stored || *step.Relationship != q {
		t.Errorf("after %d steps, the explanation ends with %+v: %v", length, step, err)
	}
}

// TestLongDenialKeepsItsCause: the ban comes after more steps than an explanation keeps.
func TestLongDenialKeepsItsCause(t *testing.T) {
	ban := relationship(t, "unit:out#member@person:ana")
	world := []engine.Relationship{ban, relationship(t, "page:69#viewer@person:ana"), relationship(t, "page:69#banned@unit:out#member")}
	for i := range 70 * 70 {
		world = append(world, relationship(t, "page:%d#parent@page:%d", i/70, i%70))
	}
	e := suspensionEngine(t)
	e.Reader = engine.NewMemory(world...)
	var shows func(s *engine.Step) bool
	shows = func(s *engine.Step) bool {
		return s.Stored && *s.Relationship == ban || slices.ContainsFunc(s.Steps, shows)
	}
	a, root, err := e.Explain(t.Context(), engine.Object{Type: "page", ID: "0"}, "passed", ban.Subject)
	if err != nil || a.State != engine.No || !shows(root) {
		t.Errorf("%v (%v), want a denial that shows %s", a.State, err, ban)
	}
}

// Members may have different thresholds, but must agree on whether a guard exceeds its limit of reads.
func TestGuardsIgnoreThresholds(t *testing.T) {
	s := compile(t, `definition user {}
		definition group { relation member: user }
		definition doc { relation viewer: group#member }`)
	doc := engine.Object{Type: "doc", ID: "a"}
	var stored []engine.Relationship
	for i := range 20 {
		members := engine.Subject{Object: engine.Object{Type: "group", ID: fmt.Sprint(i)}, Relation: "member"}
		stored = append(stored, engine.Relationship{Resource: doc, Relation: "viewer", Subject: members})
	}
	for _, guard := range []bool{false, true} {
		e := &engine.Engine{Schema: s, Reader: engine.NewMemory(stored...), RejectCycles: guard}
		reads := func() int {
			answer, err := e.Check(t.Context(), doc, "viewer", engine.Subject{Object: engine.Object{Type: "user", ID: "ana"}})
			if err != nil {
				t.Fatal(err)
			}
			return answer.Reads
		}
		usual := reads()
		e.PruneEarly(0)
		if lowered := reads(); (lowered == usual) != guard {
			t.Errorf("guard %t: %d reads by default, and %d with low thresholds", guard, usual, lowered)
		}
	}
}
