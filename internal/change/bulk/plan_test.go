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
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
	"github.com/pemba-authz/pemba/schema"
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

func (s state) model(compiled *schema.Schema) effect.Model {
	model := effect.Model{Schemas: []*schema.Schema{compiled}, Stored: map[effect.Kind]bool{}}
	for r := range s {
		model.Stored[effect.KindOf(&r)] = true
	}
	return model
}

// plan makes parts as small as possible, some through files with many sorted runs. c has the limits.
func plan(t *testing.T, s *schema.Schema, start state, updates []store.Update, c Config) (*Plan, error) {
	t.Helper()
	input := &Spool{Scratch: Scratch{Memory: 300}}
	if len(updates)%8 == 0 {
		input.Dir = t.TempDir()
	}
	defer input.Close()
	must(t, input.Add(updates...))
	c.Model = start.model(s)
	c.Reader = engine.NewMemory(start.list()...)
	c.PartSize = 1
	p, err := NewPlan(t.Context(), input, c)
	must(t, err)
	return p, p.Order(t.Context())
}

func split(t *testing.T, s *schema.Schema, start state, updates []store.Update, c Config) (parts [][]store.Update, _ error) {
	t.Helper()
	p, err := plan(t, s, start, updates, c)
	if err != nil {
		p.Close()
		return nil, err
	}
	defer p.Close()
	for p.Remaining > 0 {
		part, err := p.Next()
		must(t, err)
		parts = append(parts, part)
	}
	return parts, nil
}

// guarantee is what the states of a change must satisfy.
type guarantee struct {
	t             *testing.T
	world         enginetest.World
	schema        *schema.Schema
	before, after []enginetest.Outcome
	constrained   bool
	contextual    []engine.Relationship // supplied by every check
}

func newGuarantee(t *testing.T, w enginetest.World, s *schema.Schema, start, end state, contextual ...engine.Relationship) *guarantee {
	g := &guarantee{t: t, world: w, schema: s, contextual: contextual}
	g.before = g.answers(start)
	g.after = g.answers(end)
	g.constrained = g.isValid(start) && g.isValid(end)
	return g
}

func (g *guarantee) answers(at state) (all []enginetest.Outcome) {
	at = maps.Clone(at)
	for _, r := range g.contextual { // they have no traits, so they hold whatever is stored
		at[r] = r
	}
	g.world.Relationships = at.list()
	reference, err := g.world.Reference()
	must(g.t, err)
	for _, q := range g.world.Questions {
		all = append(all, reference.Check(q.Resource, q.Relation, q.Subject))
	}
	return all
}

func (g *guarantee) isValid(at state) bool {
	return len(engine.NewMemory(at.list()...).Violations(g.schema)) == 0
}

// violation compares an intermediate state with both ends.
func (g *guarantee) violation(at state) error {
	for i, got := range g.answers(at) {
		q := g.world.Questions[i]
		checkable := g.schema.Relation(q.Resource.Type, q.Relation).IsPermission() && q.Subject.Relation == ""
		if checkable && got <= enginetest.Yes && got > max(g.before[i], g.after[i]) {
			return fmt.Errorf("%s is %s, %s and %s", q, g.before[i], got, g.after[i])
		}
	}
	if g.constrained && !g.isValid(at) {
		return errors.New("a constraint is violated")
	}
	return nil
}

// drawContextual returns relationships of a world that checks supply, whether they are stored or not.
func drawContextual(w enginetest.World, s *schema.Schema) (contextual []engine.Relationship) {
	random := rand.New(rand.NewPCG(w.Seed, 4))
	links := effect.Model{Schemas: []*schema.Schema{s}}.Links()
	for _, r := range w.Relationships {
		if r.Trait == nil && links.Bit(effect.KindOf(&r)) == 0 && random.IntN(3) == 0 {
			contextual = append(contextual, r)
		}
	}
	return contextual
}

