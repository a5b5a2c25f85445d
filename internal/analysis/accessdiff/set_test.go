package accessdiff

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv"
)

func TestAlgebraAgreesWithArrays(t *testing.T) {
	type sample struct {
		set
		want [700]bool
	}
	random, g := rand.New(rand.NewPCG(testenv.Seed(t), 0)), newAlgebra(20)
	var samples [8]sample
	hashes := make([]uint64, len(samples[0].want))
	for n := range hashes {
		hashes[n] = random.Uint64()
	}
	for range 5000 {
		a, b, c := samples[random.IntN(8)], samples[random.IntN(8)], sample{}
		var numbers []uint32
		op, span, density := random.IntN(6), random.IntN(len(c.want)), 1<<random.IntN(8)
		for n := range c.want {
			x, y := a.want[n], b.want[n]
			if c.want[n] = []bool{x && y, x || y, x && !y, !x, n < span && random.IntN(density) == 0}[min(op, 4)]; c.want[n] {
				numbers = append(numbers, uint32(n))
			}
		}
		c.set = []set{g.and(a.set, b.set), g.or(a.set, b.set), g.minus(a.set, b.set), a.not(), g.setOf(numbers...)}[min(op, 4)]
		var listed []uint32
		for n, want := range c.want {
			if c.has(uint32(n)) != want {
				t.Fatalf("operation %d: wrong membership of %d", op, n)
			} else if want != c.complement {
				listed = append(listed, uint32(n))
			}
		}
		hash := func(n uint32) uint64 { return hashes[n] }
		if m := c.listed; !slices.Equal(slices.Collect(m.all), listed) || m.len() != len(listed) || m.fingerprint(hash) != hashOf(slices.Values(listed), hash) {
			t.Fatalf("operation %d: got %+v, want %v", op, m, listed)
		}
		var union subjectUnion
		x, y := set{listed: a.listed}, set{listed: c.listed}
		if x != nobody && y != nobody && int(union.add(x)+union.add(y)) != g.or(x, y).listed.len() {
			t.Fatalf("operation %d: wrong size of the union with its operand", op)
		}
		samples[random.IntN(8)] = c
	}
}

// checkTally counts the listed differences one by one.
func checkTally(tally *Tally, found map[pair]Difference) error {
	texts := map[string][]string{}
	add := func(key string, values ...any) { texts[key] = append(texts[key], fmt.Sprintln(values...)) }
	distinct := func(key ...any) uint64 { return uint64(len(sortedSet(texts[fmt.Sprint(key...)]))) }
	for p, d := range found {
		name, kind := Name{p.resource.Type, p.permission}, Name{p.subject.Type, p.subject.Relation}
		add(name.String(), p.resource, p.subject, outcomeOf(d.Before), outcomeOf(d.After), d.Exceptions)
		add(fmt.Sprint(name, d.Kind), p)
		add(fmt.Sprint(name, " subjects"), p.subject)
		add(fmt.Sprint(name, " resources"), p.resource)
		add(fmt.Sprint(d.Kind, kind, p.subject.IsWildcard()), p.subject)
		add(fmt.Sprint(d.Kind, kind, p.subject.IsWildcard(), " resources"), p.resource)
		add(fmt.Sprint(d.Kind, kind, p.subject.IsWildcard(), " permissions"), name)
	}
	for _, c := range tally.Counts() {
		if c.Differences != [...]uint64{0, distinct(c.Name, Gained), distinct(c.Name, Lost), distinct(c.Name, Unsure)} ||
			c.Subjects != distinct(c.Name, " subjects") || c.Resources != distinct(c.Name, " resources") {
			return fmt.Errorf("wrong counts for %s", c)
		}
		for _, other := range tally.Counts() {
			if slices.Equal(sortedSet(texts[c.String()]), sortedSet(texts[other.String()])) != (c.Fingerprint == other.Fingerprint) {
				return fmt.Errorf("wrong fingerprints for %s %q and %s %q", c, texts[c.String()], other, texts[other.String()])
			}
		}
	}
	for _, x := range tally.Totals() {
		if n, _ := x.Subjects(1); max(n, 1) != distinct(x.Kind, x.Subject, x.Everybody) || x.Everybody != (n == 0) ||
			x.Resources != distinct(x.Kind, x.Subject, x.Everybody, " resources") || uint64(len(x.Permissions())) != distinct(x.Kind, x.Subject, x.Everybody, " permissions") {
			return fmt.Errorf("wrong total for %s", x.Subject)
		}
	}
	return nil
}
