package engine_test

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"weak"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
)

const plannedSchema = `
definition user {}
definition folder {
	relation viewer: user
}
definition doc {
	relation parent: folder
	relation viewer: user
	relation banned: user
	relation unrelated: user
	permission view = (viewer + parent->viewer) - banned
}`

func TestPlanSurvivesUnrelatedKinds(t *testing.T) {
	x := newIndexed(relationship(t, "folder:f#viewer@user:jo"), relationship(t, "doc:a#viewer@user:jo"))
	e := engine.Engine{Schema: compile(t, plannedSchema)}
	ask := engine.PlanProbe(t.Context(), &e)
	plans := []any{nil} // they stay in memory
	step := func(what string, wantPlan int, want engine.State, doc string, contextual ...string) {
		t.Helper()
		e.Reader = x
		for _, text := range contextual {
			e.Reader = engine.Overlay(e.Reader, []engine.Relationship{relationship(t, "%s", text)})
		}
		plan, got := ask(engine.Object{Type: "doc", ID: doc}, "view", engine.Subject{Object: engine.Object{Type: "user", ID: "jo"}})
		if !slices.Contains(plans, plan) {
			plans = append(plans, plan)
		}
		if number := slices.Index(plans, plan); got != want || number != wantPlan {
			t.Errorf("%s: %v by plan %d, want %v by plan %d", what, got, number, want, wantPlan)
		}
	}
	step("at first", 1, engine.Yes, "a")
	step("a contextual kind", 2, engine.Yes, "b", "doc:b#parent@folder:f")
	step("that kind again", 2, engine.Yes, "c", "doc:c#parent@folder:f")
	step("another kind with the same number", 3, engine.No, "a", "doc:a#banned@user:jo")
	step("without it", 1, engine.Yes, "a")
	x.write(false, relationship(t, "doc:a#unrelated@user:jo"), relationship(t, "aaa:a#unrelated@user:jo"))
	step("an unrelated kind", 1, engine.Yes, "a")
	step("a contextual kind with a new number", 2, engine.Yes, "b", "doc:b#parent@folder:f")
	x.merge()
	step("new numbers", 1, engine.Yes, "a")
	x.write(false, relationship(t, "doc:a#banned@user:jo"))
	step("a kind that the plan omits", 4, engine.No, "a")
}

func TestCachesReleaseSchemas(t *testing.T) {
	var all []engine.Relationship
	for i := range 20 {
		all = append(all, relationship(t, "doc:%d#parent@folder:f", i), relationship(t, "folder:f#viewer@user:%d", i))
	}
	x := newIndexed(all...)
	var schemas []weak.Pointer[schema.Relation]
	for i := range 100 {
		e := engine.Engine{Schema: compile(t, plannedSchema), Reader: x, Page: engine.PageHint{Size: 2}}
		schemas = append(schemas, weak.Make(e.Schema.Relation("doc", "view")))
		user := engine.Subject{Object: engine.Object{Type: "user", ID: fmt.Sprint(i % 20)}}
		if a, err := e.Check(t.Context(), engine.Object{Type: "doc", ID: "1"}, "view", user); err != nil || a.State != engine.Yes {
			t.Fatal(a, err)
		}
		for _, err := range e.LookupResources(t.Context(), "doc", "view", user, "") {
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	runtime.GC() // a second collection would also empty the pool of evaluators
	kept := slices.DeleteFunc(schemas, func(p weak.Pointer[schema.Relation]) bool { return p.Value() == nil })
	if len(kept) > 25 || len(x.results) < 100 { // each pooled evaluator keeps its last one
		t.Errorf("%d of 100 schemas are in memory, with %d cached results", len(kept), len(x.results))
	}
}
