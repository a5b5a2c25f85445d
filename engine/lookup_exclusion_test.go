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
	"github.com/pemba-authz/pemba/internal/testenv"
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

// TestExclusionsAgreeWithChecks uses so few groups that most are on both sides of an exclusion.
func TestExclusionsAgreeWithChecks(t *testing.T) {
	const ids = 4
	kinds := []string{
		"unit:%d#member@person:%d", "unit:%d#member@person:%d[on_site]", "unit:%d#member@unit:%d#member", "unit:%d#member@unit:%d#member[on_site]",
		"page:%d#parent@page:%d", "page:%d#viewer@person:%d", "page:%d#viewer@unit:%d#member", "page:%d#owner@unit:%d#member",
		"page:%d#banned@unit:%d#member", "page:%d#banned@unit:%d#member[on_site]", "page:%d#banned@unit:%d#member[expiration:1970-01-01T00:00:01Z]",
		"page:%d#pardoned@person:%d", "page:%d#pardoned@unit:%d#member",
	}
	e, page := suspensionEngine(t), engine.Object{Type: "page", ID: "0"}
	for world := range uint64(testenv.Size(200, *prunedWorlds)) {
		random := rand.New(rand.NewPCG(*seed, world))
		all := make([]engine.Relationship, 40)
		for i := range all {
			all[i] = relationship(t, kinds[random.IntN(len(kinds))], random.IntN(ids), random.IntN(ids))
		}
		e.Tune(random)
		e.Reader, e.Context = newIndexed(all...), []map[string]any{nil, {"office": true}, {"office": false}}[world%3]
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

// TestExclusionsReportInvalidContext: subtracting a group must not hide a mistake in the request.
func TestExclusionsReportInvalidContext(t *testing.T) {
	all := []engine.Relationship{
		relationship(t, "page:p#viewer@unit:0#member"), relationship(t, "page:p#banned@unit:0#member"), relationship(t, "unit:0#member@person:ana[on_site]"),
	}
	e := suspensionEngine(t)
	e.Reader, e.Context["office"] = newIndexed(all...), "yes"
	e.Tune(rand.New(rand.NewPCG(*seed, 0)))
	if got := lines(e.LookupSubjects(t.Context(), all[0].Resource, "view", "person", "", "")); len(got) != 1 || !strings.Contains(got[0], "on_site") {
		t.Errorf("%q, want the error of the caveat", got)
	}
}
