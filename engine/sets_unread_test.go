package engine_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/pemba-authz/pemba/engine"
)

// longLists is a world with long lists: anne administers the organization of all documents,
// every third is published, one is a draft, and anne is banned from every thousandth.
type longLists struct {
	engine.Engine
	anne engine.Subject
}

const longList = 6000

func numbered(i int) string { return fmt.Sprintf("%05d", i) }

func newLongLists(t *testing.T) *longLists {
	w := &longLists{anne: engine.Subject{Object: engine.Object{Type: "user", ID: "anne"}}}
	w.Schema = compile(t, `
definition user {}
definition organization {
	relation admin: user
}
definition document {
	relation organization: organization
	relation published: user:*
	relation banned: user
	permission edit = organization->admin
	permission view = (edit + published) - banned
	relation draft: user:*
	permission delete = edit & draft
	permission publish = edit - published
}`)
	acme := engine.Object{Type: "organization", ID: "acme"}
	stored := []engine.Relationship{{Resource: acme, Relation: "admin", Subject: w.anne}}
	for i := range longList {
		add := func(relation string, subject engine.Object) {
			stored = append(stored, engine.Relationship{Resource: engine.Object{Type: "document", ID: numbered(i)}, Relation: relation, Subject: engine.Subject{Object: subject}})
		}
		add("organization", acme)
		if i%3 == 0 {
			add("published", engine.Object{Type: "user", ID: engine.Wildcard})
		}
		if i == 60 {
			add("draft", engine.Object{Type: "user", ID: engine.Wildcard})
		}
		if i%1000 == 0 {
			add("banned", w.anne.Object)
		}
	}
	w.Reader = shortPages{engine.NewMemory(stored...), 20}
	w.ReadAtOnce(40)
	return w
}

// lookUp returns the results up to a number, and the error that ends them.
func (w *longLists) lookUp(ctx context.Context, permission, after string, most int) (ids []string, _ error) {
	for r, err := range w.LookupResources(ctx, "document", permission, w.anne, after) {
		if err != nil {
			return ids, err
		}
		if ids = append(ids, r.ID); len(ids) == most {
			break
		}
	}
	return ids, nil
}

// allBut returns the ids whose number is no multiple of n.
func allBut(n int) (ids []string) {
	for i := range longList {
		if i%n != 0 {
			ids = append(ids, numbered(i))
		}
	}
	return ids
}

// TestPageOfLongLists: a page takes a few reads, wherever it starts.
func TestPageOfLongLists(t *testing.T) {
	w, want := newLongLists(t), allBut(1000)
	for _, start := range []int{0, 30, 4000} {
		w.Cost = &engine.LookupCost{}
		got, err := w.lookUp(t.Context(), "view", want[start], 20)
		if err != nil || !slices.Equal(got, want[start+1:][:20]) {
			t.Errorf("after %s: %v, %v", want[start], got, err)
		}
		if w.Cost.Finding > 12 || w.Cost.Checks > 0 {
			t.Errorf("after %s: %+v", want[start], *w.Cost)
		}
	}
}

// TestPageOfLargeGroup is TestPageOfLongLists for subjects.
func TestPageOfLargeGroup(t *testing.T) {
	staff, plan := engine.Object{Type: "group", ID: "staff"}, engine.Object{Type: "document", ID: "plan"}
	stored := []engine.Relationship{{Resource: plan, Relation: "viewer", Subject: engine.Subject{Object: staff, Relation: "member"}}}
	for i := range longList {
		user := engine.Subject{Object: engine.Object{Type: "user", ID: numbered(i)}}
		stored = append(stored, engine.Relationship{Resource: staff, Relation: "member", Subject: user})
		if i%1000 == 0 {
			stored = append(stored, engine.Relationship{Resource: plan, Relation: "banned", Subject: user})
		}
		if i%100 == 0 {
			stored = append(stored, engine.Relationship{Resource: plan, Relation: "guest", Subject: user})
		}
	}
	e := engine.Engine{Reader: shortPages{engine.NewMemory(stored...), 20}, Schema: compile(t, `
definition user {}
definition group {
	relation member: user | group#member
}
definition document {
	relation viewer: group#member
	relation banned: user
	relation guest: user
	permission view = viewer - banned
	permission visit = guest - viewer
}`)}
	e.ReadAtOnce(40)
	want := allBut(1000)
	for _, start := range []int{0, 30, 4000} {
		e.Cost = &engine.LookupCost{}
		var got []string
		for r, err := range e.LookupSubjects(t.Context(), plan, "view", "user", "", want[start]) {
			if err != nil {
				t.Fatal(err)
			}
			if got = append(got, r.ID); len(got) == 20 {
				break
			}
		}
		if !slices.Equal(got, want[start+1:][:20]) || e.Cost.Finding > 12 || e.Cost.Checks > 0 {
			t.Errorf("after %s: %v, %+v", want[start], got, *e.Cost)
		}
	}

	// The guests are a long list too, but far fewer than the group, which is asked for each.
	reader := &counter{Reader: e.Reader}
	e.Reader = reader
	if got := lines(e.LookupSubjects(t.Context(), plan, "visit", "user", "", "")); len(got) > 0 || reader.entries > longList/10 {
		t.Errorf("visitors: %q after reading %d relationships", got, reader.entries)
	}
}

