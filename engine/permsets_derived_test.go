package engine_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
	"github.com/pemba-authz/pemba/schema"
)

const restrictedSchema = `
caveat on_site(office bool) { office }
definition user {}
definition group { relation member: user | group#member }
definition org {
	relation parent: org
	relation admin: user | group#member
	relation auditor: user
	permission manage = admin + auditor + parent->manage
}
definition tenant {
	relation org: org
	relation guest: user | user:* | user with on_site | group#member
	permission access = member + guest + org->admin
	permission reach = guest + org->manage
	relation member: user | user:* | user with on_site | group#member
	relation suspended: user | user with on_site | group#member
	permission active = member - suspended
}
definition folder {
	relation tenant: tenant | tenant with on_site
	relation parent: folder | folder with on_site
	relation viewer: user | user:* | group#member
	relation editor: group#member
	relation banned: user | user:* | user with on_site | group#member
	permission blocked = banned + parent->blocked + tenant->suspended
	relation guest: user
	permission inside = tenant->active + parent->inside
	permission open = guest + tenant->access
	permission invited = guest + editor + parent->invited + tenant->access
	permission allowed = tenant->member - tenant->suspended
	permission edit = (editor + parent->edit) & tenant->active
	permission view = %s
}
definition doc {
	relation tenant: tenant
	relation parent: folder
	relation viewer: user | group#member
	relation banned: user
	permission blocked = banned + parent->blocked
	permission inside = parent->inside
	permission allowed = tenant->member - tenant->suspended
	permission edit = parent->edit
	permission view = %s
}`

const unrestrictedView = "viewer + parent->view"

var restrictedViews = []string{
	"(viewer + parent->view) & tenant->active",
	"tenant->active & (viewer + edit + parent->view)",
	"(viewer + parent->view) - tenant->suspended",
	"(viewer + parent->view) - blocked",
	"((viewer + parent->view) - banned) & inside",
	"((viewer + parent->view) & tenant->member) - blocked",
	"(viewer & allowed) + (tenant->active & parent->view)",
	"(viewer + parent->view) & inside & tenant->member",
	"(viewer + parent->view) & tenant->access",
	"((viewer + parent->view) & tenant->access) - blocked",
	"(viewer + parent->view) & parent->open & tenant->reach",
	"(viewer + parent->view) & (parent->invited - tenant->suspended)",
	"(viewer + parent->view) & (tenant->active + tenant->reach) - parent->open",
}

// restrictedWorld draws a world in which most sets have restrictions.
func restrictedWorld(t *testing.T, seed uint64) enginetest.World {
	forms := strings.Fields(`group:N#member@user:N group:N#member@user:N group:N#member@group:N#member
		tenant:N#member@user:N tenant:N#member@user:N tenant:N#member@group:N#member tenant:N#suspended@user:N
		folder:N#tenant@tenant:N folder:N#tenant@tenant:N folder:N#parent@folder:N folder:N#viewer@user:N
		folder:N#viewer@group:N#member folder:N#editor@group:N#member folder:N#banned@user:N
		doc:N#tenant@tenant:N doc:N#parent@folder:N doc:N#viewer@user:N doc:N#viewer@group:N#member
		tenant:N#org@org:N tenant:N#guest@user:N org:N#admin@user:N folder:N#guest@user:N`)
	rare := strings.Fields(`tenant:N#member@user:* folder:N#viewer@user:* doc:N#banned@user:N
		tenant:N#member@user:N[on_site] tenant:N#suspended@user:N[on_site] tenant:N#suspended@group:N#member
		folder:N#tenant@tenant:N[on_site] folder:N#parent@folder:N[on_site] folder:N#banned@group:N#member
		folder:N#banned@user:* folder:N#banned@user:N[on_site]
		tenant:N#guest@user:* tenant:N#guest@user:N[on_site] tenant:N#guest@group:N#member
		org:N#parent@org:N org:N#auditor@user:N org:N#admin@group:N#member`)
	views := append([]string{unrestrictedView}, restrictedViews...)
	random := rand.New(rand.NewPCG(seed, 0))
	draw := func(from []string) string { return from[random.IntN(len(from))] }
	var all []engine.Relationship
	for i := range 44 {
		text := draw(forms)
		if i < 5 {
			text = draw(rare)
		}
		for range 2 {
			text = strings.Replace(text, "N", fmt.Sprint(random.IntN(3)), 1)
		}
		all = append(all, relationship(t, "%s", text))
	}
	return enginetest.World{Seed: seed, Schema: fmt.Sprintf(restrictedSchema, draw(views), draw(views)), Relationships: engine.NewMemory(all...).All()}
}

