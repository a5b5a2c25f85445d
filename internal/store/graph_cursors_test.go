package store

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/pemba-authz/pemba/engine"
)

const cursorPage = 20

// pageAt returns a page of anne's documents at a revision, and its reads.
func (r *graphRig) pageAt(rev Revision, after string) (ids []string, reads int) {
	r.t.Helper()
	e, sn := engineAt(r.t, r.Store, rev)
	defer sn.Close()
	e.Cost = &engine.LookupCost{}
	e.Page = engine.PageHint{After: after, Size: cursorPage}
	for found, err := range e.LookupResources(r.t.Context(), "document", "view", anne, after) {
		must(r.t, err)
		ids = append(ids, found.ID)
		if len(ids) == cursorPage {
			break
		}
	}
	return ids, e.Cost.Finding + e.Cost.Checking
}

// importOthers writes relationships that anne has nothing to do with, and merges them. Earlier
// revisions then have no view.
func (r *graphRig) importOthers(n int) {
	r.t.Helper()
	for _, size := range append([]int{n}, slices.Repeat([]int{1}, rigVersions)...) {
		var texts []string
		for i := range size {
			texts = append(texts, fmt.Sprintf("group:r%d-%d#member@user:bo", r.Head(), i))
		}
		r.write(Create, texts...)
	}
	r.merge()
}

// groupsRig lets anne view documents through one group each, so that collecting them takes a read
// for each. Every document is followed by some that she cannot view.
func groupsRig(t *testing.T, documents, others int, cacheBytes int64) *graphRig {
	r := newGraphRig(t)
	r.setup.CacheBytes = cacheBytes
	r.Store = withSchema(t, openAt(t, r.setup, nil))
	var texts []string
	for i := range documents {
		texts = append(texts, fmt.Sprintf("document:d%05d#viewer@group:g%d#member", i, i), fmt.Sprintf("group:g%d#member@user:anne", i))
		for k := range others {
			texts = append(texts, fmt.Sprintf("document:d%05d-%d#viewer@user:bo", i, k))
		}
	}
	r.write(Create, texts...)
	return r
}

func TestPageWithoutGraphCostsAPage(t *testing.T) {
	const disabled = -1
	cost := func(documents int, after string) int {
		r := groupsRig(t, documents, 0, disabled)
		ids, reads := r.pageAt(0, after)
		if len(ids) != cursorPage || ids[0] <= after {
			t.Errorf("after %q: %q", after, ids)
		}
		return reads
	}
	for _, after := range []string{"", "d00200"} {
		few := cost(400, after)
		many := cost(4000, after)
		if few == 0 || many > 2*few {
			t.Errorf("after %q: %d reads, and %d with ten times the results", after, few, many)
		}
	}
}

// Results are so rare that a page needs all candidates.
func TestOnePagePaysForAnOldRevision(t *testing.T) {
	const documents = 5 * cursorPage
	r := groupsRig(t, documents, 20, 16<<20)
	type cursor struct {
		revision Revision
		ids      []string
		paid     int // pages that read any relationship
	}
	var cursors []*cursor
	for range 3 {
		c := &cursor{revision: r.Head()}
		c.ids, _ = r.pageAt(c.revision, "")
		cursors = append(cursors, c)
		r.importOthers(40)
	}
	for range documents/cursorPage - 1 {
		for _, c := range cursors {
			ids, reads := r.pageAt(c.revision, c.ids[len(c.ids)-1])
			c.ids = append(c.ids, ids...)
			if reads > 0 {
				c.paid++
			}
		}
		r.importOthers(40) // each merge discards the rewound views
	}
	for _, c := range cursors {
		if len(c.ids) != documents || !slices.IsSorted(c.ids) || c.paid != 1 {
			t.Errorf("revision %d: %d documents, and %d pages read the database", c.revision, len(c.ids), c.paid)
		}
	}
}

func TestOpenListingKeepsItsCandidates(t *testing.T) {
	r := groupsRig(t, 3*cursorPage, 20, 16<<20)
	rev := r.Head()
	first, _ := r.pageAt(rev, "")
	second, _ := r.pageAt(rev, first[cursorPage-1])
	r.importOthers(40)
	if third, reads := r.pageAt(rev, second[cursorPage-1]); len(third) != cursorPage || reads > 0 {
		t.Errorf("after an import: %d documents in %d reads", len(third), reads)
	}
}

func TestRewindBelongsToItsRequest(t *testing.T) {
	const changes = 9000 // more than one batch
	r := groupsRig(t, 10, 0, 64<<20)
	old := r.Head()
	r.importOthers(changes)
	rewind := func(pause func() error, maxBytes int64) (*Snapshot, error) {
		sn := snapshot(t, r.Store, old)
		sn.graph.Missed(1 << 20)
		return sn, sn.graph.Rewind(pause, maxBytes)
	}

	pauses := 0
	sn, err := rewind(func() error {
		pauses++
		if pauses == 3 {
			return context.Canceled
		}
		return nil
	}, math.MaxInt64)
	if !errors.Is(err, context.Canceled) || sn.graph.View() != nil {
		t.Errorf("a canceled rewind ended with %v", err)
	}
	sn, err = rewind(t.Context().Err, changes*100)
	if err != nil || sn.graph.View() != nil {
		t.Errorf("a view was derived beyond the request's memory: %v", err)
	}
	sn, err = rewind(t.Context().Err, math.MaxInt64)
	must(t, err)
	must(t, graphOf(t, sn).Verify(sn.view.graphScan(func(int) error { return nil })))
	graphOf(t, snapshot(t, r.Store, old)) // it is kept
}
