package undo

import (
	"crypto/sha256"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/graph"
	"github.com/pemba-authz/pemba/internal/store"
)

// state is the stored state of a relationship. Its size does not depend on the caveat context.
type state struct {
	stored    bool
	expires   time.Time
	condition digest // of the caveat and its context; zero for none
}

type digest [16]byte

func digestOf(text string) digest {
	sum := sha256.Sum256([]byte(text))
	return digest(sum[:len(digest{})])
}

// storedWith returns the state of a stored relationship with an encoded trait.
func storedWith(trait []byte) state {
	expires, condition := graph.Trait(trait).Split()
	s := state{stored: true, expires: expires}
	if condition != "" {
		s.condition = digestOf(condition)
	}
	return s
}

func (s state) alive(now time.Time) bool {
	return s.stored && (&engine.Trait{Expires: s.expires}).Alive(now)
}

func (s state) equal(o state) bool {
	return s.stored == o.stored && s.expires.Equal(o.expires) && s.condition == o.condition
}

// surrogate returns a trait that compares with other surrogates as the real traits do.
func (s state) surrogate() *engine.Trait {
	t := &engine.Trait{Expires: s.expires}
	if s.condition != (digest{}) {
		t.Caveat = string(s.condition[:])
	}
	return t
}

// action returns what replacing the state does.
func (s state) action(to state, now time.Time) effect.Action {
	switch was, is := s.alive(now), to.alive(now); {
	case was && is:
		return effect.Replacing(s.surrogate(), to.surrogate())
	case was:
		return effect.Remove
	case is:
		return effect.Add
	}
	return 0
}

// cause is a revision that affects the plan. The zero value means none.
type cause struct {
	revision store.Revision // 0 for an excluded subject
	millis   int64
	actor    uint32 // 1 + its index in tables.authors
}

func (c cause) exists() bool { return c.actor != 0 }

func later(a, b cause) cause {
	if a.revision > b.revision {
		return a
	}
	return b
}

// entry is a relationship that the selection changed, or whose update the plan inherits. It is a copy:
// tables.save stores its changes.
type entry struct {
	key     engine.Relationship
	since   store.Revision // the first selected revision that changed it
	matches bool           // the filter; otherwise it may only have replaced one that does
	want    state
	traitAt int64 // the offset of the trait of want in tables.details, if it has a condition

	have      state
	other     cause          // the last unselected revision that covered it, unless a selected change follows
	revoked   cause          // the last revocation of a mistaken grant between the same objects; in the joint undo, its standing undo
	deletedAt store.Revision // the last unselected revision that deleted it
	moved     bool           // other moved it to another relation
	disputed  bool           // other may be a real revocation, which a selected change has reversed
	written   Outcome        // what Write did
	leaver    bool           // other is the loss of its subject, who may have left
	excluded  bool           // it would grant access to an excluded subject
	unsafe    bool           // other stands for Plan.Unsafe

	// Only the joint undo has these.
	undone    bool // an undone revision has covered it
	requested bool // a selected revision has covered it without a change
}

// Outcome is what an undo does with one relationship.
type Outcome uint8

const (
	Unchanged  Outcome = iota // it already has its earlier state
	Expired                   // its earlier state has expired
	Conflicted                // an unselected command has decided it, or the partial undo is unsafe
	Excluded                  // it would grant access to an excluded subject
	Restored
	Reverted
	Deleted
)

// Counts has the number of relationships for each Outcome.
type Counts [Deleted + 1]uint64

func (o Outcome) writes() bool { return o >= Restored }

func (o Outcome) skips() bool { return o == Conflicted || o == Excluded }

// next returns what remains to be done.
func (e *entry) next(now time.Time) Outcome {
	switch {
	case e.moved, e.disputed:
		return Conflicted
	case e.have.equal(e.want):
		return Unchanged
	case !e.have.stored && !e.want.alive(now):
		return Expired
	case e.other.exists():
		return Conflicted
	case e.excluded:
		return Excluded
	case !e.want.alive(now):
		return Deleted
	case e.have.alive(now):
		return Reverted
	}
	return Restored
}
