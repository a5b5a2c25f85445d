package spicedb_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/lib/thresholds"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

// changingWorld deletes and restores the relationships of a random world, and advances its clock.
type changingWorld struct {
	*servertest.World
	t       *testing.T
	random  *rand.Rand
	all     []engine.Relationship
	deleted map[int]bool
}

func (w *changingWorld) change() {
	request := &v1.WriteRelationshipsRequest{}
	for _, i := range w.random.Perm(len(w.all))[:w.random.IntN(min(len(w.all), 4)+1)] {
		w.deleted[i] = !w.deleted[i]
		update := &v1.RelationshipUpdate{Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: servertest.FromRelationship(w.t, w.all[i])}
		if w.deleted[i] {
			update.Operation = v1.RelationshipUpdate_OPERATION_DELETE
		}
		request.Updates = append(request.Updates, update)
	}
	if len(request.Updates) > 0 {
		if _, err := w.Permissions.WriteRelationships(w.t.Context(), request); err != nil {
			w.t.Fatal(err)
		}
	}
	w.Relationships = nil
	for i, r := range w.all {
		if !w.deleted[i] {
			w.Relationships = append(w.Relationships, r)
		}
	}
	w.Now = w.Now.Add(time.Duration(w.random.IntN(2)) * time.Minute)
	w.Clock.Set(w.Now)
	var err error
	w.Ref, err = w.Reference()
	if err != nil {
		w.t.Fatal(err)
	}
}

// pagedLookup is a lookup in pages of one result.
type pagedLookup struct {
	typeName string
	page     func(after *v1.Cursor) ([]string, *v1.Cursor, error)
	check    func(id string) enginetest.Outcome
}

func (w *changingWorld) lookups(q enginetest.Question) []pagedLookup {
	values := servertest.ToStruct(w.t, w.World.Context)
	resources := pagedLookup{
		typeName: q.Resource.Type,
		page: func(after *v1.Cursor) ([]string, *v1.Cursor, error) {
			return singleResources(w.Harness, &v1.LookupResourcesRequest{
				ResourceObjectType: q.Resource.Type, Permission: q.Relation, Subject: servertest.Subject(w.t, q.Subject.String()),
				Context: values, OptionalLimit: 1, OptionalCursor: after,
			})
		},
		check: func(id string) enginetest.Outcome {
			return w.Ref.Check(engine.Object{Type: q.Resource.Type, ID: id}, q.Relation, q.Subject)
		},
	}
	subjects := pagedLookup{
		typeName: q.Subject.Type,
		page: func(after *v1.Cursor) ([]string, *v1.Cursor, error) {
			return singleSubjects(w.Harness, &v1.LookupSubjectsRequest{
				Resource: servertest.Object(w.t, q.Resource.String()), Permission: q.Relation,
				SubjectObjectType: q.Subject.Type, OptionalSubjectRelation: q.Subject.Relation, Context: values,
				WildcardOption: v1.LookupSubjectsRequest_WILDCARD_OPTION_EXCLUDE_WILDCARDS, OptionalConcreteLimit: 1, OptionalCursor: after,
			})
		},
		check: func(id string) enginetest.Outcome {
			subject := q.Subject
			subject.ID = id
			return w.Ref.Check(q.Resource, q.Relation, subject)
		},
	}
	return []pagedLookup{resources, subjects}
}

// list reads all pages with changes between them, and returns their number.
func (w *changingWorld) list(l pagedLookup) (pages int, _ error) {
	unchanged := slices.Clone(w.Ref.Objects(l.typeName))
	var listed []string
	var cursor *v1.Cursor
	for {
		hasNoAnswer := func(id string) bool { return l.check(id) == enginetest.Cycle || l.check(id) == enginetest.Failed }
		if slices.ContainsFunc(w.Ref.Objects(l.typeName), hasNoAnswer) || hasNoAnswer("nobody") {
			return pages, nil
		}
		if l.check("nobody") != enginetest.No { // the wildcard stands for those that nothing names
			unchanged = nil
		}
		unchanged = slices.DeleteFunc(unchanged, func(id string) bool { return l.check(id) == enginetest.No })
		page, next, err := l.page(cursor)
		if err != nil {
			return pages, err
		}
		pages++
		if len(page) == 0 {
			break
		}
		id, _, _ := strings.Cut(page[0], " ")
		outcome := l.check(id)
		certain := page[0] == found(id, v1.LookupPermissionship_LOOKUP_PERMISSIONSHIP_HAS_PERMISSION, nil)
		if outcome == enginetest.No || certain != (outcome == enginetest.Yes) {
			return pages, fmt.Errorf("page %d lists %s, but a check answers %s", pages, page[0], outcome)
		}
		if len(listed) > 0 && id <= listed[len(listed)-1] {
			return pages, fmt.Errorf("%s follows %v", id, listed)
		}
		listed = append(listed, id)
		cursor = next
		w.change()
	}
	for _, id := range unchanged {
		if !slices.Contains(listed, id) {
			return pages, fmt.Errorf("%s has not changed, but is not in %v", id, listed)
		}
	}
	return pages, nil
}

