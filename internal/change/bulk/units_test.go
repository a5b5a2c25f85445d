package bulk

import (
	"errors"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
)

// In this schema bans are inherited, and teams can be both readers and banned.
const folders = `definition user {}
definition team { relation member: user | team#member }
definition folder {
	relation parent: folder
	relation child: folder
	relation reader: user | team#member
	relation banned: user | team#member
	permission barred = banned + parent->barred
	permission read = (reader + parent->read) - barred
	permission see = read + child->see
}`

// tenant is in service throughout, so that all kinds are stored.
const tenant = `folder:old1#parent@folder:old0 folder:old0#child@folder:old1 folder:old0#reader@user:ana folder:old1#banned@user:eve
	folder:old0#reader@team:staff#member folder:old1#banned@team:temps#member team:temps#member@user:eve team:staff#member@team:temps#member `

// repeated has a line for each N from 1 to 40, whose P is its parent in a tree.
func repeated(pattern string) string {
	var text strings.Builder
	for n := 1; n <= 40; n++ {
		text.WriteString(strings.NewReplacer("N", fmt.Sprint(n), "P", fmt.Sprint((n-1)/3)).Replace(pattern) + " ")
	}
	return text.String()
}

func deleting(lines string) string { return "-" + strings.Join(strings.Fields(lines), " -") }

func TestOrdinaryChangesOfObjects(t *testing.T) {
	tree := repeated("folder:fN#parent@folder:fP")
	children := repeated("folder:fP#child@folder:fN")
	access := "folder:f0#reader@user:ana folder:f0#reader@team:staff#member folder:f1#banned@user:ana "
	team := repeated("team:sales#member@user:uN") + "team:sales#member@team:field#member team:field#member@user:ana "
	attached := "folder:f0#parent@folder:old0 folder:f1#banned@user:ana "
	for name, c := range map[string]struct {
		start, change string
		refused       bool
	}{
		"a first load":                             {"", access + tree + children, false},
		"a new tenant":                             {tenant, access + tree, false},
		"a new tenant with cycles":                 {tenant, access + tree + children, false},
		"a tree below a folder in use":             {tenant, attached + tree, false},
		"many folders in a folder in use":          {tenant, repeated("folder:fN#parent@folder:old1 folder:fN#reader@user:eve"), false},
		"many folders move":                        {tenant + repeated("folder:fN#parent@folder:old1"), repeated("-folder:fN#parent@folder:old1 folder:fN#parent@folder:old0"), false},
		"a tenant is deleted":                      {tenant + access + tree, deleting(access + tree), false},
		"a tenant with cycles is deleted":          {tenant + access + tree + children, deleting(access + tree + children), false},
		"the links of a tenant are deleted":        {tenant + access + tree, deleting(tree), false},
		"cycles are deleted, but one reader stays": {tenant + access + tree + children, deleting("folder:f0#reader@team:staff#member folder:f1#banned@user:ana " + tree + children + "folder:f2#reader@user:eve"), true},
		"a new team is granted and banned":         {tenant, team + "folder:old0#reader@team:sales#member folder:old1#banned@team:sales#member", false},
		"an unused team is deleted":                {tenant + team, deleting(team), false},
		"a team of readers is deleted":             {tenant + team + "folder:old0#reader@team:sales#member", deleting(team), false},
		"a banned team is deleted":                 {tenant + team + "folder:old1#banned@team:sales#member", deleting(team), false},
		"a granted and banned team is deleted":     {tenant + team + "folder:old0#reader@team:sales#member folder:old1#banned@team:sales#member", deleting(team), true},
	} {
		w := enginetest.World{Schema: folders, Questions: questionsAbout([]string{"old0", "old1", "f0", "f1", "f4", "f13", "f40"}, "ana", "eve", "u1")}
		s := compile(t, folders)
		start := state{}.apply(parse(t, c.start))
		updates := parse(t, c.change)
		parts, err := split(t, s, start, updates, Config{MaxAtomic: 4})
		if isIndivisible(err) != c.refused {
			t.Errorf("%s: %v", name, err)
		}
		g := newGuarantee(t, w, s, start, start.apply(updates))
		for _, part := range parts {
			start = start.apply(part)
			if err := g.violation(start); err != nil {
				t.Errorf("%s: %v after %v", name, err, part)
			}
		}
	}
}

