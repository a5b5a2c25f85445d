package engine_test

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
	"github.com/pemba-authz/pemba/schema"
)

var setWorlds = flag.Int("setworlds", 400, "how many random worlds TestPermissionSets follows")

// TestPermissionSets follows random sets of random worlds through random transactions:
// the rows that DiffSets says have changed make the rows computed before those computed
// anew, and a join over them says what the reference says.
func TestPermissionSets(t *testing.T) {
	caveats := &cachedCaveats{compiler: caveat.New()}
	var seen setCensus
	for i := range testenv.Size(*setWorlds/4, *setWorlds) {
		w := enginetest.NewWorld(*seed + uint64(i))
		if err := followWorld(t.Context(), w, caveats, &seen); err != nil {
			small := enginetest.Shrink(w, func(w enginetest.World) bool {
				return followWorld(t.Context(), w, caveats, &setCensus{}) != nil
			})
			t.Fatalf("world %d: %v\n\nsmaller: %v\n%s", w.Seed, err, followWorld(t.Context(), small, caveats, &seen), small)
		}
	}
	if testing.Short() { // some of the following are too rare for so few worlds
		return
	}
	if seen.changes == 0 || seen.links == 0 || seen.conditional == 0 || seen.wildcards == 0 || seen.exceptions == 0 {
		t.Errorf("these worlds show too little: %+v", seen)
	}
}

// setCensus counts what was compared.
type setCensus struct{ changes, links, conditional, wildcards, exceptions int }

// moment is the state of a world at some time.
type moment struct {
	relationships map[engine.Relationship]*engine.Trait
	now           time.Time
}

func (m moment) list() (out []engine.Relationship) {
	for r, trait := range m.relationships {
		r.Trait = trait
		out = append(out, r)
	}
	slices.SortFunc(out, engine.Relationship.Compare)
	return out
}

func (m moment) objects() map[engine.Object]bool {
	out := map[engine.Object]bool{}
	for r := range m.relationships {
		out[r.Resource] = true
		if !r.Subject.IsWildcard() {
			out[r.Subject.Object] = true
		}
	}
	return out
}

// following is a world whose sets are followed.
type following struct {
	*trial
	random   *rand.Rand
	follow   []*schema.Relation
	subjects []*schema.Type
	plan     *engine.SetPlan
	page     int                 // the length of the reader's pages; 0: lists are whole
	resolved *engine.Resolved    // nil: not kept
	found    engine.Relationship // up to whose resource resolved sets were looked for
	all      bool                // … and everywhere
	pacing   *uint64             // for PruneEarly; nil: the default

	maxResolved *int // nil: the default
}

// hurry takes the paths for large data.
func (f *following) hurry(variant uint64) {
	f.pacing = &variant
}

// newFollowing chooses what is followed; nil if there is nothing.
func newFollowing(t *trial, random *rand.Rand) *following {
	f := &following{trial: t, random: random}
	for _, typ := range t.schema.Types() {
		if len(typ.Members) == 0 && (len(f.subjects) == 0 || random.IntN(2) == 0) || len(typ.Members) > 0 && random.IntN(6) == 0 {
			f.subjects = append(f.subjects, typ)
		}
		for _, r := range typ.Members {
			if random.IntN(4) == 0 {
				f.follow = append(f.follow, r)
			}
		}
	}
	if len(f.follow) == 0 || len(f.subjects) == 0 {
		return nil
	}
	f.plan = engine.NewSetPlan(t.schema, f.follow, f.subjects)
	switch t.Seed % 5 {
	case 0:
	case 1:
		f.plan = f.plan.WithDerivedSets()
	default:
		f.plan = f.plan.WithStableRestrictions()
	}
	if t.Seed%2 == 0 {
		f.hurry(t.Seed / 2)
		f.page = int(t.Seed / 6 % 2)
	}
	if random.IntN(3) > 0 {
		f.resolved = engine.NewResolved()
	}
	return f
}

func (f *following) reader(m moment) *engine.SetReader {
	objects := m.objects()
	var reader engine.Reader = engine.NewMemory(m.list()...)
	if len(objects)%3 > 0 { // so the two sides of a change may differ in their evaluator
		reader = newIndexed(m.list()...)
	}
	if f.page > 0 {
		reader = shortPages{reader, f.page}
	}
	r := &engine.SetReader{
		Plan: f.plan,
		Engine: &engine.Engine{
			Schema: f.schema, Reader: reader, Now: m.now, Context: f.Context,
			Limits: engine.Limits{Depth: 1000},
		},
		Mentioned: func(o engine.Object) (bool, error) { return objects[o], nil },
	}
	if f.pacing != nil {
		r.Engine.PruneEarly(*f.pacing)
		r.Engine.OwnThresholds().MaxOneByOne = 0
	}
	if f.maxResolved != nil {
		r.Engine.OwnThresholds().MaxResolved = *f.maxResolved
	}
	return r
}

