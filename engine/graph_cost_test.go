package engine_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
	"github.com/pemba-authz/pemba/internal/testenv/shapes"
	"github.com/pemba-authz/pemba/schema"
)

// graphOnly returns a Reader that panics if the walk reads it.
func graphOnly(all ...engine.Relationship) *indexed {
	x := newIndexed(all...)
	x.Reader = nil
	return x
}

func questionOf(t *testing.T, text string) enginetest.Question {
	r := relationship(t, "%s", text)
	return enginetest.Question{Resource: r.Resource, Relation: r.Relation, Subject: r.Subject}
}

func mustCheck(t *testing.T, e *engine.Engine, text string, want engine.State) engine.Answer {
	t.Helper()
	q := questionOf(t, text)
	a, err := e.Check(t.Context(), q.Resource, q.Relation, q.Subject)
	if err != nil || a.State != want {
		t.Fatalf("%s: %v (%v), want %v", text, a.State, err, want)
	}
	return a
}

// TestShapesOnGraph uses the default thresholds, which random worlds are too small to reach.
func TestShapesOnGraph(t *testing.T) {
	for _, name := range shapes.Names() {
		shape, random := shapes.New(name, testenv.Size(400, 2000)), rand.New(rand.NewPCG(*seed, 0))
		walk := shapeEngine(t, shape.Relationships)
		walk.Limits.Depth = 1000
		onGraph, x := *walk, newIndexed(shape.Relationships[50:]...)
		x.write(false, shape.Relationships[:50]...)
		x.Reader, onGraph.Reader = nil, x
		for _, onGraph.Page.Size = range []int{3, 0} {
			page, user := shape.Question(random)
			q := enginetest.Question{Resource: page, Relation: "view", Subject: user}
			if got, want := answersTo(&onGraph, q, func() {}), answersTo(walk, q, func() {}); !slices.Equal(got, want) {
				t.Errorf("%s, %s: %d results differ from the walk's %d", name, q, len(got), len(want))
			}
		}
	}
}

func TestSharedSubjectsAreNotCopied(t *testing.T) {
	const users = 2000
	var all []engine.Relationship
	for i := range users {
		all = append(all, relationship(t, "team:all#member@user:%d", i))
		if i < users/4 {
			all = append(all, relationship(t, "board:%d#company@team:all", i), relationship(t, "board:%d#banned@user:%d", i, i), relationship(t, "asset:a#board@board:%d", i))
		}
	}
	// With a ban on every board, each subject is checked instead.
	for view, readsPerUser := range map[string]int{"company->member": 1, "company->member - banned": 150} {
		x := graphOnly(all...)
		e := engine.Engine{Reader: x, Limits: engine.Limits{CandidateBytes: int64(32 * len(all))}, Schema: compile(t, `
definition user {}
definition team { relation member: user }
definition board {
	relation company: team
	relation banned: user
	permission view = `+view+`
}
definition asset {
	relation board: board
	permission view = board->view
}`)}
		asset := engine.Object{Type: "asset", ID: "a"}
		if got := lines(e.LookupSubjects(t.Context(), asset, "view", "user", "", "")); len(got) != users || x.reads > readsPerUser*users {
			t.Errorf("%s: %d results in %d reads, the last %s", view, len(got), x.reads, got[len(got)-1])
		}
		e.Limits = engine.Limits{CandidateBytes: 1000, CandidateBytesSetting: "--memory"}
		_, err := e.SubjectCandidates(t.Context(), asset, "view", "user", "")
		if limit, ok := errors.AsType[*engine.LimitError](err); !ok || limit.Setting != "--memory" {
			t.Errorf("%s beyond its budget: %v", view, err)
		}
	}
}

const bannableSchema = `
definition user {}
definition group {
	relation direct: user | group#member
	relation banned: %s
	permission member = direct - banned
}`

