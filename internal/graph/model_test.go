package graph

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv"
)

// model is the set of relationships that a view must have. Its keys have no trait.
type model map[Change]Trait

func (m model) with(changes []Change) model {
	next := maps.Clone(m)
	for _, c := range changes {
		key := Change{Kind: c.Kind, Resource: c.Resource, Subject: c.Subject}
		if next[key] = c.Trait; c.Deleted {
			delete(next, key)
		}
	}
	return next
}

func (m model) sorted(d Direction) []Change {
	byKey := make(map[string]Change, len(m))
	for c, trait := range m {
		from, to := c.ends(d)
		c.Trait = trait
		byKey[strings.Join([]string{from.typ, from.id, c.Relation, to.typ, c.SubjectRelation, to.id}, "\x00")] = c
	}
	all := make([]Change, 0, len(m))
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		all = append(all, byKey[key])
	}
	return all
}

func (m model) scan(d Direction) iter.Seq2[*Change, error] {
	return func(yield func(*Change, error) bool) {
		all := m.sorted(d)
		for i := range all {
			if !yield(&all[i], nil) {
				return
			}
		}
	}
}

type buffer struct{ bytes.Buffer }

func (b *buffer) Bytes() ([]byte, error) { return b.Buffer.Bytes(), nil }

func written(t *testing.T, write func(Output, Stamp) error) *View {
	t.Helper()
	var out buffer
	at := Stamp{7, [2]uint64{1<<64 - 1, 3}}
	writeErr := write(&out, at)
	b, err := Load(out.Buffer.Bytes())
	if err = cmp.Or(writeErr, err); err != nil || b.Stamp != at {
		t.Fatalf("the base lacks its stamp: %v", err)
	}
	return b.View()
}

func built(t *testing.T, m model) *View { return builtWithin(t, m.scan, 1<<30) }

func builtWithin(t *testing.T, scan Scan, memory int64) *View {
	return written(t, func(out Output, at Stamp) error { return Build(out, at, scan, memory) })
}

func merged(t *testing.T, v *View) *View {
	return written(t, func(out Output, at Stamp) error { return v.Merge(out, at) })
}

// trial makes random changes, and compares views with models.
type trial struct {
	*testing.T
	*rand.Rand
	shape
}

type shape struct{ types, relations, resources, subjects, batch, steps int }

var typeNames = []string{"doc", "doc/x", "a"}

func (t trial) id(n int) string {
	i := t.IntN(n)
	return fmt.Sprint(i) + strings.Repeat("-long", i%4)
}

func (t trial) changes(m model, n int) []Change {
	stored, deletes := m.sorted(Down), t.IntN(4)
	all := make([]Change, n)
	for i := range all {
		c := Change{
			Kind:     Kind{typeNames[t.IntN(t.types)], t.id(t.relations), typeNames[t.IntN(t.types)], []string{"", "", "member"}[t.IntN(t.types)]},
			Resource: t.id(t.resources), Subject: t.id(t.subjects),
		}
		if len(stored) > 0 && t.IntN(2) == 0 {
			c = stored[t.IntN(len(stored))]
		}
		c.Trait, c.Deleted = []Trait{"", "", "", "x", Trait(t.id(50))}[t.IntN(5)], len(m) > 0 && t.IntN(3) < deletes
		all[i] = c
	}
	return all
}

type edge struct {
	id    string
	trait Trait
}

func edgesOf(v *View, row Row) (all []edge) {
	for row.Next() {
		for _, n := range row.Nodes {
			all = append(all, edge{v.ID(n), row.Trait})
		}
	}
	return all
}

func idsOf(v *View, typ, after string) (ids []string) {
	for s := range v.Spans(typ, after) {
		for n := s.First; n < s.End; n++ {
			ids = append(ids, v.ID(n))
		}
	}
	return ids
}