func rowsOf(ctx context.Context, r *engine.SetReader, m moment) (engine.SetRows, error) {
	rows := engine.NewSetRows()
	for o := range m.objects() {
		if err := r.Rows(ctx, o, rows); err != nil {
			return rows, err
		}
	}
	return rows, nil
}

// followWorld follows some sets of a world through random transactions.
func followWorld(ctx context.Context, w enginetest.World, caveats *cachedCaveats, seen *setCensus) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("panic: %v", r)
		}
	}()
	t, bad := open(w, caveats)
	if bad != nil {
		return nil
	}
	random := rand.New(rand.NewPCG(w.Seed, 77))
	f := newFollowing(t, random)
	if f == nil {
		return nil
	}
	pool := variantsOf(random, w)
	at := moment{map[engine.Relationship]*engine.Trait{}, w.Now.Add(-2 * time.Hour)}
	for _, r := range w.Relationships {
		if random.IntN(4) > 0 {
			at.relationships[r.Key()] = r.Trait
		}
	}
	reader := f.reader(at)
	rows, err := rowsOf(ctx, reader, at)
	if err != nil {
		return err
	}
	if err := cmp.Or(f.compare(at, rows, seen), f.comparePages(ctx, at, rows)); err != nil {
		return fmt.Errorf("at first: %w", err)
	}
	for range 8 {
		if err := f.findResolved(ctx, at); err != nil {
			return err
		}
		next, changed := f.transaction(at, pool)
		after := f.reader(next)
		after.Resolved = f.resolved
		changes, err := engine.DiffSets(ctx, reader, after, changed)
		if err == nil {
			err = f.answers(ctx, reader, after, rows, changes, at, next)
		}
		if err == nil {
			err = f.apply(ctx, rows, changes, next)
		}
		if err == nil {
			err = f.compare(next, rows, seen)
		}
		if err != nil {
			return fmt.Errorf("following %v, after %v at %s: %w", f.follow, changed, next.now.Format(time.TimeOnly), err)
		}
		seen.changes += changes.Len()
		at, reader = next, after
	}
	return nil
}

// findResolved looks at some more of the objects that have relationships.
func (f *following) findResolved(ctx context.Context, at moment) error {
	if f.resolved == nil || f.all {
		return nil
	}
	reader := f.reader(at)
	reader.Resolved = f.resolved
	for _, r := range at.list() { // ordered by object
		if f.random.IntN(20) == 0 {
			return nil
		}
		if object := (engine.Relationship{Resource: r.Resource}); object.Compare(f.found) > 0 {
			f.found = object
			if err := reader.FindResolved(ctx, r.Resource); err != nil {
				return err
			}
		}
	}
	f.all = true
	f.resolved.Complete()
	return nil
}

// transaction writes and deletes some relationships, and lets time pass. It returns all
// that changed, what expired included.
func (f *following) transaction(at moment, pool []engine.Relationship) (next moment, changed []engine.Relationship) {
	next = moment{maps.Clone(at.relationships), at.now}
	if f.random.IntN(3) == 0 {
		next.now = at.now.Add([]time.Duration{time.Hour, 2 * time.Hour, 2*time.Hour + 1, 30 * time.Hour}[f.random.IntN(4)])
	}
	for range f.random.IntN(4) {
		if len(pool) == 0 {
			break
		}
		r := pool[f.random.IntN(len(pool))]
		if _, there := next.relationships[r.Key()]; there && f.random.IntN(3) > 0 {
			delete(next.relationships, r.Key())
		} else {
			next.relationships[r.Key()] = r.Trait
		}
		changed = append(changed, r.Key())
	}
	for r, trait := range at.relationships {
		if trait.Alive(at.now) != trait.Alive(next.now) {
			changed = append(changed, r)
		}
	}
	return next, changed
}

