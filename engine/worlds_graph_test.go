package engine_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/graph"
	"github.com/pemba-authz/pemba/internal/lib/thresholds"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
	"github.com/pemba-authz/pemba/schema"
)

// indexed is a Reader with a graph. It is not safe for concurrent use.
type indexed struct {
	engine.Reader
	view    *graph.View
	results map[uint64]any
	reads   int

	rewound    bool
	cacheLimit int64 // 0 for none
}

func (x *indexed) GraphSource(any) graph.Source         { return x }
func (x *indexed) View() *graph.View                    { return x.view }
func (x *indexed) Count(reads int)                      { x.reads += reads }
func (x *indexed) Thresholds() *thresholds.Evaluator    { return &thresholds.Default().Evaluator }
func (x *indexed) Discard(cause error)                  { panic(cause.Error()) }
func (x *indexed) Cached(key uint64) any                { return x.results[key] }
func (x *indexed) Seen(uint64) bool                     { return true }
func (x *indexed) Cache(key uint64, value any, _ int64) { x.results[key] = value }

func (x *indexed) Kept(key uint64) any                 { return x.results[key] }
func (x *indexed) Keep(key uint64, value any, _ int64) { x.results[key] = value }

func (x *indexed) CacheLimit() int64                { return cmp.Or(x.cacheLimit, math.MaxInt64) }
func (x *indexed) Rewind(func() error, int64) error { return nil }
func (x *indexed) Rewound() bool                    { return x.rewound }

