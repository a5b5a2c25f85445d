package store_test

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
	"github.com/pemba-authz/pemba/schema"
)

var (
	worlds = flag.Int("worlds", 60, "how many random worlds TestWorlds writes and asks")
	seed   = flag.Uint64("seed", 1, "the seed of the first of them; the others follow")
)

// TestWorlds writes random worlds, one after the other, into stores with and
// without a graph. It compares each with the reference evaluator: when it is
// written, after a part of a world is deleted, after it is written again, and at
// the revisions of earlier worlds. If PEMBA_SOAK is set to a duration, the test
// runs that long, with a new seed.
func TestWorlds(t *testing.T) {
	first, count, until := *seed, testenv.Size(*worlds/10, *worlds), time.Time{}
	if soak := os.Getenv("PEMBA_SOAK"); soak != "" {
		d, err := time.ParseDuration(soak)
		if err != nil {
			t.Fatalf("PEMBA_SOAK: %v", err)
		}
		first, until = uint64(time.Now().UnixNano()), time.Now().Add(d)
		t.Logf("soaking for %s from -seed %d", d, first)
	}
	s := openStores(t)
	for i := 0; i < count || time.Now().Before(until); i++ {
		seed := first + uint64(i)
		w := enginetest.NewWorld(seed)
		if seed%3 == 0 {
			w = enginetest.NewFailingWorld(seed)
		}
		if err := s.live(w); err != nil {
			report(t, w, err)
		}
	}
	if err := s.verify(); err != nil {
		t.Error(err)
	}
}

// report shrinks a world that leads to a wrong answer, using new stores, and fails
// the test.
func report(t *testing.T, w enginetest.World, fault error) {
	t.Helper()
	fails := func(w enginetest.World) bool {
		s := openStores(t)
		defer s.close(t)
		err := s.live(w)
		var wrong *wrongError
		if errors.As(err, &wrong) {
			fault = err
		}
		return wrong != nil
	}
	if !fails(w) {
		t.Fatalf("%v\n\nOnly with the worlds before it, not by itself:\n%s", fault, w)
	}
	small := enginetest.Shrink(w, fails)
	t.Fatalf("%v\n\nWith this world:\n%s", fault, small)
}

// wrongError is an answer that differs from that of the reference evaluator.
type wrongError struct {
	store    string
	moment   string
	question enginetest.Question
	got      string
	want     enginetest.Outcome
}

func (e *wrongError) Error() string {
	return fmt.Sprintf("%s, %s: %s: %s, want %s", e.store, e.moment, e.question, e.got, e.want)
}

// stores are stores that get the same transactions.
type stores struct {
	named map[string]*store.Store
	past  []moment // to repeat their questions later
	lived int
}

// moment is a world and its revision, which is the same in all stores.
type moment struct {
	world    enginetest.World
	ref      *enginetest.Reference
	revision store.Revision
}

func openStores(t *testing.T) *stores {
	t.Helper()
	s := &stores{named: map[string]*store.Store{}}
	for name, bytes := range map[string]int64{"with a graph": 16 << 20, "without a graph": -1} {
		opened, err := store.OpenAt(store.Small(store.Config{InMemory: true, CacheBytes: bytes}), func() ([]byte, error) { return nil, nil })
		if err != nil {
			t.Fatal(err)
		}
		s.named[name] = opened
	}
	t.Cleanup(func() { s.close(t) })
	return s
}

func (s *stores) close(t *testing.T) {
	for name, opened := range s.named {
		if err := opened.Close(); err != nil {
			t.Errorf("closing the store %s: %v", name, err)
		}
	}
	s.named = nil
}

func (s *stores) verify() error {
	for name, opened := range s.named {
		if err := opened.Verify(context.Background(), nil); err != nil {
			return fmt.Errorf("the store %s: %w", name, err)
		}
	}
	return nil
}

// apply applies a transaction to all stores.
func (s *stores) apply(tx store.Transaction) error {
	tx.Time = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC) // before anything expires
	for name, opened := range s.named {
		own := tx
		if _, err := opened.Apply(opened.Head()+1, &own); err != nil {
			return fmt.Errorf("the store %s: %w", name, err)
		}
	}
	return nil
}

// write writes relationships to all stores.
func (s *stores) write(op store.Op, rels []engine.Relationship) error {
	var tx store.Transaction
	for _, r := range rels {
		tx.Updates = append(tx.Updates, store.Update{Op: op, Relationship: r})
	}
	return s.apply(tx)
}

// live writes a world, deletes a part of it and writes it again. It asks questions
// after each step, and then some about earlier worlds.
func (s *stores) live(w enginetest.World) error {
	s.lived++
	if err := s.apply(store.Transaction{Deletes: []store.FilterDelete{{}}}); err != nil {
		return err
	}
	if err := s.apply(store.Transaction{Schema: &w.Schema}); err != nil {
		return err
	}
	part, rest := split(w)
	less := w
	less.Relationships = rest
	for _, step := range []struct {
		what  string
		op    store.Op
		rels  []engine.Relationship
		world enginetest.World
	}{
		{"written", store.Create, w.Relationships, w},
		{"with a part deleted", store.Delete, part, less},
		{"written again", store.Touch, w.Relationships, w},
	} {
		if err := s.write(step.op, step.rels); err != nil {
			return err
		}
		if err := s.ask(step.what, step.world); err != nil {
			return err
		}
	}
	if err := s.shallow(w); err != nil {
		return err
	}
	if err := s.flicker(w); err != nil {
		return err
	}
	return s.lookBack()
}

