package engine_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/schema"
)

// contextualAgrees supplies a part of a world with the request. Some relationships are on both
// sides, or have an expired twin on the other.
func contextualAgrees(t *trial) error {
	random := rand.New(rand.NewPCG(t.Seed, 2))
	var stored, contextual []engine.Relationship
	for _, r := range t.Relationships {
		expired := r
		expired.Trait = &engine.Trait{Expires: t.Now.Add(-time.Hour)}
		switch random.IntN(8) {
		case 0, 1:
			contextual = append(contextual, r)
		case 2:
			stored = append(stored, r)
			contextual = append(contextual, r, r)
		case 3:
			stored = append(stored, r)
			contextual = append(contextual, expired)
		case 4:
			stored = append(stored, expired)
			contextual = append(contextual, r)
		default:
			stored = append(stored, r)
		}
	}
	var reader engine.Reader = engine.NewMemory(stored...)
	if random.IntN(3) > 0 {
		reader = newIndexed(stored...)
	}
	var err error
	with := t.with(func(e *engine.Engine) {
		e.Reader = reader
		_, err = e.AddContextual(contextual)
	})
	return errors.Join(err, checkerAgrees(with.with(func(e *engine.Engine) { e.Tune(random) })), resourcesAgree(with), filtersAgree(with))
}

// TestContextualOnlyAdds gives one key every combination of a stored and two contextual traits.
// The reference has the three relationships in separate relations, joined by a union.
func TestContextualOnlyAdds(t *testing.T) {
	const allowed = "user | user with holds | user with divides | user with expiration"
	s, err := schema.Compile(fmt.Sprintf(`use expiration
caveat holds(value bool) { value }
caveat divides(by int) { 1 / by == 1 }
definition user {}
definition doc {
	relation one: %[1]s
	relation two: %[1]s
	relation three: %[1]s
	relation reader: user
	permission any_of = one + two + three
	permission not_one = reader - one
	permission none_of = reader - any_of
}`, allowed), schema.Options{Caveats: caveat.New()})
	if err != nil {
		t.Fatal(err)
	}
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	traits := []string{
		"", `[holds:{"value":true}]`, `[holds:{"value":false}]`, "[holds]", `[divides:{"by":0}]`,
		"[expiration:2029-01-01T00:00:00Z]", "[expiration:2031-01-01T00:00:00Z]", "absent",
	}
	relationship := func(relation, trait string) []engine.Relationship {
		if trait == "absent" {
			return nil
		}
		r, err := engine.ParseRelationship("doc:a#" + relation + "@user:ana" + trait)
		if err != nil {
			t.Fatal(err)
		}
		return []engine.Relationship{r}
	}
	answer := func(e *engine.Engine, permission string) string {
		a, err := e.Check(t.Context(), engine.Object{Type: "doc", ID: "a"}, permission, engine.Subject{Object: engine.Object{Type: "user", ID: "ana"}})
		return fmt.Sprint(a.State, err != nil)
	}
	reader := relationship("reader", "")
	for i := range len(traits) * len(traits) * len(traits) {
		stored, first, second := traits[i%8], traits[i/8%8], traits[i/64]
		for _, values := range []map[string]any{nil, {"value": true}, {"value": false}} {
			reference := &engine.Engine{Schema: s, Now: now, Context: values}
			reference.Reader = engine.NewMemory(slices.Concat(reader, relationship("one", stored), relationship("two", first), relationship("three", second))...)
			e := &engine.Engine{Schema: s, Now: now, Context: values, Reader: newIndexed(slices.Concat(reader, relationship("one", stored))...)}
			if _, err := e.AddContextual(slices.Concat(relationship("one", first), relationship("one", second))); err != nil {
				t.Fatal(err)
			}
			got := []string{answer(e, "one"), answer(e, "not_one")}
			if want := []string{answer(reference, "any_of"), answer(reference, "none_of")}; !slices.Equal(got, want) {
				t.Errorf("stored %q, contextual %q and %q, context %v: got %q, want %q", stored, first, second, values, got, want)
			}
		}
	}
}