func (t trial) compare(v *View, m model) {
	t.Helper()
	if err := v.Verify(m.scan); err != nil {
		t.Fatal(err)
	}
	for d := Down; d <= Up; d++ {
		for rest := m.sorted(d); len(rest) > 0; {
			first := rest[0]
			start, _ := first.ends(d)
			var want []edge
			for ; len(rest) > 0 && rest[0].Kind == first.Kind; rest = rest[1:] {
				from, to := rest[0].ends(d)
				if from != start {
					break
				}
				want = append(want, edge{to.id, rest[0].Trait})
			}
			t.compareRow(v, d, first, want)
		}
	}
	t.compareObjects(v)
}

func (t trial) compareRow(v *View, d Direction, first Change, want []edge) {
	from, to := first.ends(d)
	kind, _ := v.Kind(first.Kind)
	var row Row
	row.Open(v, d, v.Find(from.typ, from.id), kind)
	if got := edgesOf(v, row); !slices.Equal(got, want) || row.MaxLen() < len(want) {
		t.Fatalf("row %d of %v: %v with MaxLen %d, want %v", d, first, got, row.MaxLen(), want)
	}
	for range 1 + min(len(want)/4, 20) {
		id := []string{t.id(t.subjects), want[t.IntN(len(want))].id}[t.IntN(2)]
		i, stored := slices.BinarySearchFunc(want, id, func(e edge, id string) int { return cmp.Compare(e.id, id) })
		if trait, ok := row.Find(v.Find(to.typ, id)); ok != stored || ok && trait != want[i].trait {
			t.Fatalf("row %d of %v: Find(%s) = %q, %v", d, first, id, trait, ok)
		}
		if stored {
			i++
		}
		if row.Seek(id); !slices.Equal(edgesOf(v, row), want[i:]) {
			t.Fatalf("row %d of %v after %s: %v, want %v", d, first, id, edgesOf(v, row), want[i:])
		}
	}
}

func (t trial) compareObjects(v *View) {
	total := 0
	for _, typ := range typeNames {
		ids, after := idsOf(v, typ, ""), t.id(t.subjects)
		for i, id := range ids {
			if n := v.Find(typ, id); n == None || v.ID(n) != id || i > 0 && ids[i-1] >= id {
				t.Fatalf("%s:%s is unknown or out of order", typ, id)
			}
		}
		total += len(ids)
		if got := idsOf(v, typ, after); !slices.Equal(got, slices.DeleteFunc(ids, func(id string) bool { return id <= after })) {
			t.Fatalf("%s after %s: %v", typ, after, got)
		}
	}
	if total != v.Len() {
		t.Fatalf("the spans have %d of %d nodes", total, v.Len())
	}
}

// run compares all views only at the end, so that later changes have had a chance to disturb them.
func (t trial) run() (last *View) {
	views, models := []*View{Empty()}, []model{{}}
	keep := func(v *View, m model) { views, models = append(views, v), append(models, m) }
	v, m := views[0], models[0]
	for step := range t.steps {
		changes := t.changes(m, 1+t.batch>>(step%5*2))
		v, m = v.Apply(changes), m.with(changes)
		keep(v, m)
		if step%2 == 1 {
			i := t.IntN(len(views))
			t.compareObjects(views[i]) // fills the order that views share
			private := t.changes(models[i], 20)
			keep(views[i].Overlay(private), models[i].with(private))
		}
		if step == 0 || step == t.steps-1 || t.IntN(8) == 0 {
			both := []*View{merged(t.T, v), built(t.T, m)}
			if a, b := both[0].base, both[1].base; !slices.Equal(a.Types, b.Types) || len(a.Kinds) != len(b.Kinds) {
				t.Fatalf("merged: %v, %v; built: %v, %v", a.Types, a.Kinds, b.Types, b.Kinds)
			}
			keep(both[0], m)
			keep(both[1], m)
			t.compareRows(both[1].base, builtWithin(t.T, m.scan, 0).base)
			v = both[t.IntN(2)]
		}
	}
	for _, i := range t.Perm(len(views)) {
		t.compare(views[i], models[i])
	}
	return v
}