// shallow checks that the graph does not answer what is beyond a low depth limit. The exception
// is a correct answer that pruning explains: a pruned set denies at any depth, and the evaluators
// prune at different times. That denial can leave a union conditional, but only below an exclusion
// can it result in an unconditional grant.
func (s *stores) shallow(w enginetest.World) error {
	m := moment{world: w}
	engines := map[string]*engine.Engine{}
	for name, opened := range s.named {
		snapshot, err := opened.Snapshot(0)
		if err != nil {
			return err
		}
		defer snapshot.Close()
		if engines[name], err = m.engine(snapshot); err != nil {
			return err
		}
	}
	for i, q := range m.questions() {
		ask := func(name string, depth int) (engine.State, error) {
			e := *engines[name]
			e.Limits.Depth = depth
			a, err := e.Check(context.Background(), q.Resource, q.Relation, q.Subject)
			return a.State, err
		}
		depth := 1 + i%4
		got, gotErr := ask("with a graph", depth)
		want, wantErr := ask("without a graph", depth)
		if got == want && fmt.Sprint(gotErr) == fmt.Sprint(wantErr) {
			continue
		}
		_, deep := errors.AsType[*engine.DepthError](wantErr)
		if deep && gotErr == nil && (got != engine.Yes || needsExclusion(engines["with a graph"].Schema, q.Resource.Type, q.Relation)) {
			if unlimited, err := ask("without a graph", engine.DefaultDepth); err == nil && unlimited == got {
				continue
			}
		}
		return fmt.Errorf("%s within %d hops: %s, %v; without a graph: %s, %v", q, depth, got, gotErr, want, wantErr)
	}
	return nil
}

// needsExclusion reports whether a relation or permission depends on an exclusion.
func needsExclusion(s *schema.Schema, typeName, relation string) bool {
	r := s.Relation(typeName, relation)
	return slices.ContainsFunc(append(s.Needs(r), r), func(r *schema.Relation) bool { return hasExclusion(r.Plan) })
}

func hasExclusion(x schema.Expr) bool {
	switch x := x.(type) {
	case *schema.Exclusion:
		return true
	case *schema.Union:
		return slices.ContainsFunc(x.Of, hasExclusion)
	case *schema.Intersection:
		return slices.ContainsFunc(x.Of, hasExclusion)
	}
	return false
}