// TestPagesDuringWrites compares each page with the reference evaluator at the time of that page.
func TestPagesDuringWrites(t *testing.T) {
	t.Run("scanned", func(t *testing.T) { listDuringWrites(t, thresholds.Default().Evaluator.Expensive) })
	t.Run("collected", func(t *testing.T) { listDuringWrites(t, 0) }) // only these pages share their candidates
}

func listDuringWrites(t *testing.T, expensive int) {
	config := servertest.SmallStore
	config.Thresholds = thresholds.Default()
	config.Thresholds.Evaluator.Expensive = expensive
	h := servertest.StartWithStore(t, config, func(c *server.Config) { c.Limits.Engine.Depth = 1000 })
	long := 0
	for seed := uint64(1); seed <= uint64(testenv.Size(20, 100)); seed++ {
		w := &changingWorld{World: &servertest.World{Harness: h, World: enginetest.NewWorld(seed)}, t: t, random: rand.New(rand.NewPCG(seed, 0)), deleted: map[int]bool{}}
		w.all = w.Relationships
		w.Clock.Set(w.Now)
		w.WriteSchema(w.Schema)
		if err := w.ImportAll(); err != nil {
			t.Fatal(err)
		}
		w.change()
		for _, q := range w.Questions {
			for _, l := range w.lookups(q) {
				pages, err := w.list(l)
				if err != nil {
					t.Fatalf("listing each %s for %s: %v\n\nin this world:\n%s", l.typeName, q, err, w)
				}
				if pages > 3 {
					long++
				}
			}
		}
		if err := w.Wipe(); err != nil {
			t.Fatal(err)
		}
	}
	if long < 20 {
		t.Errorf("only %d listings were long enough to share their candidates", long)
	}
}

func TestLaterPagesFollowTheirConsistency(t *testing.T) {
	h := servertest.StartWithDefaultThresholds(t, nil)
	h.WriteSchema(`use expiration
		definition user {}
		definition document {
			relation viewer: user | user with expiration
			relation banned: user
			permission view = viewer - banned
		}`)
	for _, id := range strings.Split("abcdfgh", "") {
		h.Write("document:" + id + "#viewer@user:eve")
	}
	first := h.Write("document:e#viewer@user:eve[expiration:" + servertest.StartOfTime.Add(time.Hour).Format(time.RFC3339) + "]")
	var cursor *v1.Cursor
	expect := func(consistency *v1.Consistency, want string) *v1.Cursor {
		t.Helper()
		page, next, err := singleResources(h, &v1.LookupResourcesRequest{
			Consistency: consistency, ResourceObjectType: "document", Permission: "view", Subject: servertest.Subject(t, "user:eve"),
			OptionalLimit: 2, OptionalCursor: cursor,
		})
		got := ""
		for _, result := range page {
			got += result[:1]
		}
		if err != nil || got != want {
			t.Fatalf("with %v, the page is %q, want %q: %v", consistency, got, want, err)
		}
		return next
	}
	exactly := func(token string) *v1.Consistency {
		return &v1.Consistency{Requirement: &v1.Consistency_AtExactSnapshot{AtExactSnapshot: apiconv.FromToken(token)}}
	}
	cursor = expect(nil, "ab")
	second := h.Write("document:c#banned@user:eve")
	expect(nil, "de")

	h.Clock.Set(servertest.StartOfTime.Add(2 * time.Hour))
	expect(nil, "df")
	h.Write("document:d#banned@user:eve")
	before := h.Replica.StoreStats().Cache.Answers.Hits
	expect(apiconv.FullyConsistent, "fg")
	if h.Replica.StoreStats().Cache.Answers.Hits == before {
		t.Error("after a write, the page collected its candidates again")
	}
	expect(&v1.Consistency{Requirement: &v1.Consistency_MinimizeLatency{MinimizeLatency: true}}, "fg")
	expect(exactly(second), "df")
	cursor = expect(exactly(first), "cd")
	expect(exactly(first), "ef")
}