// TestWritesThatInvalidateAnOrder writes one relationship after the first part.
func TestWritesThatInvalidateAnOrder(t *testing.T) {
	s := compile(t, folders)
	cycles := "folder:f0#reader@user:ana folder:f1#banned@user:ana " + repeated("folder:fN#parent@folder:fP folder:fP#child@folder:fN")
	team := repeated("team:sales#member@user:uN") + "team:sales#member@team:field#member "
	readers := tenant + team + "folder:old0#reader@team:sales#member"
	for name, c := range map[string]struct {
		start, change, write string
		valid                bool
	}{
		"a first load gets a reader":         {"", cycles, "folder:f2#reader@user:eve", false},
		"a new tenant gets a reader":         {tenant, cycles, "folder:f2#reader@user:eve", false},
		"another tenant gets a reader":       {tenant, cycles, "folder:old1#reader@user:bo", true},
		"a team of readers is banned":        {readers, deleting(team), "folder:old1#banned@team:sales#member", false},
		"a team of readers gets more access": {readers, deleting(team), "folder:new#parent@folder:old1", true},
	} {
		at := state{}.apply(parse(t, c.start))
		p, err := plan(t, s, at, parse(t, c.change), Config{MaxAtomic: 4})
		must(t, err)
		first, err := p.Next()
		must(t, err)
		_, err = p.Next()
		must(t, err)
		written := append(first, parse(t, c.write)...)
		at = at.apply(written)
		if got := stillValid(t, p, at.model(s), at, written); got != c.valid {
			t.Errorf("%s: the order is valid: %t", name, got)
		}
		p.Close()
	}
}

func questionsAbout(folderIDs []string, users ...string) (all []enginetest.Question) {
	for _, id := range folderIDs {
		for _, user := range users {
			for _, permission := range []string{"barred", "read", "see"} {
				all = append(all, enginetest.Question{
					Resource: engine.Object{Type: "folder", ID: id}, Relation: permission, Subject: engine.Subject{Object: engine.Object{Type: "user", ID: user}},
				})
			}
		}
	}
	return all
}

// smallWorld is a random state and change among four folders, two teams and two users.
type smallWorld struct {
	enginetest.World
	start   state
	updates []store.Update
	unused  []engine.Relationship
}

func drawSmallWorld(t *testing.T, seed uint64, maxUpdates int) *smallWorld {
	random := rand.New(rand.NewPCG(seed, 2))
	w := &smallWorld{World: enginetest.World{Seed: seed, Schema: folders, Now: time.Unix(2e9, 0)}, start: state{}}
	w.Questions = questionsAbout([]string{"0", "1", "2", "3"}, "0", "1")
	patterns := []string{
		"folder:F#parent@folder:G", "folder:F#parent@folder:G", "folder:F#reader@user:U", "folder:F#banned@user:U",
		"folder:F#reader@team:T#member", "folder:F#banned@team:T#member", "team:T#member@user:U", "team:T#member@team:U#member", "folder:F#child@folder:G",
	}
	stored := random.IntN(8)
	changed := 2 + random.IntN(maxUpdates-1)
	seen := map[engine.Relationship]bool{}
	for len(w.unused) < 4 {
		pick := func(n int) string { return fmt.Sprint(random.IntN(n)) }
		line := strings.NewReplacer("F", pick(4), "G", pick(4), "T", pick(2), "U", pick(2)).Replace(patterns[random.IntN(len(patterns))])
		r := parse(t, line)[0].Relationship
		if seen[r] {
			continue
		}
		seen[r] = true
		switch {
		case len(seen) <= stored:
			w.start[r] = r
		case len(w.updates) == changed:
			w.unused = append(w.unused, r)
		case seed%3 == 0 || seed%3 == 1 && random.IntN(2) == 0:
			w.start[r] = r
			w.updates = append(w.updates, store.Update{Op: store.Delete, Relationship: r})
		default:
			w.updates = append(w.updates, store.Update{Op: store.Touch, Relationship: r})
		}
	}
	return w
}

// TestConcurrentWrites adds relationships between the parts. Each makes a new start and a new end.
func TestConcurrentWrites(t *testing.T) {
	s := compile(t, folders)
	tolerated := 0
	for seed := range testenv.Size[uint64](1000, 5000) {
		w := drawSmallWorld(t, seed, 10)
		random := rand.New(rand.NewPCG(seed, 3))
		at := w.start
		g := newGuarantee(t, w.World, s, at, at.apply(w.updates))
		p, err := plan(t, s, at, w.updates, Config{MaxAtomic: len(w.updates), Paged: true})
		must(t, err)
		var written []store.Update
		var history []any
		for p.Remaining > 0 {
			part, err := p.Next()
			must(t, err)
			if len(w.unused) > 0 && random.IntN(2) == 0 {
				written = append(written, store.Update{Op: store.Touch, Relationship: w.unused[0]})
				w.unused = w.unused[1:]
				at = at.apply(written[len(written)-1:])
				g = newGuarantee(t, w.World, s, at, at.apply(w.updates))
			}
			if !stillValid(t, p, at.model(s), at, written) {
				break // the rest would be a new change
			}
			at = at.apply(part)
			history = append(history, written, part)
			if err := g.violation(at); err != nil {
				t.Fatalf("seed %d: %v\nstart: %v\nwrites: %v", seed, err, w.start.list(), history)
			}
			if p.HasUnits() && len(w.unused) < 4 {
				tolerated++
			}
			written = part
		}
		p.Close()
	}
	if tolerated < 100 {
		t.Errorf("only %d parts of units followed a concurrent write", tolerated)
	}
}