func TestDerivedSetsInRandomWorlds(t *testing.T) {
	caveats := &cachedCaveats{compiler: caveat.New()}
	for n := range uint64(testenv.Size(*setWorlds/4, *setWorlds)) {
		w := restrictedWorld(t, *seed+n)
		if _, err := open(w, caveats); err != nil {
			t.Fatal(err)
		}
		follow := func(w enginetest.World) error { return followWorld(t.Context(), w, caveats, &setCensus{}) }
		if follow(w) != nil {
			small := enginetest.Shrink(w, func(w enginetest.World) bool { return follow(w) != nil })
			t.Fatalf("world %d: %v\n%s", w.Seed, follow(small), small)
		}
	}
}

func followRestricted(t *testing.T, view string, relationships []string) (*banning, engine.SetRows) {
	t.Helper()
	text := fmt.Sprintf(restrictedSchema, view, view)
	s, err := schema.Compile(text, schema.Options{Caveats: caveat.New()})
	if err != nil {
		t.Fatal(err)
	}
	follow := []*schema.Relation{s.Relation("doc", "view")}
	subjects := []*schema.Type{s.Type("user")}
	b := followPlan(t, engine.NewSetPlan(s, follow, subjects).WithStableRestrictions(), relationships)
	b.Schema = text
	b.follow = follow
	b.subjects = subjects
	rows, err := rowsOf(t.Context(), b.reader(b.at), b.at)
	if err != nil {
		t.Fatal(err)
	}
	return b, rows
}

// tenantWith has 100 users in two groups, and documents in a chain of three folders.
func tenantWith(documents int) []string {
	all := []string{"tenant:t#suspended@user:0", "folder:1#parent@folder:0", "folder:2#parent@folder:1", "folder:0#banned@user:9"}
	for i := range 3 {
		all = append(all, fmt.Sprintf("folder:%d#tenant@tenant:t", i))
	}
	for i := range 100 {
		all = append(all, fmt.Sprintf("tenant:t#member@user:%d", i), fmt.Sprintf("group:%d#member@user:%d", i%2, i))
	}
	for i := range documents {
		all = append(all, fmt.Sprintf("doc:%d#tenant@tenant:t", i), fmt.Sprintf("doc:%d#parent@folder:%d", i, i%3), fmt.Sprintf("doc:%d#viewer@group:%d#member", i, i%2))
	}
	return all
}

func TestRestrictedRowsFollowTheRelationships(t *testing.T) {
	_, plain := followRestricted(t, unrestrictedView, tenantWith(200))
	for _, view := range restrictedViews[:8] { // the others are for TestMembershipsKeepNames and the random worlds
		measure := func(documents int) (rows, changed, reads int) {
			b, all := followRestricted(t, view, tenantWith(documents))
			b.toggle("tenant:t#suspended@user:1") // fills the index of derived sets
			changes, reads := b.toggle("tenant:t#suspended@user:2")
			return len(all.Members) + len(all.Links), changes.Len(), reads
		}
		_, fewChanged, fewReads := measure(20)
		rows, changed, reads := measure(200)
		if limit := 2 * (len(plain.Members) + len(plain.Links)); rows > limit {
			t.Errorf("%s has %d rows, want at most %d", view, rows, limit)
		}
		if changed == 0 || changed > fewChanged || reads > 2*fewReads {
			t.Errorf("%s: a suspension changes %d rows in %d reads, and %d in %d with ten times the documents", view, fewChanged, fewReads, changed, reads)
		}
	}
}