func TestBannableGroups(t *testing.T) {
	all := []engine.Relationship{relationship(t, "group:999#direct@user:ana"), relationship(t, "group:7#banned@user:cy")}
	for i := 1; i < 1000; i++ {
		all = append(all, relationship(t, "group:%d#direct@group:%d#member", (i-1)/8, i))
	}
	e := &engine.Engine{}
	for _, e.OpenFGA = range []bool{true, false} {
		cost := func(banned string) int {
			x := graphOnly(all...)
			e.Schema, e.Reader = compile(t, fmt.Sprintf(bannableSchema, banned)), x
			answersTo(e, questionOf(t, "group:0#member@user:ana"), func() {})
			return x.reads
		}
		if plain, bannable := cost("user"), cost("user | group#member"); bannable > plain {
			t.Errorf("%d reads, and %d if groups may be banned", plain, bannable)
		}
	}
	for _, text := range []string{
		"group:998#banned@group:997#member", "group:997#banned@group:998#member",
		"group:998#direct@user:one", "group:998#direct@user:both", "group:997#direct@user:both",
	} {
		all = append(all, relationship(t, "%s", text))
	}
	e.Reader = newIndexed(all...)
	mustCheck(t, e, "group:0#member@user:ana", engine.Yes)
	mustCheck(t, e, "group:0#member@user:one", engine.Yes)
	mustCheck(t, e, "group:0#member@user:stranger", engine.No)
	q := questionOf(t, "group:0#member@user:both")
	if _, err := e.Check(t.Context(), q.Resource, q.Relation, q.Subject); !errors.As(err, new(*engine.CycleError)) {
		t.Errorf("a member of both groups: %v", err)
	}
}

func TestTangledGroupsStayOnGraph(t *testing.T) {
	all, random := []engine.Relationship{relationship(t, "group:499#direct@user:ana")}, rand.New(rand.NewPCG(*seed, 0))
	for i := range 2000 {
		all = append(all, relationship(t, "group:%d#direct@group:%d#member", i%500, []int{(i + 1) % 500, random.IntN(500)}[min(i/500, 1)]))
	}
	e := &engine.Engine{Schema: compile(t, fmt.Sprintf(bannableSchema, "user")), Reader: graphOnly(all...)}
	mustCheck(t, e, "group:0#member@user:ana", engine.Yes)
	mustCheck(t, e, "group:0#member@user:bo", engine.No)
}

func TestCachedResultsExpire(t *testing.T) {
	all := []engine.Relationship{relationship(t, "node:z#reader@user:bo[expiration:2030-01-01T00:00:00Z]")}
	for i := range 3000 {
		all = append(all, relationship(t, "node:a#child@node:%d", i), relationship(t, "node:%d#parent@node:z", i))
	}
	e := &engine.Engine{Reader: graphOnly(all...), Now: all[0].Trait.Expires.Add(-time.Hour), Schema: compile(t, `
use expiration
definition user {}
definition node {
	relation parent: node
	relation child: node
	relation reader: user with expiration
	permission read = reader + parent->read
	permission move = child.all(read)
}`)}
	for i, want := range []struct {
		state              engine.State
		resources, recalls int
	}{{engine.Yes, 3001, 0}, {engine.Yes, 3001, 1}, {engine.No, 0, 0}} {
		e.Cost = &engine.LookupCost{}
		a, found := mustCheck(t, e, "node:a#move@user:bo", want.state), lines(e.LookupResources(t.Context(), "node", "read", all[0].Subject, ""))
		if a.Recalls != want.recalls || e.Cost.Cached != (want.recalls > 0) || len(found) != want.resources {
			t.Errorf("request %d: %+v, %d resources, %+v", i, a, len(found), e.Cost)
		}
		e.Now = e.Now.Add(30 * time.Minute)
	}
}

