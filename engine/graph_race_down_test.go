package engine_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/testenv"
)

// nestedGuards is a chain of folders with inherited roles, each under a guard.
type nestedGuards struct {
	schema        string
	roles, levels int
	teams         bool // the tenant's members are in nested teams
}

func drawNestedGuards(random *rand.Rand) nestedGuards {
	g := nestedGuards{roles: 1 + random.IntN(12), levels: 1 + random.IntN(12), teams: random.IntN(2) == 0}
	var lines strings.Builder
	for i := range g.roles {
		granted := fmt.Sprintf("role%d + parent->can%d", i, i)
		for lower := range i {
			if lower == i-1 || random.IntN(3) == 0 {
				granted += fmt.Sprint(" + can", lower)
			}
		}
		forms := []string{"(%s) & org->member", "org->active & (%s)", "((%s) - org->suspended) & insider", "((%s) & org->member) - org->suspended", "staff & (%s)"}
		fmt.Fprintf(&lines, "relation role%d: user | team#member\npermission can%d = "+forms[random.IntN(len(forms))]+"\n", i, i, granted)
	}
	g.schema = fmt.Sprintf(`
definition user {}
definition team { relation member: user | team#member }
definition org {
	relation member: user | team#member
	relation suspended: user
	permission active = member - suspended
}
definition folder {
relation org: org
relation staff: org#member
relation parent: folder
permission insider = org->active
%spermission view = can%d
}`, lines.String(), g.roles-1)
	return g
}

func (g nestedGuards) reads(t *testing.T, members int) int {
	all := []engine.Relationship{relationship(t, "org:o#suspended@user:99"), relationship(t, "org:o#member@team:0#member"), relationship(t, "folder:0#role0@user:outsider")}
	for i := range members {
		if g.teams {
			all = append(all, relationship(t, "team:%d#member@user:%d", i/5, i), relationship(t, "team:%d#member@team:%d#member", i/50, 1+i/5))
		} else {
			all = append(all, relationship(t, "org:o#member@user:%d", i))
		}
	}
	for i := range g.levels {
		all = append(all, relationship(t, "folder:%d#org@org:o", i), relationship(t, "folder:%d#staff@org:o#member", i), relationship(t, "folder:%d#role%d@user:%d", i, i%g.roles, i))
		if i > 0 {
			all = append(all, relationship(t, "folder:%d#parent@folder:%d", i-1, i))
		}
	}
	x := graphOnly(all...)
	if found := subjectsOf(t, &engine.Engine{Schema: compile(t, g.schema), Reader: x}, engine.Object{Type: "folder", ID: "0"}); len(found) != g.levels {
		t.Fatalf("%d levels have the viewers %q\n%s", g.levels, found, g.schema)
	}
	return x.reads
}

func TestNestedGuardsCostTheirGrants(t *testing.T) {
	for n := range uint64(testenv.Size(6, 30)) {
		g := drawNestedGuards(rand.New(rand.NewPCG(*seed+n, 0)))
		base := g.reads(t, 1000)
		enlarged := g.reads(t, 10_000)
		t.Logf("seed %d, %d roles, %d levels, teams %v: %d reads, and %d with ten times the members", *seed+n, g.roles, g.levels, g.teams, base, enlarged)
		if enlarged > 2*base {
			t.Errorf("the reads follow the members of the guard\n%s", g.schema)
		}
	}
}

