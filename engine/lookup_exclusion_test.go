package engine_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/schema"
)

const suspensionSchema = `
use expiration
caveat on_site(office bool) { office }
definition person {}
definition unit {
	relation member: person | person with on_site | unit#member | unit#member with on_site
}
definition page {
	relation parent: page
	relation viewer: person | unit#member
	relation owner: person | unit#member
	relation banned: unit#member | unit#member with on_site | unit#member with expiration
	relation pardoned: person | unit#member
	relation public: person:*
	permission open = (viewer + public) - banned
	permission blocked = banned + parent->blocked
	permission view = viewer - banned
	permission inherited = (viewer + parent->inherited) - blocked
	permission passed = (viewer + parent->passed) - banned
	permission owned = (viewer - banned) + owner
	permission lenient = viewer - (banned - pardoned)
	permission both = (viewer - (banned & owner)) - pardoned
	permission nested = (view - (blocked - (pardoned - owner))) - (owner - parent->view)
	permission guest = viewer - (viewer & owner)
}`

func suspensionEngine(t *testing.T) *engine.Engine {
	t.Helper()
	s, err := schema.Compile(suspensionSchema, schema.Options{Caveats: caveat.New()})
	if err != nil {
		t.Fatal(err)
	}
	return &engine.Engine{Schema: s, Now: time.Unix(1000, 0), Page: engine.PageHint{Size: 100}, Context: map[string]any{"office": true}}
}

// TestSuspendedCompanyCost: the reads of a page do not depend on the size of a group that is both
// granted and banned.
func TestSuspendedCompanyCost(t *testing.T) {
	cost := func(teams int) (reads int) {
		all := []engine.Relationship{
			relationship(t, "page:p#viewer@unit:0#member"), relationship(t, "page:p#banned@unit:0#member"),
			relationship(t, "page:p#viewer@person:auditor"), relationship(t, "page:p#viewer@person:m1"), relationship(t, "page:p#viewer@person:support"),
		}
		for i := 1; i < teams; i++ {
			all = append(all, relationship(t, "unit:%d#member@unit:%d#member", (i-1)/30, i), relationship(t, "unit:%d#member@person:m%d", i, i))
		}
		e := suspensionEngine(t)
		e.Reader = withIndex(shortPages{engine.NewMemory(all...), 512}, all)
		for _, permission := range []string{"view", "inherited", "owned", "lenient", "open"} {
			e.Cost = &engine.LookupCost{}
			got := subjectStates(t, e, all[0].Resource, permission)
			if want := []string{fmt.Sprint("auditor", engine.Yes), fmt.Sprint("support", engine.Yes)}; !slices.Equal(got, want) {
				t.Fatalf("%s: %q, want %q", permission, got, want)
			}
			reads += e.Cost.Finding + e.Cost.Checking
		}
		return reads
	}
	if small, large := cost(3000), cost(30000); large > 2*small {
		t.Errorf("%d reads, and %d with ten times the teams", small, large)
	}
}

func subjectStates(t *testing.T, e *engine.Engine, page engine.Object, permission string) (all []string) {
	t.Helper()
	for r, err := range e.LookupSubjects(t.Context(), page, permission, "person", "", "") {
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, fmt.Sprint(r.ID, r.State))
	}
	return all
}

// TestSurvivorsAgreeWithChecks uses so few groups that most are on both sides of an exclusion.
func TestSurvivorsAgreeWithChecks(t *testing.T) {
	const ids = 4
	kinds := []string{
		"unit:%d#member@person:%d", "unit:%d#member@person:%d[on_site]", "unit:%d#member@unit:%d#member", "unit:%d#member@unit:%d#member[on_site]",
		"page:%d#parent@page:%d", "page:%d#viewer@person:%d", "page:%d#viewer@unit:%d#member", "page:%d#owner@unit:%d#member",
		"page:%d#banned@unit:%d#member", "page:%d#banned@unit:%d#member[on_site]", "page:%d#banned@unit:%d#member[expiration:1970-01-01T00:00:01Z]",
		"page:%d#pardoned@person:%d", "page:%d#pardoned@unit:%d#member",
	}
	e, page := suspensionEngine(t), engine.Object{Type: "page", ID: "0"}
	e.SmallPages()
	for world := range uint64(*scannedWorlds) {
		random := rand.New(rand.NewPCG(*seed, world))
		all := make([]engine.Relationship, 40)
		for i := range all {
			all[i] = relationship(t, kinds[random.IntN(len(kinds))], random.IntN(ids), random.IntN(ids))
		}
		e.Reader, e.Context = withIndex(engine.NewMemory(all...), all), []map[string]any{nil, {"office": true}, {"office": false}}[world%3]
		for _, permission := range []string{"view", "inherited", "owned", "lenient", "both", "guest", "nested", "passed"} {
			var want []string
			for i := range ids {
				person := engine.Subject{Object: engine.Object{Type: "person", ID: fmt.Sprint(i)}}
				a, err := e.Check(t.Context(), page, permission, person)
				if err != nil {
					t.Fatal(err)
				}
				if a.State != engine.No {
					want = append(want, fmt.Sprint(person.ID, a.State))
				}
			}
			if got := subjectStates(t, e, page, permission); !slices.Equal(got, want) {
				t.Fatalf("%s with %v in %v: %q, want %q", permission, e.Context, all, got, want)
			}
		}
	}
}

// TestSurvivorsReportInvalidContext: skipping a group must not hide a mistake in the request.
func TestSurvivorsReportInvalidContext(t *testing.T) {
	all := []engine.Relationship{
		relationship(t, "page:p#viewer@unit:0#member"), relationship(t, "page:p#banned@unit:0#member"), relationship(t, "unit:0#member@person:ana[on_site]"),
	}
	e := suspensionEngine(t)
	e.Reader, e.Context["office"] = withIndex(engine.NewMemory(all...), all), "yes"
	e.SmallPages()
	if got := lines(e.LookupSubjects(t.Context(), all[0].Resource, "view", "person", "", "")); len(got) != 1 || !strings.Contains(got[0], "on_site") {
		t.Errorf("%q, want the error of the caveat", got)
	}
}