// verify checks every intermediate state, with and without contextual relationships. In odd worlds,
// the order of objects is used wherever that of kinds needs a larger part.
func verify(t *testing.T, w enginetest.World, start state, updates []store.Update) {
	t.Helper()
	s := compile(t, w.Schema)
	parts, err := split(t, s, start, updates, Config{Now: w.Now, MaxAtomic: len(updates), Paged: w.Seed%2 == 1})
	must(t, err)
	end := start.apply(updates)
	g := newGuarantee(t, w, s, start, end)
	supplied := newGuarantee(t, w, s, start, end, drawContextual(w, s)...)
	at := start
	for n, part := range parts {
		at = at.apply(part)
		if err := errors.Join(g.violation(at), supplied.violation(at)); err != nil {
			t.Fatalf("world %d: %v\n%s\nstart: %v\ncontextual: %v\nparts: %v", w.Seed, err, w.Schema, start.list(), supplied.contextual, parts[:n+1])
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
	for seed := range testenv.Size[uint64](400, 12_000) {
		start, updates := randomChange(rand.New(rand.NewPCG(seed, 1)), all)
		text := fmt.Sprintf(documents, "permission view = "+rules[seed%uint64(len(rules))])
		verify(t, enginetest.World{Seed: seed, Schema: text, Now: time.Unix(2e9, 0), Questions: questions, Relationships: all}, start, updates)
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
		"nested groups that are in use":  {served + "doc:b#banned@group:a#member ", members + nested, 0},
		"a granted and a banned group":   {served, members + nested, 1},
		"nested groups that do not move": {served + strings.ReplaceAll(nested, "N", "c"), members + strings.ReplaceAll(nested, "N", "c"), 2},
	} {
		var updates []store.Update
		for i := range 20 {
			updates = append(updates, parse(t, strings.ReplaceAll(c.each, "N", fmt.Sprint(i)))...)
		}
		parts, err := split(t, s, state{}.apply(parse(t, c.start)), updates, Config{MaxAtomic: 10})
		largest := 0
		for _, part := range parts {
			largest = max(largest, len(part))
		}
		if largest != c.largest || errors.As(err, new(*IndivisibleError)) != (c.largest == 0) {
			t.Errorf("%s: the largest part has %d updates (%v), want %d", name, largest, err, c.largest)
		}
	}
}

// No member of the groups is stored, because checks supply them from a sign-in token.
func TestOrderAssumesContextualMembers(t *testing.T) {
	s := compile(t, `definition user {}
definition group { relation member: user }
definition doc {
	relation reader: group
	relation banned: group
	permission view = reader->member - banned->member
}`)
	var updates []store.Update
	for _, text := range []string{"doc:a#reader@group:staff", "doc:a#banned@group:contractors"} {
		r, err := engine.ParseRelationship(text)
		must(t, err)
		updates = append(updates, store.Update{Op: store.Touch, Relationship: r})
	}
	parts, err := split(t, s, state{}, updates, Config{MaxAtomic: 1})
	must(t, err)
	if len(parts) != 2 || parts[0][0].Relationship.Relation != "banned" {
		t.Errorf("the parts are %v, want the ban first", parts)
	}
}

// The folders form cycles, so no order is safe for contextual readers. Memberships must still be.
func TestHierarchyKeepsContextualMemberships(t *testing.T) {
	for _, members := range []string{"folder#member\npermission read = reader - banned", "folder\npermission read = reader->member - banned->member"} {
		subject, _, _ := strings.Cut(members, "\n")
		text := strings.Replace(folders, "relation child:", "relation member: user\nrelation child:", 1) +
			"\ndefinition doc {\nrelation reader: " + subject + "\nrelation banned: " + members + "\n}"
		suffix := strings.TrimPrefix(subject, "folder")
		updates := parse(t, "doc:a#reader@folder:f1"+suffix+" doc:a#banned@folder:f2"+suffix+" folder:f0#reader@user:ana folder:f1#banned@user:ana "+
			repeated("folder:fN#parent@folder:fP folder:fP#child@folder:fN"))
		token := state{}.apply(parse(t, "folder:f1#member@user:bo folder:f2#member@user:bo")).list()
		s := compile(t, text)
		parts, err := split(t, s, state{}, updates, Config{MaxAtomic: 4})
		must(t, err)
		question := enginetest.Question{Resource: updates[0].Relationship.Resource, Relation: "read", Subject: token[0].Subject}
		at := state{}
		g := newGuarantee(t, enginetest.World{Schema: text, Questions: []enginetest.Question{question}}, s, at, at.apply(updates), token...)
		for _, part := range parts {
			at = at.apply(part)
			must(t, g.violation(at))
		}
	}
}

// With a contextual owner, every new viewer would both grant and revoke.
func TestUnusedRoleRefusesNoChange(t *testing.T) {
	s := compile(t, fmt.Sprintf(documents, "permission view = viewer - banned\npermission request = owner - view"))
	updates := parse(t, repeated("doc:a#viewer@group:gN#member doc:a#banned@group:hN#member"))
	_, err := split(t, s, state{}, updates, Config{MaxAtomic: 4})
	must(t, err)
}
