package bulk

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/engine/enginetest"
	"github.com/pemba-authz/pemba/internal/effect"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/server/store"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// state has relationships by their keys.
type state map[engine.Relationship]engine.Relationship

func (s state) apply(updates []store.Update) state {
	next := state{}
	maps.Copy(next, s)
	for _, u := range updates {
		if next[u.Relationship.Key()] = u.Relationship; u.Op == store.Delete {
			delete(next, u.Relationship.Key())
		}
	}
	return next
}

func (s state) list() []engine.Relationship {
	return slices.SortedFunc(maps.Values(s), engine.Relationship.Compare)
}

func compile(t *testing.T, text string) *schema.Schema {
	t.Helper()
	s, err := schema.Compile(text, schema.Options{Caveats: caveat.New()})
	must(t, err)
	return s
}

// split makes parts as small as possible, through files with many sorted runs.
func split(t *testing.T, s *schema.Schema, now time.Time, start state, updates []store.Update, maxAtomic int) (parts [][]store.Update, _ error) {
	t.Helper()
	input := &Spool{Scratch: Scratch{Dir: t.TempDir(), Memory: 300}}
	defer input.Close()
	must(t, input.Add(updates...))
	model := effect.Model{Schemas: []*schema.Schema{s}, Stored: map[effect.Kind]bool{}}
	for r := range start {
		model.Stored[effect.KindOf(&r)] = true
	}
	p, err := NewPlan(t.Context(), input, Config{Model: model, Reader: engine.NewMemory(start.list()...), Now: now, PartSize: 1, MaxAtomic: maxAtomic})
	must(t, err)
	defer p.Close()
	for err = p.Order(); err == nil && p.Remaining > 0; {
		part, err := p.Next()
		must(t, err)
		parts = append(parts, part)
	}
	return parts, err
}

// verify compares every intermediate state with both ends.
func verify(t *testing.T, w enginetest.World, start state, updates []store.Update) {
	t.Helper()
	s, end := compile(t, w.Schema), start.apply(updates)
	answers := func(at state) (all []enginetest.Outcome) {
		w.Relationships = at.list()
		reference, err := w.Reference()
		must(t, err)
		for _, q := range w.Questions {
			all = append(all, reference.Check(q.Resource, q.Relation, q.Subject))
		}
		return all
	}
	valid := func(at state) bool { return len(engine.NewMemory(at.list()...).Violations(s)) == 0 }
	parts, err := split(t, s, w.Now, start, updates, len(updates))
	must(t, err)
	before, after, at, constrained := answers(start), answers(end), start, valid(start) && valid(end)
	for n, part := range parts {
		at = at.apply(part)
		for i, got := range answers(at) {
			if q := w.Questions[i]; got <= enginetest.Yes && got > max(before[i], after[i]) && s.Relation(q.Resource.Type, q.Relation).IsPermission() && q.Subject.Relation == "" {
				t.Fatalf("world %d: %s is %s, %s and %s\n%s\nstart: %v\nparts: %v", w.Seed, q, before[i], got, after[i], w.Schema, start.list(), parts[:n+1])
			}
		}
		if constrained && !valid(at) {
			t.Fatalf("world %d violates a constraint\nstart: %v\nparts: %v", w.Seed, start.list(), parts[:n+1])
		}
	}
	if got, want := fmt.Sprint(at.list()), fmt.Sprint(end.list()); got != want {
		t.Fatalf("world %d ends with\n%s, want\n%s", w.Seed, got, want)
	}
}

// randomChange treats each kind differently, so that some are empty, and some only grow.
func randomChange(random *rand.Rand, all []engine.Relationship) (start state, updates []store.Update) {
	start, modes := state{}, map[effect.Kind]int{}
	for _, i := range random.Perm(len(all)) {
		r := all[i]
		k := effect.KindOf(&r)
		if modes[k] == 0 {
			modes[k] = 1 + random.IntN(15)
		}
		switch modes[k] & (1 << random.IntN(4)) {
		case 1, 2:
			start[r.Key()] = r
		case 4:
			updates = append(updates, store.Update{Op: store.Touch, Relationship: r})
		case 8:
			start[r.Key()], updates = r, append(updates, store.Update{Op: store.Delete, Relationship: r})
		}
	}
	return start, updates
}

func TestRandomSchemas(t *testing.T) {
	for seed := range testenv.Size[uint64](100, 2000) {
		w := enginetest.NewWorld(seed)
		start, updates := randomChange(rand.New(rand.NewPCG(seed, 0)), w.Relationships[:min(len(w.Relationships), 150)])
		verify(t, w, start, updates)
	}
}