// apply changes the rows and compares them with rows computed anew.
func (f *following) apply(ctx context.Context, rows engine.SetRows, changes engine.SetChanges, next moment) error {
	for k, c := range changes.Members {
		if was, had := rows.Members[k]; had != c.Had || had && was != c.Before {
			return fmt.Errorf("%v in %s was %v %s before, not %v %s", k.Member, k.Set, had, was, c.Had, c.Before)
		}
	}
	for k, c := range changes.Links {
		if was, had := rows.Links[k]; had != c.Had || had && was != c.Before {
			return fmt.Errorf("%s in %s was %v %s before, not %v %s", k.Child, k.Parent, had, was, c.Had, c.Before)
		}
	}
	rows.Apply(changes)
	want, err := rowsOf(ctx, f.reader(next), next)
	if err == nil && (!maps.Equal(rows.Members, want.Members) || !maps.Equal(rows.Links, want.Links)) {
		err = fmt.Errorf("the rows are\n%v\nbut computed anew\n%v", notIn(want, rows), notIn(rows, want))
	}
	return err
}

// notIn returns the rows that others do not have.
func notIn(others, rows engine.SetRows) (out []string) {
	for k, v := range rows.Members {
		if other, ok := others.Members[k]; !ok || v != other {
			out = append(out, fmt.Sprintf("%v in %s: %s", k.Member, k.Set, v))
		}
	}
	for k, v := range rows.Links {
		if other, ok := others.Links[k]; !ok || v != other {
			out = append(out, fmt.Sprintf("%s in %s: %s", k.Child, k.Parent, v))
		}
	}
	slices.Sort(out)
	return out
}

// joined answers as a join over the rows does: whether a subject is in a followed set.
func joined(s engine.SetRows, set engine.SetRef, subject engine.Object) engine.State {
	member := func(set engine.SetRef) engine.State {
		if state, ok := s.Members[engine.MemberRow{Set: set, Member: subject}]; ok {
			return state
		}
		return s.Members[engine.MemberRow{Set: set, Member: engine.Object{Type: subject.Type, ID: engine.Wildcard}}]
	}
	best := member(set)
	for l, state := range s.Links {
		if l.Parent == set {
			best = max(best, min(state, member(l.Child)))
		}
	}
	return best
}

// compare demands that a join over the rows says what the reference says.
func (f *following) compare(at moment, rows engine.SetRows, seen *setCensus) error {
	w := f.World
	w.Relationships, w.Now = at.list(), at.now
	reference, err := w.Reference()
	if err != nil {
		return err
	}
	seen.links += len(rows.Links)
	for k, s := range rows.Members {
		if k.Member.ID == engine.Wildcard {
			seen.wildcards++
		}
		if s == engine.No {
			seen.exceptions++
		}
	}
	for _, r := range f.follow {
		for o := range at.objects() {
			if o.Type != r.Type.Name {
				continue
			}
			for _, typ := range f.subjects {
				for _, id := range append(reference.Objects(typ.Name), enginetest.Nowhere) {
					subject := engine.Object{Type: typ.Name, ID: id}
					want := reference.Check(o, r.Name, engine.Subject{Object: subject})
					got := joined(rows, engine.SetRef{Object: o, Relation: r.Name}, subject)
					if want == enginetest.Conditional {
						seen.conditional++
					}
					if want != enginetest.Cycle && outcome(got) != want {
						return fmt.Errorf("%s#%s@%s: the join says %s, want %s", o, r.Name, subject, got, want)
					}
				}
			}
		}
	}
	return nil
}

// variantsOf returns relationships that the schema allows: those of the world, with
// other ids and other contexts.
func variantsOf(random *rand.Rand, w enginetest.World) []engine.Relationship {
	ids := map[string][]string{}
	for _, r := range w.Relationships {
		ids[r.Resource.Type] = append(ids[r.Resource.Type], r.Resource.ID)
		if !r.Subject.IsWildcard() {
			ids[r.Subject.Type] = append(ids[r.Subject.Type], r.Subject.ID)
		}
	}
	pool := slices.Clone(w.Relationships)
	for _, r := range w.Relationships {
		r.Resource.ID = ids[r.Resource.Type][random.IntN(len(ids[r.Resource.Type]))]
		if !r.Subject.IsWildcard() {
			r.Subject.ID = ids[r.Subject.Type][random.IntN(len(ids[r.Subject.Type]))]
		}
		if r.Trait != nil && random.IntN(2) == 0 {
			trait := *r.Trait
			trait.Context = nil
			r.Trait = &trait
		}
		pool = append(pool, r)
	}
	return pool
}
