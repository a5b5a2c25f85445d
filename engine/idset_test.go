package engine

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// TestIDSets combines random sets with every operator. For each id, listed or not,
// the result must match the operator applied to the two verdicts for the id.
func TestIDSets(t *testing.T) {
	verdicts := []*verdict{nil, outside, unclear, {[]string{"a"}}, {[]string{"b"}}, {[]string{"a", "b"}}}
	set := func(t *rapid.T, name string) *idSet {
		s := &idSet{rest: rapid.SampledFrom(verdicts).Draw(t, name+" of all")}
		if rapid.Bool().Draw(t, name+" is finite") {
			s.rest = outside
		}
		ids := rapid.SliceOfNDistinct(rapid.IntRange(10, 99), 0, 60, rapid.ID[int]).Draw(t, name)
		slices.Sort(ids)
		for _, id := range ids {
			s.list = append(s.list, listed{fmt.Sprint(id), rapid.SampledFrom(verdicts).Draw(t, name+" of one")})
		}
		return s
	}
	rapid.Check(t, func(t *rapid.T) {
		a, b := set(t, "a"), set(t, "b")
		for _, op := range []operator{union, intersection, exclusion, restriction, remainder} {
			got := op.of(a, b)
			if !slices.IsSortedFunc(got.list, func(x, y listed) int { return compareListed(x, y.id) }) {
				t.Fatalf("operator %d: not in order: %v", op, got.list)
			}
			for id := 9; id < 101; id++ {
				id := fmt.Sprint(id)
				if want, got := op.verdict(a.of(id), b.of(id)), got.of(id); text(got) != text(want) {
					t.Fatalf("operator %d: %s of %s, want %s", op, text(got), id, text(want))
				}
			}
		}
	})
}

// TestUnevenUnion joins sets whose sizes differ by orders of magnitude.
func TestUnevenUnion(t *testing.T) {
	verdicts := []*verdict{nil, unclear, {[]string{"a"}}, {[]string{"b"}}}
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		var all []listed
		sets := make([]*idSet, random.IntN(8))
		for i := range sets {
			sets[i] = &idSet{rest: outside}
			for id, gap := 999, 1<<random.IntN(11); ; {
				if id += 1 + random.IntN(gap); id > 1500 {
					break
				}
				sets[i].list = append(sets[i].list, listed{fmt.Sprint(id), verdicts[random.IntN(len(verdicts))]})
			}
			all = append(all, sets[i].list...)
		}
		same := func(a, b listed) bool { return a.id == b.id && text(a.verdict) == text(b.verdict) }
		if got, want := allOf(sets).list, sorted(all); !slices.EqualFunc(got, want, same) {
			t.Fatalf("seed %d: %v, want %v", seed, got, want)
		}
	}
}

// TestVerdicts checks that operators on verdicts give the same results as on
// values.
func TestVerdicts(t *testing.T) {
	values := []value{valueNo, valueYes}
	for _, missing := range [][]string{{"a"}, {"b"}, {"a", "b"}} {
		values = append(values, value{standing: standing{conditional, conditional, closed}, until: never, missing: &missing})
	}
	values = append(values, valueFailed(Relationship{}, fmt.Errorf("no value")))
	for _, a := range values {
		for _, b := range values {
			for name, c := range map[string]struct {
				value   value
				verdict *verdict
			}{
				"or":      {or(a, b), eitherOf(verdictOf(&a), verdictOf(&b))},
				"and":     {and(a, b), bothOf(verdictOf(&a), verdictOf(&b))},
				"and not": {and(a, not(b)), bothOf(verdictOf(&a), verdictOf(&b).opposite())},
			} {
				if got, want := text(c.verdict), text(verdictOf(&c.value)); got != want {
					t.Errorf("%s %s %s: %s, want %s", text(verdictOf(&a)), name, text(verdictOf(&b)), got, want)
				}
			}
		}
	}
}

func text(v *verdict) string {
	if v == unclear {
		return "unclear"
	}
	state, missing := v.state()
	return fmt.Sprint(state, missing)
}
