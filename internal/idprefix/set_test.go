package idprefix

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func randomID(r *rand.Rand) string {
	parts := []string{"a", "b", "a/", "b_", "/", "-", "*", "é", "\x01", strings.Repeat("x", maxLength-3)}
	var id strings.Builder
	for range 1 + r.IntN(6) {
		id.WriteString(parts[r.IntN(len(parts))])
	}
	return id.String()
}

// TestSet: a set matches every id that was added, consists of their prefixes, and skips no match.
func TestSet(t *testing.T) {
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 0))
		var set Set
		var added, probes []string
		var known []Prefix
		for range r.IntN(3 * maxSet) {
			id := randomID(r)
			set, added, known = set.With(Of(id)), append(added, id), slices.AppendSeq(known, All(id))
			probes = append(probes, id, randomID(r))
		}
		if len(set) > maxSet || slices.ContainsFunc(set, func(p Prefix) bool { return !slices.Contains(known, p) }) {
			t.Fatalf("seed %d: the set is %q", seed, set)
		}
		slices.Sort(probes)
		after := ""
		for _, id := range slices.Compact(probes) {
			want := slices.Contains(added, id) || slices.ContainsFunc(set, func(p Prefix) bool { return strings.HasPrefix(id+end, string(p)) })
			if set.Matches(id) != want || want != slices.ContainsFunc(slices.Collect(All(id)), func(p Prefix) bool { return slices.Contains(set, p) }) {
				t.Fatalf("seed %d: %q should match %q: %t", seed, set, id, want)
			}
			if to, more := set.Skip(after); want && (!more || to >= id || to < after) {
				t.Fatalf("seed %d: %q skips from %q to %q, past %q", seed, set, after, to, id)
			}
			after = id
		}
	}
}

func TestOutsidersKeepATenantsPrefix(t *testing.T) {
	set := Set{Of("admin")}
	for i := range 1000 {
		set = set.With(Of(fmt.Sprintf("globex/%x-%d", i*7919, i)))
	}
	if want := (Set{Of("admin"), "globex/"}); !slices.Equal(set, want) {
		t.Fatalf("%q, want %q", set, want)
	}
	if to, _ := set.Skip("admin"); to < "globex.z" {
		t.Errorf("it skips only to %q", to)
	}
	if to, more := set.Skip("initech/1"); more {
		t.Errorf("it skips to %q, want the end", to)
	}
}
