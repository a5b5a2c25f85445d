package store

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"iter"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/graph"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
)

var (
	graphWorlds = flag.Uint64("graph-worlds", 0, "how many random worlds TestGraphWorlds asks; 0 means 500, or 60 with -short")
	graphSeed   = flag.Uint64("graph-seed", 1, "the seed of the first of them; the others follow")
)

// TestGraphWorlds compares random worlds with the reference evaluator. Each reaches the graph by
// one of several paths, and is read at one of several ages. Subtests are named by their first seed,
// which repeats them.
func TestGraphWorlds(t *testing.T) {
	count, perStore := *graphWorlds, testenv.Size[uint64](30, 250)
	if count == 0 {
		count = 2 * perStore
	}
	for first, end := *graphSeed, *graphSeed+count; first < end && !t.Failed(); first += perStore {
		t.Run(fmt.Sprint(first), func(t *testing.T) {
			r := &worldRig{graphRig: newGraphRig(t)}
			defer func() {
				if t.Failed() {
					t.Log(r.world)
				}
			}()
			r.Store = open(t, r.setup)
			events := []func(){r.restarted, r.loaded, r.compacted, r.rebuilt, r.replayed}
			events = slices.Insert(events, 0, r.restored) // it needs an empty store
			for i := range min(perStore, end-first) {
				r.begin(first + i)
				if every := perStore / 15; i%every == 0 && len(events) > 0 { // early, while the history is short
					events[0]()
					events = events[1:]
					r.exact()
					r.askAt(0, true)
					continue
				}
				r.arrive()
				r.read()
			}
			r.closeWithoutLeaks()
		})
	}
}

type worldRig struct {
	*graphRig
	*rand.Rand
	world  enginetest.World
	stored []engine.Relationship

	granted bool // an answer of the last ask needed relationships
}

func (r *worldRig) begin(seed uint64) {
	generate := enginetest.NewWorld
	if seed%3 == 0 {
		generate = enginetest.NewFailingWorld
	}
	r.world, r.Rand = generate(seed), rand.New(rand.NewPCG(seed, 4))
	r.become(nil)
	apply(r.t, r.Store, &Transaction{Schema: &r.world.Schema})
}

// become replaces the stored relationships in one revision.
func (r *worldRig) become(all []engine.Relationship) {
	tx, seen := &Transaction{}, map[engine.Relationship]bool{}
	for i, one := range slices.Concat(all, r.stored) {
		u := Update{Touch, one}
		if i >= len(all) {
			u = Update{Delete, one.Key()}
		}
		if !seen[one.Key()] {
			tx.Updates, seen[one.Key()] = append(tx.Updates, u), true
		}
	}
	r.stored = all
	apply(r.t, r.Store, tx)
}

func (r *worldRig) finish() { r.become(r.world.Relationships) }

// disturb stores the world with some other resources and expirations.
func (r *worldRig) disturb() {
	all := slices.Clone(r.world.Relationships)
	for i := range all {
		switch one := &all[i]; {
		case i == 0:
			one.Resource.ID += fmt.Sprint("-", r.Head())
		case r.IntN(5) == 0:
			one.Resource.ID = all[r.IntN(len(all))].Resource.ID
		case one.Trait != nil && !one.Trait.Expires.IsZero() && r.IntN(2) == 0:
			trait := *one.Trait
			trait.Expires = r.world.Now.Add(time.Duration(r.IntN(3)-1) * time.Hour)
			one.Trait = &trait
		}
	}
	r.become(all)
}

// arrive leaves the world in the delta, in the base, or in both.
func (r *worldRig) arrive() {
	switch r.IntN(5) {
	case 0:
		r.finish()
	case 1:
		r.finish()
		r.merge()
	case 2:
		r.behind()
	default:
		r.disturb()
		at, finish := []string{"writing", "written", "caught up"}[r.IntN(3)], sync.OnceFunc(r.finish)
		must(r.t, r.mergeWith(func(step string) {
			if step == at {
				finish()
			}
		}))
	}
}

// behind leaves the file behind the head.
func (r *worldRig) behind() {
	r.disturb()
	r.merge()
	r.finish()
}

func (r *worldRig) restarted() {
	r.behind()
	r.restart(func() {})
	r.expect(0, 0)
}