// TestCachedOperands looks up resources that share a large operand, across a merge and an expiration.
func TestCachedOperands(t *testing.T) {
	const users = 1200
	var all []engine.Relationship
	for i := range users {
		all = append(all, relationship(t, "org:o#active@user:%d[expiration:2030-01-01T00:00:00Z]", i))
		for _, doc := range []string{"a", "b"} {
			all = append(all, relationship(t, "doc:%s#viewer@user:%d", doc, i), relationship(t, "doc:%s#org@org:o", doc))
		}
	}
	x := graphOnly(all...)
	x.write(false, relationship(t, "doc:b#viewer@user:00")) // the merge renumbers the users after it
	e := &engine.Engine{Reader: x, Now: all[0].Trait.Expires.Add(-time.Hour), Schema: compile(t, `
use expiration
definition user {}
definition org { relation active: user with expiration }
definition doc {
	relation org: org
	relation viewer: user
	permission view = viewer & org->active
}`)}
	viewers := func(doc string) []string {
		return lines(e.LookupSubjects(t.Context(), engine.Object{Type: "doc", ID: doc}, "view", "user", "", ""))
	}
	want := viewers("a")
	x.merge()
	if len(want) != users || !slices.Equal(viewers("b"), want) || !slices.Equal(viewers("a"), want) {
		t.Error("the viewers differ after a merge")
	}
	if e.Now = all[0].Trait.Expires; len(viewers("a")) > 0 {
		t.Error("the viewers outlive their expiration")
	}
}

// TestRowsStopAtTheDepthLimit: a row that no check confirms would never be deleted.
func TestRowsStopAtTheDepthLimit(t *testing.T) {
	all := []engine.Relationship{relationship(t, "doc:d#viewer@group:0#member"), relationship(t, "doc:d#banned@user:cy")}
	for i := range 10 {
		all = append(all, relationship(t, "group:%d#member@group:%d#member", i, i+1), relationship(t, "group:%d#member@user:%d", i, i))
	}
	s := compile(t, `
definition user {}
definition group { relation member: user | group#member }
definition doc {
	relation viewer: group#member
	relation banned: user
	permission view = viewer - banned
}`)
	plan := engine.NewSetPlan(s, []*schema.Relation{s.Relation("doc", "view")}, []*schema.Type{s.Type("user")})
	r := engine.SetReader{
		Plan: plan, Engine: &engine.Engine{Schema: s, Reader: newIndexed(all...), Limits: engine.Limits{Depth: 3}},
		Mentioned: func(engine.Object) (bool, error) { return true, nil },
	}
	if got, err := r.Members(t.Context(), engine.SetRef{Object: all[0].Resource, Relation: "view"}); err != nil || len(got) != 3 {
		t.Errorf("%v, %v; want the three users within the limit", got, err)
	}
}

// TestBannedCompanyCost: a lookup does not read a group that is both granted and banned.
func TestBannedCompanyCost(t *testing.T) {
	s := compile(t, `
		definition user {}
		definition team { relation member: user | team#member }
		definition page {
			relation parent: page
			relation viewer: user | team#member
			relation banned: team#member
			permission blocked = banned + parent->blocked
			permission view = (viewer + parent->view) - blocked
		}`)
	cost := func(teams int) int {
		var all []engine.Relationship
		for _, text := range []string{"p#viewer@team:0#member", "p#viewer@user:auditor", "p#viewer@user:1", "p#parent@page:q", "q#banned@team:0#member"} {
			all = append(all, relationship(t, "page:%s", text))
		}
		for i := 1; i < teams; i++ {
			all = append(all, relationship(t, "team:%d#member@team:%d#member", (i-1)/30, i), relationship(t, "team:%d#member@user:%d", i, i))
		}
		x := graphOnly(all...)
		if got := subjectsOf(t, &engine.Engine{Schema: s, Reader: x}, all[0].Resource); !slices.Equal(got, []string{"auditor"}) {
			t.Errorf("viewers: %q", got)
		}
		return x.reads
	}
	if small, large := cost(1000), cost(10000); large > 2*small {
		t.Errorf("%d reads, and %d with ten times the teams", small, large)
	}
}

func subjectsOf(t *testing.T, e *engine.Engine, resource engine.Object) (ids []string) {
	t.Helper()
	for r, err := range e.LookupSubjects(t.Context(), resource, "view", "user", "", "") {
		if err != nil {
			t.Fatal(err)
		}
		ids = append(ids, r.ID)
	}
	return ids
}
