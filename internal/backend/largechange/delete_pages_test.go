package largechange

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/change/bulk"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/faketime"
)

const pagedSchema = `use constraint
definition user {}
definition team { relation member: user }
definition doc {
	relation viewer: user | user:* | team#member
	relation banned: user | team#member
	permission view = viewer - banned
}
definition file {
	relation owner: user
	relation viewer: user
	constraint owned = at_least_one(owner)
}`

type pagedTest struct{ *runnerTest }

func newPagedTest(t *testing.T) pagedTest {
	return pagedTest{runnerTest: newRunnerTest(t, replica.Config{}, pagedSchema)}
}

func (s pagedTest) touch(texts ...string) {
	var tx store.Transaction
	for _, text := range texts {
		r, err := engine.ParseRelationship(text)
		s.Must(err)
		tx.Updates = append(tx.Updates, store.Update{Op: store.Touch, Relationship: r})
	}
	s.Write(tx)
}

func (s pagedTest) deletePage(f store.Filter, limit int) (more bool) {
	_, more, err := s.runner.DeleteLiterally(s.T.Context(), store.Transaction{Deletes: filterDeletes([]store.Filter{f}, limit, true)})
	s.Must(err)
	return more
}

func TestPagedDeletesKeepTheirPlans(t *testing.T) {
	const workers, limit = 20, 2
	s := newPagedTest(t)
	for team := range workers {
		texts := []string{fmt.Sprintf("doc:a#viewer@team:%d#member", team), fmt.Sprintf("doc:b#banned@team:%d#member", team)}
		for user := range 20 {
			texts = append(texts, fmt.Sprintf("team:%d#member@user:%d", team, user))
		}
		s.touch(texts...)
	}
	filter := func(team int) store.Filter { return store.Filter{ResourceType: "team", ResourceID: fmt.Sprint(team)} }
	plans := map[*pagedDelete]bool{}
	for round := range 4 {
		for team := range workers {
			s.deletePage(filter(team), limit)
			p := s.runner.pages.take(pageRequest([]store.Filter{filter(team)}, limit))
			if p == nil || !s.runner.pages.put(p, pagedBudget(s.Limits)) {
				t.Fatalf("worker %d has no plan", team)
			}
			plans[p] = true
			s.touch(fmt.Sprintf("team:%d#member@user:new%d", team, round))
		}
	}
	for team := range workers {
		for s.deletePage(filter(team), limit) {
		}
	}
	if left := s.Replica.StoreStats().Relationships; len(plans) != workers || left != 2*workers || s.runner.pages.bytes != 0 {
		t.Errorf("%d workers made %d plans, and left %d relationships and %d bytes", workers, len(plans), left, s.runner.pages.bytes)
	}
}

// viewers returns the allowed checks, now and without the matches of a filter.
func (s pagedTest) viewers(f store.Filter) (now, end map[string]bool) {
	snap, err := s.SnapshotForWrite(s.T.Context(), 0)
	s.Must(err)
	defer snap.Close()
	compiled, err := snap.Schema()
	s.Must(err)
	allowed := func(reader engine.Reader) map[string]bool {
		all := map[string]bool{}
		e := engine.Engine{Schema: compiled, Reader: reader, Now: time.Now()}
		for i := range 9 {
			doc := engine.Object{Type: "doc", ID: fmt.Sprint(i / 3)}
			user := engine.Subject{Object: engine.Object{Type: "user", ID: fmt.Sprint(i % 3)}}
			answer, err := e.Check(s.T.Context(), doc, "view", user)
			s.Must(err)
			all[fmt.Sprint(doc, user)] = answer.State == engine.Yes
		}
		return all
	}
	return allowed(snap), allowed(engine.Without(snap, func(r engine.Relationship) bool { return f.Matches(&r) }))
}

// No page may grant what neither the state after the last write nor the end of the delete grants.
func TestPagesAreSafeBesideLateMatches(t *testing.T) {
	s := newPagedTest(t)
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	formats := []string{
		"team:%d#member@user:%d", "team:%d#member@user:%d", "doc:%d#viewer@user:%d", "doc:%d#viewer@team:%d#member",
		"doc:%d#banned@user:%d", "doc:%d#banned@team:%d#member", "doc:%[1]d#viewer@user:*",
	}
	write := func() { s.touch(fmt.Sprintf(formats[random.IntN(len(formats))], random.IntN(3), random.IntN(3))) }
	// Memberships both grant and ban, so pages of one have no safe order for them.
	filters := []store.Filter{{ResourceType: "doc"}, {ResourceType: "doc", Subject: &store.SubjectFilter{Type: "user"}}}
	for round := range testenv.Size(20, 600) {
		for range 16 {
			write()
		}
		f := filters[random.IntN(len(filters))]
		start, end := s.viewers(f)
		for s.deletePage(f, 1) {
			now, _ := s.viewers(f)
			for check, allowed := range now {
				if allowed && !start[check] && !end[check] {
					t.Fatalf("round %d: a page of %s has granted %s", round, f, check)
				}
			}
			if random.IntN(2) == 0 {
				write()
				start, end = s.viewers(f)
			}
		}
	}
}

