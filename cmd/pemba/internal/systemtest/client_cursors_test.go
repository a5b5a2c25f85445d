package systemtest

import (
	"fmt"
	"slices"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
)

// listing is a paginated read. Its result is that of the revision and the time of its first page.
type listing struct {
	name  string
	limit uint32
	page  func(*node, *v1.Cursor) ([]string, *v1.Cursor)
	want  []string

	got    []string
	cursor *v1.Cursor
	since  store.Revision // of an open listing: the head before its first page
}

// next reads a page, and reports whether another may follow.
func (l *listing) next(n *node) bool {
	items, cursor := l.page(n, l.cursor)
	l.got = slices.Concat(l.got, items)
	l.cursor = cursor
	return len(items) > 0 && len(items) == int(l.limit)
}

// finish compares the whole result. It advances a copy, so that the cursor can be used again.
func (l *listing) finish(n *node) {
	rest := *l
	for rest.next(n) {
	}
	equalSets(l.name, rest.got, l.want)
}

func (r *reader) listRelationships(f *v1.RelationshipFilter, limit uint32) *listing {
	l := &listing{name: fmt.Sprint(f), limit: limit, want: texts(r.want.alive(f, r.now()))}
	l.page = func(n *node, after *v1.Cursor) (items []string, next *v1.Cursor) {
		request := &v1.ReadRelationshipsRequest{Consistency: r.consistency(), RelationshipFilter: f, OptionalLimit: limit, OptionalCursor: after}
		for _, m := range receiveAll(must(n.Permissions.ReadRelationships(r.ctx, request))) {
			items = append(items, cli.RelationshipFrom(m.Relationship).String())
			next = m.AfterResultCursor
		}
		return items, next
	}
	return l
}

func (r *reader) listFiles(person string, limit uint32) *listing {
	l := &listing{name: "the files of " + person, limit: limit}
	for i := range files {
		if o := r.outcome(fileID(i), person); o != enginetest.No {
			l.want = append(l.want, fmt.Sprint(fileID(i), " ", o))
		}
	}
	l.page = func(n *node, after *v1.Cursor) (items []string, next *v1.Cursor) {
		request := &v1.LookupResourcesRequest{
			Consistency: r.consistency(), ResourceObjectType: "file", Permission: "view", Subject: personReference(person),
			OptionalLimit: limit, OptionalCursor: after,
		}
		for _, m := range receiveAll(must(n.Permissions.LookupResources(r.ctx, request))) {
			items = append(items, fmt.Sprint(m.ResourceObjectId, " ", lookupOutcome(m.Permissionship)))
			next = m.AfterResultCursor
		}
		return items, next
	}
	return l
}

// openListings reads the first page of some listings, and keeps their cursors.
func (w *world) openListings() {
	const kept = 4
	r := &reader{world: w, node: w.primary, want: w.model, reference: w.reference(w.now())}
	ofFiles := &v1.RelationshipFilter{ResourceType: "file"} // some of these expire
	third := uint32(1 + len(w.alive(ofFiles, w.now()))/3)
	since := w.primary.replica.Head()
	exact := *r // only then does a lookup keep its revision
	exact.at = w.primary.replica.Token(since)
	for _, l := range []*listing{r.listRelationships(ofFiles, third), exact.listFiles(w.drawID("person"), 3)} {
		l.since = since
		if l.next(w.primary) {
			w.note("%s", l.name)
			w.listings = append(w.listings, l)
		}
	}
	w.listings = w.listings[max(len(w.listings)-kept, 0):]
}

// finishListings continues the open listings, which works as long as their revisions are retained.
func (w *world) finishListings(n *node) {
	for _, l := range w.listings {
		err := attempt(func() { l.finish(n) })
		if err != nil && !n.hasDropped(l.since, err) {
			failf("a cursor of revision %d: %w", l.since, err)
		}
	}
}

// abandonListings requires that a new cluster refuses the cursors of the previous one.
func (w *world) abandonListings() {
	for _, l := range w.listings {
		err := attempt(func() { l.next(w.primary) })
		if !cli.IsCode(err, codes.InvalidArgument) && !cli.IsCode(err, codes.FailedPrecondition) {
			failf("a cursor of another cluster for %s: %v", l.name, err)
		}
	}
	w.listings = nil
}
