package store

import (
	"bytes"
	"slices"

	"github.com/pemba-authz/pemba/engine"
)

// Deleted entries stay in the way until they are compacted. A delete of a million
// relationships in pages of a thousand would skip half a million of them on average
// to find the next page. So the store remembers how far the pages of a delete have
// come: before that place, nothing matches its filter except expired relationships.
// A relationship that is written there moves the place back. The result of a
// transaction does not depend on this.
type deleteCursors []deleteCursor // the most recent first

// deleteCursor is how far a delete has come.
type deleteCursor struct {
	filter Filter
	plan   filterPlan
	next   []byte // key to continue from

	skipped bool // expired relationships may remain before next
}

// maxDeleteCursors is how many deletes are remembered.
const maxDeleteCursors = 16

// newDeleteCursor returns the progress of a delete that has stopped at a relationship.
func newDeleteCursor(f Filter, to *engine.Relationship) deleteCursor {
	if f.Subject != nil { // it belongs to the transaction
		subject := *f.Subject
		f.Subject = &subject
	}
	plan := planFilter(&f)
	return deleteCursor{filter: f, plan: plan, next: plan.key(nil, to)}
}

// from returns where to start a scan for a filter; nil for the beginning.
func (s deleteCursors) from(f *Filter) []byte {
	if i := s.index(f); i >= 0 {
		return s[i].next
	}
	return nil
}

func (s deleteCursors) index(f *Filter) int {
	return slices.IndexFunc(s, func(w deleteCursor) bool { return sameFilter(&w.filter, f) })
}

func (s *deleteCursors) forget(f *Filter) {
	if at := s.index(f); at >= 0 {
		*s = slices.Delete(*s, at, at+1)
	}
}

// follow updates the delete cursors after a transaction.
func (s *deleteCursors) follow(v *validator) {
	for i := range v.tx.Deletes {
		s.forget(&v.tx.Deletes[i].Filter)
	}
	for _, m := range v.tx.Moves {
		for _, f := range m.filters() {
			s.forget(&f)
		}
	}
	*s = append(slices.Clone(v.swept), *s...)
	*s = (*s)[:min(len(*s), maxDeleteCursors)]
	if len(*s) == 0 {
		return
	}
	for _, c := range v.named {
		if c.has {
			s.written(&c.Relationship)
		}
	}
}

// written moves delete cursors back if the relationship that was written lies before their
// place.
func (s deleteCursors) written(r *engine.Relationship) {
	for i := range s {
		w := &s[i]
		if !w.filter.Matches(r) {
			continue
		}
		if key := w.plan.key(nil, r); bytes.Compare(key, w.next) < 0 {
			w.next = key
		}
	}
}

func sameFilter(a, b *Filter) bool {
	x, y := *a, *b
	x.Subject, y.Subject = nil, nil
	if x != y || (a.Subject == nil) != (b.Subject == nil) {
		return false
	}
	if a.Subject == nil {
		return true
	}
	p, q := *a.Subject, *b.Subject
	if (p.Relation == nil) != (q.Relation == nil) || (p.Relation != nil && *p.Relation != *q.Relation) {
		return false
	}
	return p.Type == q.Type && p.ID == q.ID
}
