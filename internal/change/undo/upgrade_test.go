package undo_test

import (
	"fmt"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/change/undo"
	"github.com/pemba-authz/pemba/internal/store"
)

func TestWholeRefusesPartOfUnlinkedChange(t *testing.T) {
	w := newWorld(t)
	var tx store.Transaction
	for i := range 1001 {
		r, err := engine.ParseRelationship(fmt.Sprintf("doc:d%d#banned@user:ana", i))
		w.must(err)
		tx.Updates = append(tx.Updates, store.Update{Op: store.Touch, Relationship: r})
	}
	w.apply(tx)
	first := undo.Range{First: w.store.Head(), Last: w.store.Head()}
	last := w.write("X")
	later := w.write("Y")
	for name, c := range map[string]struct {
		ranges    []undo.Range
		unlabeled store.Revision
		refused   bool
	}{
		"first part":      {[]undo.Range{first}, later.Last, true},
		"last part":       {[]undo.Range{last}, later.Last, true},
		"both parts":      {[]undo.Range{first, last}, later.Last, false},
		"later write":     {[]undo.Range{later}, later.Last, false},
		"labeled history": {[]undo.Range{last}, first.Last, false},
	} {
		w.unlabeled = c.unlabeled
		if _, err := w.plan(undo.Selection{Ranges: c.ranges, Whole: true}); (err != nil) != c.refused {
			t.Errorf("%s: %v", name, err)
		}
	}
}