// Memberships that are safe only together are separated, and a page is filled up after others' deletes.
func TestPagesHaveTheirLimit(t *testing.T) {
	const limit = 3
	s := newPagedTest(t)
	for team := range 5 {
		s.touch(fmt.Sprintf("doc:a#viewer@team:%d#member", team), fmt.Sprintf("doc:b#banned@team:%d#member", team))
		for user := range 8 {
			s.touch(fmt.Sprintf("team:%d#member@user:%d", team, user))
		}
	}
	request := store.Transaction{Deletes: filterDeletes([]store.Filter{{ResourceType: "team"}}, limit, true)}
	for page := 0; ; page++ {
		done, more, err := s.runner.DeleteLiterally(t.Context(), request)
		s.Must(err)
		if done.Count > limit || (more && done.Count < limit) {
			t.Fatalf("page %d has %d relationships", page, done.Count)
		}
		if !more {
			break
		}
		one := store.Filter{ResourceType: "team", ResourceID: "4", Subject: &store.SubjectFilter{Type: "user", ID: fmt.Sprint(page + 1)}}
		s.Write(s.Deleting(one))
	}
	if left := s.Replica.StoreStats().Relationships; left != 10 {
		t.Errorf("%d relationships are left, want the 10 of the documents", left)
	}
}

func TestLateGrantPrecedesItsBan(t *testing.T) {
	s := newPagedTest(t)
	s.touch("team:0#member@user:0")
	docs := store.Filter{ResourceType: "doc"}
	for _, banned := range []string{"user:0", "team:0#member"} {
		for _, granted := range []string{"user:0", "user:*", "team:0#member"} {
			for doc := range 4 {
				s.touch(fmt.Sprintf("doc:%d#banned@%s", doc, banned))
			}
			s.deletePage(docs, 1)
			s.touch("doc:1#viewer@" + granted)
			for s.deletePage(docs, 1) {
				if now, _ := s.viewers(docs); now["doc:1 user:0"] {
					t.Fatalf("the ban of %s was deleted before the grant to %s", banned, granted)
				}
			}
		}
	}
}

// The late match grants nothing until the schema changes, which leaves the order of the bans valid.
func TestLateMatchFollowsSchema(t *testing.T) {
	unused := strings.Replace(pagedSchema, "permission view", "relation guest: user\npermission view", 1)
	s := pagedTest{runnerTest: newRunnerTest(t, replica.Config{}, unused)}
	for doc := range 6 {
		s.touch(fmt.Sprintf("doc:%d#banned@user:0", doc))
	}
	docs := store.Filter{ResourceType: "doc"}
	s.deletePage(docs, 1)
	s.touch("doc:2#guest@user:0")
	s.deletePage(docs, 1)
	s.Write(store.Transaction{Schema: new(strings.Replace(unused, "viewer - banned", "(viewer + guest) - banned", 1))})
	for s.deletePage(docs, 1) {
		if now, _ := s.viewers(docs); now["doc:2 user:0"] {
			t.Fatal("the ban was deleted before the guest")
		}
	}
}

func TestLateMatchPrecedesItsOwner(t *testing.T) {
	s := newPagedTest(t)
	s.touch("file:a#owner@user:ana", "file:b#owner@user:ana", "file:c#owner@user:ana", "file:d#owner@user:ana")
	files := store.Filter{ResourceType: "file"}
	s.deletePage(files, 1)
	s.touch("file:b#viewer@user:bo")
	for s.deletePage(files, 1) {
	}
}

func TestKeptPlansAreBounded(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		const budget = 1000
		var all pagedDeletes
		put := func(request string) bool {
			return all.put(&pagedDelete{changePlan: &changePlan{Plan: &bulk.Plan{}}, request: request, bytes: 600}, budget)
		}
		if !put("a") || !put("b") || put("c") {
			t.Fatal("want room for exactly two plans")
		}
		if used := all.take("a"); put("c") || !all.put(used, budget) {
			t.Error("a plan in use has lost its place")
		}
		time.Sleep(pagedDeleteAge + time.Second)
		synctest.Wait()
		if len(all.idle) != 0 || all.bytes != 0 {
			t.Errorf("abandoned plans remain: %v, %d bytes", all.idle, all.bytes)
		}
	})
}
