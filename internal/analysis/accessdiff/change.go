package accessdiff

import (
	"cmp"
	"iter"
	"math"
	"slices"

	"github.com/pemba-authz/pemba/engine"
)

// Change is the differences of one permission on one resource, for one kind of subjects. It is
// valid until the function that received it returns.
type Change struct {
	Resource   engine.Object
	Permission string

	subjects *subjectKind
	classes  []class
	errors   [2]map[uint32]error
}

// class is the subjects that have the same outcome before, and the same after.
type class struct {
	kind     Kind
	outcomes [2]engine.State
	subjects set
}

// SubjectType returns the type of the subjects.
func (c *Change) SubjectType() string { return c.subjects.Type }

// Usersets reports whether the subjects are usersets.
func (c *Change) Usersets() bool { return c.subjects.Relation != "" }

// All yields every difference, by subject.
func (c *Change) All() iter.Seq[Difference] { return c.Differences(true, math.MaxInt) }

// Differences yields that of the wildcard if it is requested, and then up to limit others, by id.
func (c *Change) Differences(wildcard bool, limit int) iter.Seq[Difference] {
	return func(yield func(Difference) bool) {
		for _, x := range c.classes {
			if x.subjects.complement && wildcard {
				d := c.difference(stranger)
				d.Exceptions = c.subjects.sorted(x.subjects.listed.all, "", math.MaxInt)
				if c.subjects.ids.Err() != nil || !yield(d) {
					return
				}
			}
		}
		// Ids that do not all fit in memory are sorted in several passes.
		for from, left := "", limit; left > 0; {
			size := min(left, c.subjects.ids.Resident())
			ids := c.subjects.sorted(c.named, from, size)
			for _, from = range ids {
				n, _ := c.subjects.ids.Find(from)
				if c.subjects.ids.Err() != nil || !yield(c.difference(n)) {
					return
				}
			}
			if len(ids) < size {
				return
			}
			left -= size
		}
	}
}

// named yields the subjects that differ, apart from those of the wildcard.
func (c *Change) named(yield func(uint32) bool) {
	for _, x := range c.classes {
		if x.subjects.complement {
			continue
		}
		for n := range x.subjects.listed.all {
			if !yield(n) {
				return
			}
		}
	}
}

func (c *Change) difference(n uint32) Difference {
	x := c.classes[slices.IndexFunc(c.classes, func(x class) bool { return x.subjects.has(n) })]
	var results [2]Result
	for side, outcome := range x.outcomes {
		results[side].State = outcome
		if outcome == failed {
			results[side] = Result{Err: cmp.Or(c.errors[side][n], c.errors[side][stranger])}
		}
	}
	return Difference{
		Kind: x.kind, Resource: c.Resource, Permission: c.Permission, Subject: c.subjects.subject(c.subjects.ids.At(n)),
		Before: results[before], After: results[after],
	}
}