func TestModel(t *testing.T) {
	seed := testenv.Seed(t)
	for name, s := range map[string]shape{
		"tiny":       {types: 2, relations: 1, resources: 3, subjects: 3, batch: 20, steps: 200},
		"sparse":     {types: 3, relations: 2, resources: 200, subjects: 200, batch: 100, steps: 20},
		"many kinds": {types: 3, relations: 40, resources: 2, subjects: 3, batch: 200, steps: 12},
		"long rows":  {types: 1, relations: 1, resources: 2, subjects: 1500, batch: 2 * fanOut * fanOut, steps: 8},
	} {
		t.Run(name, func(t *testing.T) {
			for round := range testenv.Size[uint64](1, 10) {
				trial{t, rand.New(rand.NewPCG(seed, round)), s}.run()
			}
		})
	}
}

func TestSeveralBlocks(t *testing.T) {
	s := shape{types: 2, relations: 1, resources: 1 << 20, subjects: 1 << 20, batch: testenv.Size(10_000, 40_000), steps: 2}
	if v := (trial{t, rand.New(rand.NewPCG(testenv.Seed(t), 0)), s}).run(); v.Len() <= blockNodes {
		t.Errorf("only %d nodes", v.Len())
	}
}

func members(n int, prefix string, trait Trait, deleted bool) (all []Change) {
	for i := range n {
		all = append(all, Change{Kind{"doc", "viewer", "a", ""}, "d", fmt.Sprint(prefix, i), trait, deleted})
	}
	return all
}

func TestReadsDoNotVisitHistory(t *testing.T) {
	const n = 50
	v := built(t, model{}.with(members(n, "u", "", false)))
	for round := range 100 {
		guest := fmt.Sprint("guest", round, "-")
		v = v.Apply(members(n, "u", Trait(fmt.Sprint(round)), false)).Apply(members(n, guest, "", false)).Apply(members(n, guest, "", true))
		var row Row
		if row.Open(v, Down, v.Find("doc", "d"), 0); row.MaxLen() != 2*n || v.delta.len() != 2*n {
			t.Fatalf("round %d: the row has %d entries, and the delta %d", round, row.MaxLen(), v.delta.len())
		}
	}
	if v = v.Apply(members(n, "u", "", false)); v.delta != nil {
		t.Errorf("%d entries are left, although nothing differs from the base", v.delta.len())
	}
	if got := merged(t, v).Len(); got != n+1 {
		t.Errorf("%d nodes after a merge", got)
	}
}

func TestVerifyFindsDifferences(t *testing.T) {
	m := model{}.with(members(3, "u", "", false))
	for _, changes := range [][]Change{members(1, "u", "", true), members(1, "u", "x", false), members(1, "v", "", false)} {
		if err := built(t, m).Apply(changes).Verify(m.scan); !errors.Is(err, ErrMismatch) {
			t.Errorf("after %v: %v", changes, err)
		}
	}
}

func TestDamagedBase(t *testing.T) {
	v := built(t, model{}.with(members(3, "u", "x", false)))
	data := v.base.data
	for i := range data {
		_, truncated := Load(data[:i])
		data[i] ^= 1
		if _, flipped := Load(data); truncated == nil || flipped == nil {
			t.Fatalf("at byte %d: truncated: %v; flipped: %v", i, truncated, flipped)
		}
		data[i] ^= 1
	}
	slots := v.base.blocks[0].slots
	for i := range slots {
		slots[i] = 1<<16 - 1
	}
	if Guard(func() { v.Find("doc", "d") }) == nil {
		t.Error("a hash table without a free slot is accepted")
	}
	if err := v.Merge(new(buffer), Stamp{}); !errors.Is(err, ErrMismatch) {
		t.Errorf("merging a damaged base: %v", err)
	}
}