func (r *worldRig) rebuilt() {
	r.finish()
	r.restart(func() { must(r.t, os.RemoveAll(filepath.Join(r.setup.Dir, graphDir))) })
	r.expect(1, 0)
}

// replayed opens the store before the revision of its file.
func (r *worldRig) replayed() {
	state, half := r.State(), r.world.Relationships[len(r.world.Relationships)/2:]
	r.finish()
	r.become(half)
	r.merge()
	must(r.t, r.Close())
	r.Store, r.stored = openAt(r.t, r.setup, state), nil
	r.finish()
	r.askAt(0, false)
	r.become(half)
	r.finish()
	r.expect(0, 0)
}

func (r *worldRig) restored() {
	must(r.t, fillWith(r.t, r.Store, r.world.Relationships))
	r.stored = r.world.Relationships
}

func (r *worldRig) loaded() {
	r.behind()
	state, dump := dumpOf(r.t, r.Store)
	sn := snapshot(r.t, r.Store, 0)
	if r.disturb(); r.IntN(2) == 0 {
		r.merge() // the file no longer fits the dump
	}
	must(r.t, r.Load(r.t.Context(), state, bytes.NewReader(dump)))
	r.stored = r.world.Relationships
	r.ask(sn, func() {})
}

func (r *worldRig) compacted() {
	r.disturb()
	r.retiring.Wait() // it reads step
	r.step = func(step string) {
		if step == "copied" {
			r.behind()
		}
	}
	must(r.t, r.Compact(r.t.Context()))
}

// read asks at the head, or at a revision whose view is retained, rewound or missing.
func (r *worldRig) read() {
	rev, age := r.Head(), r.IntN(8)
	for range []int{rigVersions, rigVersions, 1, 1, 0, 0, 0, 0}[age] {
		r.disturb()
	}
	if age < 4 && r.IntN(2) == 0 {
		r.merge()
	}
	r.askAt(rev, age != 0 || r.IntN(2) == 0)
}

func (r *worldRig) askAt(rev Revision, onGraph bool) {
	before, sn := r.Stats().Cache, snapshot(r.t, r.Store, rev)
	if !onGraph {
		r.ask(sn, func() {}) // it may rewind by itself, in the middle of a request
		return
	}
	if sn.graph.View() == nil {
		const enough = 1 << 12
		sn.graph.Missed(enough)
		must(r.t, sn.graph.Rewind(r.t.Context().Err, math.MaxInt64))
		before.Misses += enough
	}
	must(r.t, graphOf(r.t, sn).Verify(r.scan))
	countdown := r.IntN(12)
	r.ask(sn, func() {
		if countdown--; countdown == 0 {
			r.become(nil)
			r.merge()
		}
	})
	if after := r.Stats().Cache; after.Misses != before.Misses || after.Hits == before.Hits && r.granted {
		r.t.Fatalf("the graph did not serve all reads: %+v, then %+v", before, after)
	}
}

// scan yields the world unsorted, which suffices for Verify. The database has many deleted keys.
func (r *worldRig) scan(graph.Direction) iter.Seq2[*graph.Change, error] {
	return func(yield func(*graph.Change, error) bool) {
		for _, one := range r.world.Relationships {
			value, err := encodeTrait(one.Trait)
			if c := graphChange(&one, value, false); !yield(&c, err) {
				return
			}
		}
	}
}