func TestPortalReadersCostTheirGrants(t *testing.T) {
	text, err := os.ReadFile("../testdata/portal/schema.zed")
	if err != nil {
		t.Fatal(err)
	}
	s := compile(t, string(text))
	reads := func(groups int) (costs []int) {
		var all []engine.Relationship
		add := func(format string, args ...any) { all = append(all, relationship(t, format, args...)) }
		add("company:c#administrator@user:0")
		add("company:c#deactivated@user:7")
		add("subscription:s#company@company:c")
		add("subscription:s#participant@group:0#member")
		for i := range groups {
			add("group:%d#company@company:c", i)
			add("group:%d#direct_member@group:%d#member", i/6, i+1)
			for user := 10 * i; user < 10*i+10; user++ {
				add("company:c#pool_user@user:%d", user)
				add("group:%d#direct_member@user:%d", i, user)
			}
		}
		const models = 8
		for m := range models {
			add("model:%d#subscription@subscription:s", m)
			add("model:%d#owner@user:1", m)
			for i := range m {
				add("model:%d#%s@group:%d#member", m, []string{"editor", "contributor"}[i%2], groups-1-i)
			}
		}
		x := graphOnly(all...)
		for m := range models {
			x.write(false, relationship(t, "installation:i#observer@user:%d", m)) // so that nothing is cached
			before := x.reads
			e := &engine.Engine{Schema: s, Reader: x}
			if found := lines(e.LookupSubjects(t.Context(), engine.Object{Type: "model", ID: fmt.Sprint(m)}, "read", "user", "", "")); len(found) != 2+10*m {
				t.Fatalf("model %d has the readers %q", m, found)
			}
			costs = append(costs, x.reads-before)
		}
		return costs
	}
	base := reads(300)
	enlarged := reads(3000)
	t.Logf("%d reads, and %d with ten times the users", base, enlarged)
	if !slices.EqualFunc(base, enlarged, func(few, many int) bool { return many <= 2*few }) {
		t.Error("the reads follow the size of the company")
	}
}

func TestGuardedSubjectsEqualTheReference(t *testing.T) {
	caveats := &cachedCaveats{compiler: caveat.New()}
	for n := range uint64(*setWorlds) {
		world, err := open(restrictedWorld(t, *seed+n), caveats)
		if err != nil {
			t.Fatal(err)
		}
		e := world.engine
		e.Reader = newIndexed(world.Relationships...)
		e.Tune(rand.New(rand.NewPCG(*seed, n)))
		for i := range 6 {
			resource := engine.Object{Type: []string{"doc", "folder"}[i%2], ID: fmt.Sprint(i / 2)}
			found := map[string]engine.State{}
			for r, err := range e.LookupSubjects(t.Context(), resource, "view", "user", "", "") {
				if err != nil {
					t.Fatal(err)
				}
				for _, listed := range append(r.Excluded, r) {
					found[listed.ID] = listed.State
				}
			}
			for _, id := range world.ref.Objects("user") {
				got, listed := found[id]
				if !listed {
					got = found[engine.Wildcard]
				}
				if want := world.ref.Check(resource, "view", engine.Subject{Object: engine.Object{Type: "user", ID: id}}); outcome(got) != want {
					t.Fatalf("user %s on %s: %s, want %s\n%s", id, resource, got, want, world.World)
				}
			}
		}
	}
}

// Races of permissions that all include each other could nest in every order.
func TestMutuallyRecursiveGuards(t *testing.T) {
	const roles = 8
	const levels = 12
	granted := "viewer"
	for i := range roles {
		granted += fmt.Sprint(" + parent->can", i)
	}
	text := "definition user {}\ndefinition folder {\nrelation parent: folder\nrelation viewer: user\nrelation member: user\npermission view = can0\n"
	for i := range roles {
		text += fmt.Sprintf("permission can%d = (%s) & member\n", i, granted)
	}
	all := []engine.Relationship{relationship(t, "folder:%d#viewer@user:0", levels-1)}
	for i := range levels {
		all = append(all, relationship(t, "folder:%d#parent@folder:%d", i, i+1))
		for member := range 200 {
			all = append(all, relationship(t, "folder:%d#member@user:%d", i, member))
		}
	}
	x := graphOnly(all...)
	found := subjectsOf(t, &engine.Engine{Schema: compile(t, text+"}"), Reader: x}, engine.Object{Type: "folder", ID: "0"})
	if len(found) != 1 || x.reads > 1_000_000 {
		t.Errorf("%q in %d reads", found, x.reads)
	}
}