// flicker deletes some relationships one at a time, and writes each again.
func (s *stores) flicker(w enginetest.World) error {
	random := rand.New(rand.NewPCG(w.Seed, 3))
	for _, i := range random.Perm(len(w.Relationships))[:min(len(w.Relationships), 4)] {
		one := w.Relationships[i : i+1]
		less := w
		less.Relationships = slices.Delete(slices.Clone(w.Relationships), i, i+1)
		for _, step := range []struct {
			what  string
			op    store.Op
			world enginetest.World
		}{{"without", store.Delete, less}, {"again with", store.Touch, w}} {
			if err := s.write(step.op, one); err != nil {
				return err
			}
			ref, err := step.world.Reference()
			if err != nil {
				return err
			}
			for name, opened := range s.named {
				m := moment{world: step.world, ref: ref, revision: opened.Head()}
				if err := m.askTogether(name, fmt.Sprintf("%s %s", step.what, one[0]), opened); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// split divides the relationships of a world at random.
func split(w enginetest.World) (part, rest []engine.Relationship) {
	random := rand.New(rand.NewPCG(w.Seed, 2))
	for _, r := range w.Relationships {
		if random.IntN(3) == 0 {
			part = append(part, r)
		} else {
			rest = append(rest, r)
		}
	}
	return part, rest
}

// ask asks all stores at their heads, twice, and remembers the moment.
func (s *stores) ask(what string, w enginetest.World) error {
	ref, err := w.Reference()
	if err != nil {
		return err
	}
	m := moment{world: w, ref: ref}
	for name, opened := range s.named {
		m.revision = opened.Head()
		for _, again := range []string{"", ", asked again"} {
			if err := m.ask(name, what+again, opened); err != nil {
				return err
			}
		}
	}
	s.past = append(s.past, m)
	return nil
}

// lookBack repeats the questions about one of the last few moments, and about an
// old one.
func (s *stores) lookBack() error {
	for _, ago := range []int{2 + s.lived%3, s.lived * 7 % len(s.past)} {
		m := s.past[max(0, len(s.past)-1-ago)]
		for name, opened := range s.named {
			if err := m.ask(name, fmt.Sprintf("looking back to revision %d from %d", m.revision, opened.Head()), opened); err != nil {
				return err
			}
		}
	}
	return nil
}

// ask compares the answers of a store at the revision of the moment with the
// reference evaluator: all checks, and some lookups.
func (m moment) ask(name, what string, from *store.Store) error {
	snapshot, err := from.Snapshot(m.revision)
	if err != nil {
		return err
	}
	defer snapshot.Close()
	e, err := m.engine(snapshot)
	if err != nil {
		return err
	}
	for i, q := range m.questions() {
		wrong := &wrongError{store: name, moment: what, question: q, want: m.ref.Check(q.Resource, q.Relation, q.Subject)}
		a, err := e.Check(context.Background(), q.Resource, q.Relation, q.Subject)
		if err := wrong.compare(a, err); err != nil {
			return err
		}
		if i < 10 && wrong.want <= enginetest.Yes {
			if err := cmp.Or(m.lookUp(e, wrong), m.lookUpSubjects(e, *wrong)); err != nil {
				return err
			}
		}
	}
	return nil
}

// askTogether is ask for checks that share a Checker for each subject.
func (m moment) askTogether(name, what string, from *store.Store) error {
	snapshot, err := from.Snapshot(m.revision)
	if err != nil {
		return err
	}
	defer snapshot.Close()
	e, err := m.engine(snapshot)
	if err != nil {
		return err
	}
	checkers := map[engine.Subject]*engine.Checker{}
	defer func() {
		for _, c := range checkers {
			c.Release()
		}
	}()
	for i, q := range m.questions() {
		wrong := &wrongError{store: name, moment: what, question: q, want: m.ref.Check(q.Resource, q.Relation, q.Subject)}
		if i%8 == 0 && wrong.want <= enginetest.Yes {
			if err := m.lookUpSubjects(e, *wrong); err != nil {
				return err
			}
		}
		c := checkers[q.Subject]
		if c == nil {
			c = e.Checker(context.Background(), q.Subject)
			checkers[q.Subject] = c
		}
		a, err := c.Check(q.Resource, q.Relation)
		if err := wrong.compare(a, err); err != nil {
			return err
		}
	}
	return nil
}

// questions returns the questions about the world.
func (m moment) questions() []enginetest.Question {
	return m.world.Questions[:min(len(m.world.Questions), 60)]
}

func (m moment) engine(snapshot *store.Snapshot) (*engine.Engine, error) {
	compiled, err := snapshot.Schema()
	return &engine.Engine{Schema: compiled, Reader: snapshot, Now: m.world.Now, Context: m.world.Context, Limits: engine.Limits{Depth: 1000}}, err
}

// compare returns e if the answer is wrong, or the error that prevented an answer.
func (e *wrongError) compare(a engine.Answer, err error) error {
	got, err := enginetest.Answered(a.State, err)
	if err != nil {
		return err
	}
	if e.got = got.String(); got != e.want && (got != enginetest.Failed || e.want != enginetest.Cycle) { // above a cycle, a caveat may still be the cause
		return e
	}
	return nil
}

// lookUp checks that the lookup of resources agrees with the check.
func (m moment) lookUp(e *engine.Engine, wrong *wrongError) error {
	q, listed := wrong.question, "no"
	for r, err := range e.LookupResources(context.Background(), q.Resource.Type, q.Relation, q.Subject, "") {
		if err != nil {
			if _, err := enginetest.Answered(r.State, err); err != nil {
				return err
			}
			break // another resource has no answer
		}
		if r.ID == q.Resource.ID {
			listed = r.State.String()
		}
	}
	if listed != wrong.want.String() {
		wrong.got = listed + " by LookupResources"
		return wrong
	}
	return nil
}

// lookUpSubjects checks that the lookup of subjects finds the subject of a question if the
// check does, and nobody whom a check denies.
func (m moment) lookUpSubjects(e *engine.Engine, wrong wrongError) error {
	q, found := wrong.question, false
	for r, err := range e.LookupSubjects(context.Background(), q.Resource, q.Relation, q.Subject.Type, q.Subject.Relation, "") {
		if err != nil {
			_, err := enginetest.Answered(r.State, err) // another subject has no answer
			return err
		}
		if found = found || r.ID == q.Subject.ID || r.ID == engine.Wildcard; r.ID == engine.Wildcard {
			continue
		}
		one := wrong
		one.question.Subject.ID = r.ID
		if one.want = m.ref.Check(q.Resource, q.Relation, one.question.Subject); one.want.String() != r.State.String() {
			one.got = r.State.String() + " by LookupSubjects"
			return &one
		}
	}
	if !found && wrong.want != enginetest.No {
		wrong.got = "no by LookupSubjects"
		return &wrong
	}
	return nil
}

// TestWorldsDiffer makes sure that split leaves relationships in both parts, so
// that something is deleted.
func TestWorldsDiffer(t *testing.T) {
	parted := 0
	for seed := range uint64(100) {
		w := enginetest.NewWorld(seed)
		part, rest := split(w)
		if all := slices.Concat(part, rest); len(all) != len(w.Relationships) {
			t.Fatalf("world %d: %d of %d relationships are left", seed, len(all), len(w.Relationships))
		}
		if len(part) > 0 && len(rest) > 0 {
			parted++
		}
	}
	if parted < 80 {
		t.Errorf("only %d of 100 worlds are parted", parted)
	}
}