// ask closes the snapshot. It calls interrupt between and during requests.
func (r *worldRig) ask(sn *Snapshot, interrupt func()) {
	defer sn.Close()
	compiled, err := sn.Schema()
	must(r.t, err)
	ref, err := r.world.Reference()
	must(r.t, err)
	x := examiner{r.t, ref, interrupt, &engine.Engine{
		Schema: compiled, Reader: sn, Now: r.world.Now, Context: r.world.Context, Limits: engine.Limits{Depth: 1000},
		Pause: func(context.Context) error { interrupt(); return nil },
	}}
	questions := r.world.Questions[:min(len(r.world.Questions), 30)]
	later, laterRef := r.later(ref)
	for _, q := range questions {
		a, err := x.engine.Check(r.t.Context(), q.Resource, q.Relation, q.Subject)
		got := x.outcome(a.State, err)
		if want := x.want(q); got != want && (got != enginetest.Failed || want != enginetest.Cycle) { // above a cycle, a caveat may still be the cause
			r.t.Fatalf("%s: %s, want %s", q, got, want)
		}
		if err == nil && (a.Until.IsZero() || a.Until.After(later)) && laterRef.Check(q.Resource, q.Relation, q.Subject) != got {
			r.t.Fatalf("%s: %s until %s, but not at %s", q, got, a.Until, later)
		}
	}
	granted := slices.DeleteFunc(slices.Clone(questions), func(q enginetest.Question) bool { return x.want(q) == enginetest.No })
	r.granted = slices.ContainsFunc(granted, func(q enginetest.Question) bool { return q.Resource != q.Subject.Object })
	for _, q := range slices.Concat(granted[:min(len(granted), 2)], questions[max(len(questions)-1, 0):]) {
		x.resources(q)
		x.subjects(q)
	}
	if g := r.Stats().Graph; g.Failures > 0 {
		r.t.Fatalf("%+v", g)
	}
}

// later returns the reference at the time of a random future expiration, if there is one.
func (r *worldRig) later(now *enginetest.Reference) (time.Time, *enginetest.Reference) {
	w := r.world
	for _, i := range r.Perm(len(w.Relationships)) {
		if trait := w.Relationships[i].Trait; trait != nil && trait.Expires.After(w.Now) {
			w.Now = trait.Expires
			ref, err := w.Reference()
			must(r.t, err)
			return w.Now, ref
		}
	}
	return w.Now, now
}

// examiner compares lookups with the reference.
type examiner struct {
	t         *testing.T
	ref       *enginetest.Reference
	interrupt func()
	engine    *engine.Engine
}

func (x examiner) want(q enginetest.Question) enginetest.Outcome {
	return x.ref.Check(q.Resource, q.Relation, q.Subject)
}

func (x examiner) outcome(s engine.State, err error) enginetest.Outcome {
	o, err := enginetest.Answered(s, err)
	if err != nil {
		x.t.Fatal(err)
	}
	return o
}

// listing is what a lookup returned.
type listing struct {
	outcomes map[string]enginetest.Outcome
	last     string
	failed   bool
}

func (x examiner) add(l *listing, id string, s engine.State, err error) {
	x.interrupt()
	o := x.outcome(s, err)
	if l.failed = err != nil; l.failed {
		return
	}
	if id <= l.last {
		x.t.Fatalf("%q comes after %q", id, l.last)
	}
	l.outcomes[id], l.last = o, id
}

// compare asks the reference with each object in place of varied, which points into q.
func (x examiner) compare(l *listing, q *enginetest.Question, varied *engine.Object) {
	ids := append(x.ref.Objects(varied.Type), varied.ID)
	for id := range l.outcomes {
		if id != engine.Wildcard {
			ids = append(ids, id)
		}
	}
	for _, varied.ID = range ids {
		got, listed := l.outcomes[varied.ID]
		if !listed {
			got = l.outcomes[engine.Wildcard]
		}
		want := x.want(*q)
		if want > enginetest.Yes && l.failed {
			want = enginetest.No
		}
		if got != want {
			x.t.Fatalf("%s: %s in the lookup of %s, want %s: %+v", q, got, varied.Type, want, l)
		}
	}
}

func (x examiner) resources(q enginetest.Question) {
	l := &listing{outcomes: map[string]enginetest.Outcome{}}
	for r, err := range x.engine.LookupResources(x.t.Context(), q.Resource.Type, q.Relation, q.Subject, "") {
		x.add(l, r.ID, r.State, err)
	}
	x.compare(l, &q, &q.Resource)
}

func (x examiner) subjects(q enginetest.Question) {
	l := &listing{outcomes: map[string]enginetest.Outcome{}}
	for r, err := range x.engine.LookupSubjects(x.t.Context(), q.Resource, q.Relation, q.Subject.Type, q.Subject.Relation, "") {
		x.add(l, r.ID, r.State, err)
		for _, excluded := range r.Excluded {
			l.outcomes[excluded.ID] = x.outcome(excluded.State, nil)
		}
	}
	x.compare(l, &q, &q.Subject.Object)
}