// TestWildcardLateInList: OpenFGA allows ids that sort before the wildcard. A ban of
// everybody applies to them too.
func TestWildcardLateInList(t *testing.T) {
	plan := engine.Object{Type: "document", ID: "plan"}
	var stored []engine.Relationship
	for relation, users := range map[string][]string{"viewer": {"!a", "!c", "anne"}, "banned": {"!b", "!d", engine.Wildcard}} {
		for _, id := range users {
			stored = append(stored, engine.Relationship{Resource: plan, Relation: relation, Subject: engine.Subject{Object: engine.Object{Type: "user", ID: id}}})
		}
	}
	e := engine.Engine{
		Schema: compile(t, "definition user {}\ndefinition document {\nrelation viewer: user\nrelation banned: user | user:*\npermission view = viewer - banned\n}"),
		Reader: shortPages{engine.NewMemory(stored...), 1}, OpenFGA: true,
	}
	e.ReadAtOnce(1)
	if got := lines(e.LookupSubjects(t.Context(), plan, "view", "user", "", "")); len(got) > 0 {
		t.Errorf("%q", got)
	}
}

// TestLongListsOnBothSides: reading both sides is still cheaper than a check for each.
func TestLongListsOnBothSides(t *testing.T) {
	w := newLongLists(t)
	w.Cost = &engine.LookupCost{}
	got, err := w.lookUp(t.Context(), "publish", "", longList)
	if err != nil || !slices.Equal(got, allBut(3)) || w.Cost.Checks > 0 {
		t.Errorf("%d results, %v, %+v", len(got), err, *w.Cost)
	}
}

// TestLongListEndsWithItsFilter: after the last id of a short list, nothing can be in both.
func TestLongListEndsWithItsFilter(t *testing.T) {
	w := newLongLists(t)
	reader := &counter{Reader: w.Reader}
	w.Reader = reader
	got, err := w.lookUp(t.Context(), "delete", "", longList)
	if err != nil || !slices.Equal(got, []string{numbered(60)}) || reader.entries > longList/10 {
		t.Errorf("%v, %v after reading %d relationships", got, err, reader.entries)
	}
}

// TestLongListsAreShared: lookups that resume at different places may use the same candidates.
func TestLongListsAreShared(t *testing.T) {
	w, want := newLongLists(t), allBut(1000)
	kept, err := w.ResourceCandidates(t.Context(), "document", "view", w.anne)
	if err != nil {
		t.Fatal(err)
	}
	var lookups sync.WaitGroup
	for start := 0; start < len(want); start += 1401 {
		lookups.Go(func() {
			var got []string
			for r, err := range kept.Results(t.Context(), &w.Engine, want[start]) {
				if err != nil {
					t.Error(err)
				}
				got = append(got, r.ID)
			}
			if !slices.Equal(got, want[start+1:]) {
				t.Errorf("after %s: %d results, want %d", want[start], len(got), len(want)-start-1)
			}
		})
	}
	lookups.Wait()
}

// failingFrom cannot read the resources from an id on.
type failingFrom struct {
	engine.Reader
	id string
}

var errUnreadable = errors.New("unreadable")

func (f failingFrom) Resources(subject engine.Subject, resourceType, relation, after string) ([]engine.Entry, bool, error) {
	if after >= f.id {
		return nil, false, errUnreadable
	}
	return f.Reader.Resources(subject, resourceType, relation, after)
}

// TestLongListsEndWithErrors: what stops a lookup half way is an error, never a short list.
func TestLongListsEndWithErrors(t *testing.T) {
	world := newLongLists(t)
	for _, permission := range []string{"view", "publish"} {
		w := *world
		w.Reader = failingFrom{w.Reader, numbered(1800)}
		if _, err := w.lookUp(t.Context(), permission, "", longList); !errors.Is(err, errUnreadable) {
			t.Errorf("%s with a failing Reader: %v", permission, err)
		}

		w = *world
		w.Limits.Candidates = 1000
		got, err := w.lookUp(t.Context(), permission, "", longList)
		if limit, ok := errors.AsType[*engine.LimitError](err); !ok || limit.Limit != 1000 || len(got) > 1000 {
			t.Errorf("%s with a limit: %d results, %v", permission, len(got), err)
		}
	}

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var last error
	for _, last = range world.LookupResources(ctx, "document", "view", world.anne, "") {
		cancel()
	}
	if !errors.Is(last, context.Canceled) {
		t.Errorf("a cancelled lookup ends with %v", last)
	}
}
