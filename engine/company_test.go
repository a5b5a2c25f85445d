package engine_test

import (
	"context"
	"slices"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
)

// TestCompanies checks that the worlds for benchmarks have the described
// properties.
func TestCompanies(t *testing.T) {
	e := portal(t)
	rels := slices.Collect(enginetest.Companies(2))
	seen := map[engine.Relationship]bool{}
	for _, r := range rels {
		if err := engine.Validate(e.Schema, r); err != nil {
			t.Fatal(err)
		}
		if seen[r.Key()] {
			t.Fatalf("%s twice", r)
		}
		seen[r.Key()] = true
	}
	if n := len(rels) / 2; n < enginetest.PerCompany*9/10 || n > enginetest.PerCompany*11/10 {
		t.Errorf("%d relationships a company, about %d are promised", n, enginetest.PerCompany)
	}
	e.Reader = engine.NewMemory(rels...)
	for c := range 2 {
		for _, q := range enginetest.Probes(c) {
			a, err := e.Check(context.Background(), q.Resource, q.Relation, q.Subject)
			if err != nil || a.State != q.Want {
				t.Errorf("company %d, %s: %v %v, want %v", c, q.Name, a.State, err, q.Want)
			}
		}
	}
}

// The portal guards nearly every permission by a company, and some with a wildcard that all companies use.
func TestPortalLookupsIgnoreOtherCompanies(t *testing.T) {
	compiled := portal(t).Schema
	costs := func(companies int) (reads []int) {
		x := graphOnly(slices.Collect(enginetest.Companies(companies))...)
		e := &engine.Engine{Schema: compiled, Reader: x, Now: portal(t).Now}
		for _, p := range enginetest.Probes(0) {
			before := x.reads
			lines(e.LookupResources(t.Context(), p.Resource.Type, p.Relation, p.Subject, ""))
			lines(e.LookupSubjects(t.Context(), p.Resource, p.Relation, "user", "", ""))
			reads = append(reads, x.reads-before)
			clear(x.results)
		}
		return reads
	}
	few := costs(2)
	many := costs(testenv.Size(8, 20))
	for i, p := range enginetest.Probes(0) {
		if many[i] > 2*few[i] {
			t.Errorf("%s: %d reads, and %d with more companies", p.Name, few[i], many[i])
		}
	}
	t.Log(few, many)
}
