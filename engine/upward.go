package engine

import (
	"iter"

	"github.com/pemba-authz/pemba/schema"
)

// The upward step, from a set to the sets that may contain it. Checks, lookups and
// permission sets all take it through this file.

// holding is a subject in a relation. Its holders are the resources that have it.
type holding struct {
	relation *schema.Relation
	subject  Subject
}

// holdingsOf yields the holdings by which other objects take in a set: as a userset in via,
// or by an arrow that has via on its left side.
func holdingsOf(n node, kind schema.EdgeKind, via *schema.Relation) iter.Seq[holding] {
	return func(yield func(holding) bool) {
		if kind == schema.Userset {
			yield(holding{via, Subject{n.object(), n.relation.Name}})
			return
		}
		for i, a := range via.Allowed {
			if a.Type != n.relation.Type || a.Wildcard || !firstOfKind(via.Allowed, i) {
				continue
			}
			subject := Subject{Object: n.object()}
			if a.Relation != nil {
				subject.Relation = a.Relation.Name
			}
			if !yield(holding{via, subject}) {
				return
			}
		}
	}
}

// holders returns the page of holders after an id.
func (h *holding) holders(r Reader, after string) (page []Entry, more bool, err error) {
	return r.Resources(h.subject, h.relation.Type.Name, h.relation.Name, after)
}

// eachHolder calls f for every holder, and beforeRead before each page.
func (h *holding) eachHolder(r Reader, beforeRead func() error, f func(Entry) error) error {
	for after := ""; ; {
		if err := beforeRead(); err != nil {
			return err
		}
		page, more, err := h.holders(r, after)
		for i := 0; err == nil && i < len(page); i++ {
			after = page[i].ID
			err = f(page[i])
		}
		if err != nil || !more {
			return err
		}
	}
}