func stillValid(t *testing.T, p *Plan, model effect.Model, at state, written []store.Update) bool {
	if !p.ValidFor(model) {
		return false
	}
	return !p.HasUnits() || !slices.ContainsFunc(written, func(u store.Update) bool {
		if u.Op == store.Delete {
			return false
		}
		valid, err := p.Tolerates(engine.NewMemory(at.list()...), &u.Relationship)
		must(t, err)
		return !valid
	})
}

// TestRefusalsAreNecessary compares the planner with a search over all orders.
//
// The planner is deliberately more cautious in one class of changes: more updates than a transaction
// holds are entangled. Whether some order of those is safe depends on which users are stored where,
// and any concurrent write could change that.
func TestRefusalsAreNecessary(t *testing.T) {
	s := compile(t, folders)
	count := testenv.Size[uint64](600, 5000)
	var necessary, cautious uint64
	for seed := range count {
		w := drawSmallWorld(t, seed, 6)
		maxAtomic := 1 + int(seed%2)
		_, err := split(t, s, w.start, w.updates, Config{MaxAtomic: maxAtomic})
		switch {
		case err == nil:
		case !errors.As(err, new(*IndivisibleError)):
			t.Fatal(err)
		case !w.hasSafeOrder(newGuarantee(t, w.World, s, w.start, w.start.apply(w.updates)), maxAtomic):
			necessary++
		case w.mostEntangled() > maxAtomic:
			cautious++
		default:
			t.Fatalf("seed %d has a safe order: %v\nstart: %v\nupdates: %v", seed, err, w.start.list(), w.updates)
		}
	}
	t.Logf("of %d changes, %d have no safe order, and %d are refused out of caution", count, necessary, cautious)
	if cautious > count/8 {
		t.Error("caution is no longer the exception")
	}
}

// hasSafeOrder searches the subsets of the updates for a path of safe states.
func (w *smallWorld) hasSafeOrder(g *guarantee, maxAtomic int) bool {
	reached := make([]bool, 1<<len(w.updates))
	reached[0] = true
	for subset := 1; subset < len(reached); subset++ {
		follows := false
		for earlier := range subset {
			follows = follows || reached[earlier] && earlier&^subset == 0 && bits.OnesCount(uint(subset&^earlier)) <= maxAtomic
		}
		var applied []store.Update
		for i, u := range w.updates {
			if subset&(1<<i) != 0 {
				applied = append(applied, u)
			}
		}
		reached[subset] = follows && g.violation(w.start.apply(applied)) == nil
	}
	return reached[len(reached)-1]
}

// mostEntangled returns the largest number of updates whose resources are one object, are read by
// the checks of one object throughout, or wait for each other in a cycle of changed links.
func (w *smallWorld) mostEntangled() (most int) {
	type pair struct{ from, to engine.Object }
	affected := map[engine.Object]bool{}
	for _, u := range w.updates {
		affected[u.Relationship.Resource] = true
	}
	end := w.start.apply(w.updates)
	waits := map[pair]bool{}
	for range len(w.start) {
		for r := range w.start {
			if _, stays := end[r]; stays && affected[r.Subject.Object] {
				affected[r.Resource] = true
				waits[pair{r.Resource, r.Subject.Object}] = true
				waits[pair{r.Subject.Object, r.Resource}] = true
			}
		}
	}
	for _, u := range w.updates {
		link := pair{u.Relationship.Resource, u.Relationship.Subject.Object}
		if u.Op == store.Delete {
			link = pair{link.to, link.from}
		}
		waits[link] = waits[link] || affected[u.Relationship.Subject.Object]
	}
	for via := range affected {
		for from := range affected {
			for to := range affected {
				waits[pair{from, to}] = waits[pair{from, to}] || from == to || waits[pair{from, via}] && waits[pair{via, to}]
			}
		}
	}
	for o := range affected {
		n := 0
		for _, u := range w.updates {
			if waits[pair{o, u.Relationship.Resource}] && waits[pair{u.Relationship.Resource, o}] {
				n++
			}
		}
		most = max(most, n)
	}
	return most
}

func TestAnalysisNeedsMemory(t *testing.T) {
	var updates []store.Update
	for i := range objectsPerCheck {
		updates = append(updates, parse(t, fmt.Sprintf("folder:f%d#parent@folder:old1", i))...)
	}
	input := &Spool{}
	must(t, input.Add(updates...))
	start := state{}.apply(parse(t, tenant))
	p, err := NewPlan(t.Context(), input, Config{
		Model: start.model(compile(t, folders)), Reader: engine.NewMemory(start.list()...), PartSize: 1, MaxAtomic: 4,
		LacksMemory: func() bool { return true },
	})
	must(t, err)
	defer p.Close()
	if err := p.Order(t.Context()); !isIndivisible(err) || !strings.Contains(err.Error(), "with more memory") {
		t.Errorf("got %v", err)
	}
}