const documents = `use constraint
use expiration
caveat flag(on bool) { on }
definition user {}
definition group { relation member: user | user with flag | group#member }
definition doc {
	relation parent: doc
	relation owner: user
	relation viewer: user | user:* | user with flag | group#member
	relation banned: user | user with flag | user with expiration | group#member
	%s
}`

func parse(t *testing.T, lines string) (updates []store.Update) {
	t.Helper()
	for line := range strings.FieldsSeq(lines) {
		text, deleted := strings.CutPrefix(line, "-")
		r, err := engine.ParseRelationship(text)
		must(t, err)
		if updates = append(updates, store.Update{Op: store.Touch, Relationship: r}); deleted {
			updates[len(updates)-1].Op = store.Delete
		}
	}
	return updates
}

// TestDenseWorlds has so few objects that most updates interact.
func TestDenseWorlds(t *testing.T) {
	rules := []string{
		"viewer - banned", "(viewer + parent->view) - banned", "viewer - banned\npermission request = owner - view", "parent.all(viewer)",
		"viewer & owner", "owner - parent->banned", "(owner + parent->view) - banned\nconstraint owned = at_least_one(owner)",
		"owner + viewer\nconstraint owned = at_least_one(owner)\nconstraint single = at_most_one(owner)", "viewer - owner\nconstraint apart = exclusive(owner, viewer)",
	}
	var all []engine.Relationship
	var questions []enginetest.Question
	for _, ids := range []string{"aa", "ab", "ba", "bb"} {
		for _, u := range parse(t, strings.NewReplacer("X", ids[:1], "Y", ids[1:]).Replace(`doc:X#owner@user:Y doc:X#parent@doc:Y
			group:X#member@user:Y group:X#member@user:Y[flag:{"on":false}] group:X#member@group:Y#member
			doc:X#viewer@user:Y doc:X#viewer@group:Y#member doc:X#viewer@user:Y[flag:{"on":true}] doc:X#viewer@user:Y[flag:{"on":false}]
			doc:X#banned@user:Y doc:X#banned@group:Y#member doc:X#banned@user:Y[flag:{"on":false}] doc:X#banned@user:Y[expiration:2001-01-01T00:00:00Z]`)) {
			if all = append(all, u.Relationship); u.Relationship.Relation == "owner" {
				questions = append(questions, enginetest.Question{Resource: u.Relationship.Resource, Relation: "view", Subject: u.Relationship.Subject})
			}
		}
	}
	all = append(all, parse(t, "doc:a#viewer@user:*")[0].Relationship)
	for seed := range testenv.Size[uint64](1500, 20000) {
		start, updates := randomChange(rand.New(rand.NewPCG(seed, 1)), all)
		text := fmt.Sprintf(documents, "permission view = "+rules[seed%uint64(len(rules))])
		verify(t, enginetest.World{Seed: seed, Schema: text, Now: time.Unix(2e9, 0), Questions: questions}, start, updates)
	}
}

// TestOrdinaryChangesAreDivisible guards against plans that are safe only because they are atomic.
func TestOrdinaryChangesAreDivisible(t *testing.T) {
	const served, members, nested = "doc:a#viewer@group:a#member doc:a#banned@group:b#member ", "group:a#member@user:N group:b#member@user:N ", "group:a#member@group:N#member "
	s := compile(t, fmt.Sprintf(documents, "permission view = (viewer + parent->view) - banned"))
	for name, c := range map[string]struct {
		start, each string
		largest     int // 0 if it is refused
	}{
		"a first load":                   {"", members + nested + "doc:N#viewer@group:a#member doc:N#banned@group:b#member", 1},
		"groups that nothing bans":       {"doc:a#viewer@group:a#member doc:a#banned@user:1", members + nested, 1},
		"members of banned groups":       {served, members, 2},
		"replaced viewers and bans":      {served, "doc:a#viewer@user:N -doc:b#viewer@user:N doc:a#banned@user:N -doc:b#banned@user:N", 1},
		"nested groups that are in use":  {served, members + nested, 0},
		"nested groups that do not move": {served + strings.ReplaceAll(nested, "N", "c"), members + strings.ReplaceAll(nested, "N", "c"), 2},
	} {
		var updates []store.Update
		for i := range 20 {
			updates = append(updates, parse(t, strings.ReplaceAll(c.each, "N", fmt.Sprint(i)))...)
		}
		parts, err := split(t, s, time.Time{}, state{}.apply(parse(t, c.start)), updates, 10)
		largest := 0
		for _, part := range parts {
			largest = max(largest, len(part))
		}
		if largest != c.largest || errors.As(err, new(*IndivisibleError)) != (c.largest == 0) {
			t.Errorf("%s: the largest part has %d updates (%v), want %d", name, largest, err, c.largest)
		}
	}
}