// IDs implements engine.Enumerator.
func (x *indexed) IDs(objectType string, asSubject bool, after string, limit int) (ids []string, _ error) {
	for _, r := range x.Reader.(*engine.Memory).All() {
		object := r.Resource
		if asSubject {
			object = r.Subject.Object
		}
		if object.Type == objectType && object.ID > after {
			ids = append(ids, object.ID)
		}
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	return ids[:min(len(ids), limit)], nil
}

func (x *indexed) write(deleted bool, all ...engine.Relationship) {
	var changes []graph.Change
	for _, r := range all {
		trait, _, err := (*graph.TraitFields)(r.Trait).Encode()
		if err != nil {
			panic(err)
		}
		changes = append(changes, graph.Change{
			Kind:     graph.Kind{Type: r.Resource.Type, Relation: r.Relation, SubjectType: r.Subject.Type, SubjectRelation: r.Subject.Relation},
			Resource: r.Resource.ID, Subject: r.Subject.ID, Trait: graph.Trait(trait), Deleted: deleted,
		})
	}
	x.view = x.view.Apply(changes)
}

func (x *indexed) merge() {
	var out bytes.Buffer
	if err := x.view.Merge(&out, graph.Stamp{}); err != nil {
		panic(err)
	}
	base, err := graph.Load(out.Bytes())
	if err != nil {
		panic(err)
	}
	x.view = base.View()
}

// newIndexed has all relationships in its base.
func newIndexed(all ...engine.Relationship) *indexed {
	x := &indexed{Reader: engine.NewMemory(all...), view: graph.Empty(), results: map[uint64]any{}}
	x.write(false, all...)
	x.merge()
	return x
}

// scattered reaches the relationships by way of others, so that the delta inserts, replaces and
// removes edges.
func scattered(all []engine.Relationship, random *rand.Rand) *indexed {
	var earlier []engine.Relationship
	for _, r := range all {
		switch random.IntN(5) {
		case 0:
			r.Trait = nil
		case 1:
			r.Resource.ID = all[random.IntN(len(all))].Resource.ID
		case 2, 3:
			continue
		}
		earlier = append(earlier, r)
	}
	x := newIndexed(earlier...)
	x.Reader = engine.NewMemory(all...)
	x.write(true, earlier...)
	for _, i := range random.Perm(len(all)) {
		if x.write(false, all[i]); random.IntN(2*len(all)) == 0 {
			x.merge()
		}
	}
	return x
}

// with returns the trial with a changed copy of its engine.
func (t *trial) with(change func(*engine.Engine)) *trial {
	other, e := *t, *t.engine
	change(&e)
	other.engine = &e
	return &other
}

// onGraph returns the trial with a graph, and in some worlds with an overlay.
func (t *trial) onGraph() (*trial, *indexed) {
	random := rand.New(rand.NewPCG(t.Seed, 1))
	private := max(0, random.IntN(len(t.Relationships)+1)-len(t.Relationships)*3/4)
	x := scattered(t.Relationships[private:], random)
	g := t.with(func(e *engine.Engine) {
		e.Reader = x
		if private > 0 {
			e.Reader = engine.Overlay(x, t.Relationships[:private])
		}
		e.Tune(random)
		e.Page.Size = random.IntN(3)
		x.rewound = random.IntN(2) == 0
		x.cacheLimit = []int64{0, 16<<10 + 60}[random.IntN(2)] // room for a key and a few ids
	})
	g.onIndex = true
	return g, x
}

func graphAgrees(t *trial) error {
	g, x := t.onGraph()
	for _, holds := range []func(*trial) error{checkAgrees, untilHolds, limitsHold, resourcesAgree, filtersAgree, subjectsAgree, cyclesRejected, checkerAgrees} {
		if err := holds(g); err != nil {
			return err
		}
	}
	for _, change := range []func(*engine.Engine){
		func(*engine.Engine) {},
		func(e *engine.Engine) { e.OpenFGA = true },
		func(e *engine.Engine) { e.Now = e.Now.AddDate(10, 0, 0) },
		func(e *engine.Engine) { e.Now = e.Now.AddDate(-10, 0, 0) },
		func(e *engine.Engine) { e.Context = nil },
	} {
		for i, q := range t.Questions[:min(len(t.Questions), few)] {
			between := func() {}
			if i == 0 {
				between = x.merge
			}
			got, want := answersTo(g.with(change).engine, q, between), answersTo(t.with(change).engine, q, func() {})
			if !slices.EqualFunc(got, want, t.sameAnswer) {
				return fmt.Errorf("%s: on the graph %q, by the walk %q", q, got, want)
			}
		}
	}
	x.view = nil // the walk now scans for pages and races operands, with or without cached candidates
	if t.Seed%2 == 0 {
		clear(x.results)
	}
	if err := errors.Join(resourcesAgree(g), filtersAgree(g), subjectsAgree(g)); err != nil {
		return fmt.Errorf("without the graph: %w", err)
	}
	return nil
}

var missingParameters = regexp.MustCompile(`conditional \[[^\]]*\]`)

// sameAnswer ignores which parameters are missing if there may be a cycle: there the walk's list
// depends on where it entered.
func (t *trial) sameAnswer(a, b string) bool {
	return a == b || t.recursive() && missingParameters.ReplaceAllString(a, "") == missingParameters.ReplaceAllString(b, "")
}

// recursive reports whether the schema allows cycles.
func (t *trial) recursive() bool {
	return slices.ContainsFunc(t.schema.Relations(), func(r *schema.Relation) bool { return r.Recursive })
}

// checkerAgrees asks all questions about a subject with one memo, and again just before Until.
func checkerAgrees(t *trial) error {
	checkers := map[engine.Subject]*engine.Checker{}
	for _, q := range t.Questions {
		if checkers[q.Subject] == nil {
			checkers[q.Subject] = t.engine.Checker(context.Background(), q.Subject)
			defer checkers[q.Subject].Release()
		}
		a, err := checkers[q.Subject].Check(q.Resource, q.Relation)
		got, err := enginetest.Answered(a.State, err)
		if t.attribute(q, got) != t.want(q) || err != nil {
			return fmt.Errorf("%s: %s (%v) in bulk, want %s", q, got, err, t.want(q))
		}
		then := t.Now.AddDate(10, 0, 0)
		if !a.Until.IsZero() {
			then = a.Until.Add(-time.Nanosecond)
		}
		if got > enginetest.Yes || then.Before(t.Now) {
			continue
		}
		uncached := t.with(func(e *engine.Engine) { e.Now, e.Reader = then, struct{ engine.Reader }{e.Reader} })
		if _, later, err := uncached.check(q); later != got || err != nil {
			return fmt.Errorf("%s: %s until %s in bulk, but %s (%v) at %s", q, got, a.Until, later, err, then)
		}
	}
	return nil
}

// answersTo prints the check and both lookups of a question. It calls between before it reads
// the candidates.
func answersTo(e *engine.Engine, q enginetest.Question, between func()) []string {
	ctx := context.Background()
	a, err := e.Check(ctx, q.Resource, q.Relation, q.Subject)
	all := []string{fmt.Sprint(a.State, a.Missing, err)}
	resources, err := e.ResourceCandidates(ctx, q.Resource.Type, q.Relation, q.Subject)
	if err != nil {
		return append(all, err.Error())
	}
	subjects, err := e.SubjectCandidates(ctx, q.Resource, q.Relation, q.Subject.Type, q.Subject.Relation)
	if err != nil {
		return append(all, err.Error())
	}
	between()
	return slices.Concat(all, lines(resources.Results(ctx, e, "")), lines(subjects.Results(ctx, e, "")))
}
