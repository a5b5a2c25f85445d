package engine_test

import (
	"context"
	"fmt"
	"maps"
	"testing"

	"github.com/pemba-authz/pemba/engine"
)

// pagedRows lists an object with a new reader for each page. As a server does, it reads one row ahead.
func pagedRows(ctx context.Context, reader func() *engine.SetReader, o engine.Object, size int, to engine.SetRows) error {
	last := engine.SetRow{Set: engine.SetRef{Object: o}}
	for more := true; more; {
		more = false
		count := 0
		for row, err := range reader().RowsAfter(ctx, last.Set, last.Subject) {
			if err != nil {
				return err
			}
			more = count == size
			if more {
				break
			}
			before := len(to.Members) + len(to.Links)
			if row.Subject.Relation == "" {
				to.Members[engine.MemberRow{Set: row.Set, Member: row.Subject.Object}] = row.State
			} else {
				to.Links[engine.LinkRow{Parent: row.Set, Child: row.Subject}] = row.State
			}
			if len(to.Members)+len(to.Links) == before {
				return fmt.Errorf("%+v comes twice", row)
			}
			last = row
			count++
		}
	}
	return nil
}

// comparePages demands that pages have the same rows as whole objects.
func (f *following) comparePages(ctx context.Context, at moment, want engine.SetRows) error {
	first := f.reader(at)
	if x, ok := first.Engine.Reader.(*indexed); ok && f.Seed%3 == 0 {
		x.cacheLimit = 600 // for a few rows
	}
	reader := func() *engine.SetReader {
		return &engine.SetReader{Plan: first.Plan, Engine: first.Engine, Mentioned: first.Mentioned}
	}
	rows := engine.NewSetRows()
	for o := range at.objects() {
		if err := pagedRows(ctx, reader, o, 1+int(f.Seed%4), rows); err != nil {
			return err
		}
	}
	if !maps.Equal(rows.Members, want.Members) || !maps.Equal(rows.Links, want.Links) {
		return fmt.Errorf("the pages have\n%v\nbut lack\n%v", notIn(want, rows), notIn(rows, want))
	}
	return nil
}

func TestPagesCostTheirRows(t *testing.T) {
	var all []string
	for i := range 400 {
		all = append(all, fmt.Sprintf("group:all#member@user:%d", i), fmt.Sprintf("tenant:%d#member@user:%d", i%40, i),
			fmt.Sprintf("doc:%d#viewer@group:all#member", i), fmt.Sprintf("doc:%d#tenant@tenant:%d", i, i%40))
	}
	b, _ := followRestricted(t, "viewer & tenant->member", all)
	cost := func(size int) (reads int) {
		base := b.reader(b.at)
		index := newIndexed(b.at.list()...)
		counted := &counter{Reader: index.Reader}
		index.Reader = counted
		base.Engine.Reader = index
		reader := func() *engine.SetReader {
			return &engine.SetReader{Plan: base.Plan, Engine: base.Engine, Mentioned: base.Mentioned}
		}
		if err := pagedRows(t.Context(), reader, engine.Object{Type: "group", ID: "all"}, size, engine.NewSetRows()); err != nil {
			t.Fatal(err)
		}
		return counted.reads + counted.entries
	}
	if whole, paged := cost(1000), cost(7); paged > 2*whole {
		t.Errorf("one page takes %d reads, and pages of 7 rows take %d", whole, paged)
	}
}