// scatteredBans is tenantWith, and twenty more folders that each ban another user.
func scatteredBans() []string {
	all := tenantWith(100)
	for i := range 100 {
		all = append(all, fmt.Sprintf("doc:%d#parent@folder:sub%d", i, i/5))
	}
	for i := range 20 {
		all = append(all, fmt.Sprintf("folder:sub%d#parent@folder:0", i), fmt.Sprintf("folder:sub%d#banned@user:%d", i, 10+i%4))
	}
	return append(all, "group:0#member@group:inner#member", "group:inner#member@user:inner")
}

func TestScatteredBansShareTheirGroups(t *testing.T) {
	_, plain := followRestricted(t, unrestrictedView, scatteredBans())
	b, rows := followRestricted(t, "(viewer + parent->view) - blocked", scatteredBans())
	if limit := 3 * len(plain.Members); len(rows.Members) > limit {
		t.Errorf("%d member rows, want at most %d", len(rows.Members), limit)
	}
	for _, subject := range []string{"user:inner", "user:10", "user:50[on_site]", "group:inner#member", "user:*"} {
		for range 2 {
			changes, _ := b.toggle("folder:sub3#banned@" + subject)
			if err := b.apply(t.Context(), rows, changes, b.at); err != nil {
				t.Fatal(subject, err)
			}
			if err := b.compare(b.at, rows, &setCensus{}); err != nil {
				t.Fatal(subject, err)
			}
		}
	}
}

// Each level has two parents in different tenants, and so doubles the distinct restrictions.
func TestTooManyRestrictionsAreResolved(t *testing.T) {
	const levels = 30
	all := []string{"doc:d#parent@folder:0a", "doc:d#tenant@tenant:0a", "group:g#member@user:ana", fmt.Sprintf("folder:%da#viewer@group:g#member", levels-1)}
	for i := range levels {
		for _, id := range []string{fmt.Sprint(i, "a"), fmt.Sprint(i, "b")} {
			all = append(all, "folder:"+id+"#tenant@tenant:"+id, "tenant:"+id+"#member@user:ana")
			all = append(all, fmt.Sprintf("folder:%s#parent@folder:%da", id, i+1), fmt.Sprintf("folder:%s#parent@folder:%db", id, i+1))
		}
	}
	b, rows := followRestricted(t, restrictedViews[0], all)
	cut := []string{"folder:0a#parent@folder:1a", "folder:0a#parent@folder:1b"}
	for _, change := range [][]string{cut, cut, {"tenant:9a#member@user:ana"}, {"tenant:9b#member@user:ana"}} {
		changes, _ := b.toggle(change...)
		if err := b.apply(t.Context(), rows, changes, b.at); err != nil {
			t.Fatal(change, err)
		}
		if err := b.compare(b.at, rows, &setCensus{}); err != nil {
			t.Fatal(change, err)
		}
	}
}

func TestBanWithoutAnswerDenies(t *testing.T) {
	b, _ := followRestricted(t, restrictedViews[2], tenantWith(2))
	ban := relationship(t, "tenant:t#suspended@user:1[on_site]")
	b.at.relationships[ban.Key()] = ban.Trait
	for office, want := range map[any]engine.State{false: engine.Yes, "no boolean": engine.No} {
		b.Context = map[string]any{"office": office}
		rows, err := rowsOf(t.Context(), b.reader(b.at), b.at)
		if got := joined(rows, engine.SetRef{Object: engine.Object{Type: "doc", ID: "1"}, Relation: "view"}, ban.Subject.Object); got != want || err != nil {
			t.Errorf("with %v: %v (%v), want %v", office, got, err, want)
		}
	}
}

func TestSuspensionReachesNewDerivedSet(t *testing.T) {
	b, rows := followRestricted(t, restrictedViews[0], append(tenantWith(2), "group:new#member@user:2"))
	for _, change := range []string{"tenant:t#suspended@user:1", "doc:1#viewer@group:new#member", "tenant:t#suspended@user:2"} {
		changes, _ := b.toggle(change)
		if err := b.apply(t.Context(), rows, changes, b.at); err != nil {
			t.Fatal(change, err)
		}
	}
}
