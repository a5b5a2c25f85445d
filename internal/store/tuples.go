package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/spool"
)

// A tuple is a relationship in a namespace. Tuples share the indexes and the graph with other
// relationships, but the schema does not apply to them: their writer has validated them.
// Filters, counts and records of changes leave them out unless a namespace is named.

// namespaceMark begins every type of a namespace. No type of a schema begins with it, and
// it sorts after all of them, so a scan for other relationships ends at the first tuple.
const namespaceMark = '~'

// Namespace is the prefix of the types of one group of tuples.
type Namespace string

// NewNamespace returns the namespace with a name, which must not contain a colon.
func NewNamespace(name string) Namespace { return Namespace(string(namespaceMark) + name + ":") }

// allNamespaces has the types of every namespace.
const allNamespaces = Namespace(namespaceMark)

func inNamespace(typeName string) bool { return typeName != "" && typeName[0] == namespaceMark }

// has reports whether a type is in the namespace. The empty one has the types of the schema.
func (n Namespace) has(typeName string) bool {
	if n == "" {
		return !inNamespace(typeName)
	}
	return strings.HasPrefix(typeName, string(n))
}

// Limits of a tuple, in bytes. The command log depends on them, so they must not change.
const (
	MaxTupleContext = 44 << 10 // its context as JSON
	maxTuplePart    = 1100     // a type with its namespace, an id or a relation
)

// TupleUpdate writes or deletes a tuple. A tuple never expires.
type TupleUpdate struct {
	// Create refuses a tuple that exists, and Delete one that does not. Touch refuses nothing.
	Op           Op
	Relationship engine.Relationship

	// Lenient skips a Create of a tuple that exists with the same caveat and context, and a
	// Delete of one that does not exist.
	Lenient bool

	Time time.Time // when it happened; zero for the time of the transaction
}

// TupleFault is the reason why a TupleUpdate was refused.
type TupleFault string

// These values are stored in raft snapshots, sent between members and compared after
// decoding, so they must not change.
const (
	TupleExists    TupleFault = "exists already"
	TupleDiffers   TupleFault = "exists already with another condition or context"
	TupleMissing   TupleFault = "does not exist"
	TupleMalformed TupleFault = "is malformed"
	TupleTooLarge  TupleFault = "has a context that is too large"
)

// TupleError refuses a transaction because of one of its tuples.
type TupleError struct {
	Relationship engine.Relationship // without its trait
	Fault        TupleFault
}

func (e *TupleError) Error() string { return fmt.Sprintf("the tuple %s %s", e.Relationship, e.Fault) }

func (u *TupleUpdate) refuse(f TupleFault) error {
	return &TupleError{Relationship: u.Relationship.Key(), Fault: f}
}

var errMixedTuples = errors.New("a transaction cannot change both tuples and other relationships")

// tuples validates the updates of tuples in the order of their keys. Several updates of one
// tuple apply one after the other, so that an import can replay a history.
func (v *validator) tuples() error {
	updates := v.tx.Tuples
	if len(updates) == 0 {
		return nil
	}
	if len(v.named) > 0 {
		return errMixedTuples
	}
	keys := make([][]byte, len(updates))
	keysOf(keys, func(i int) *engine.Relationship { return &updates[i].Relationship }, forwardKey)
	g := v.db.backend.gaps(v.view.revision(), len(keys))
	defer g.close()
	all := make([]change, len(keys))
	effective := make([]bool, len(keys))
	var c *change
	var first refusal
	for _, i := range spool.Ascending(keys) {
		if !updates[i].wellFormed() {
			return updates[i].refuse(TupleMalformed)
		}
		if c == nil || !bytes.Equal(c.key, keys[i]) {
			c = &all[i]
			c.key = keys[i]
			if err := v.stored(c, g.free(c.key)); err != nil {
				return err
			}
			c.has = c.had
			c.after = c.before
			v.named = append(v.named, c)
		}
		var err error
		effective[i], err = updates[i].applyTo(c, v.now)
		first.before(refusal{i, err})
	}
	if first.err != nil || v.tx.TupleLog == "" {
		return first.err
	}
	return v.logTuples(effective)
}

func (u *TupleUpdate) wellFormed() bool {
	r := &u.Relationship
	for _, part := range []string{r.Resource.Type, r.Resource.ID, r.Relation, r.Subject.Type, r.Subject.ID, r.Subject.Relation} {
		if len(part) > maxTuplePart || strings.IndexByte(part, separator) >= 0 || !utf8.ValidString(part) {
			return false
		}
	}
	return u.Op >= Create && u.Op <= Delete && inNamespace(r.Resource.Type) && inNamespace(r.Subject.Type) &&
		r.Resource.ID != "" && r.Relation != "" && r.Subject.ID != "" &&
		(r.Trait == nil || (r.Trait.Caveat != "" && len(r.Trait.Caveat) <= maxTuplePart && r.Trait.Expires.IsZero()))
}

// applyTo applies the update to what the transaction has made of its tuple so far, and
// reports whether that changes anything.
func (u *TupleUpdate) applyTo(c *change, now time.Time) (bool, error) {
	c.Relationship = u.Relationship
	if u.Op == Delete {
		had := c.has
		if !had && !u.Lenient {
			return false, u.refuse(TupleMissing)
		}
		c.has = false
		c.after = nil
		return had, nil
	}
	value, err := encodeTuple(u.Relationship.Trait, u.timeOr(now))
	switch {
	case err != nil:
		return false, u.refuse(TupleTooLarge)
	case !c.has:
	case u.Op == Create && !u.Lenient:
		return false, u.refuse(TupleExists)
	case bytes.Equal(traitOf(c.after), traitOf(value)):
		return false, nil
	case u.Op == Create:
		return false, u.refuse(TupleDiffers)
	}
	c.has = true
	c.after = value
	return true, nil
}

func (u *TupleUpdate) timeOr(now time.Time) time.Time {
	if u.Time.IsZero() {
		return now
	}
	return u.Time
}

// Tuples is Relationships for a filter with a namespace. It yields each tuple as the Touch
// that would write it again, with the time at which it was written.
func (sn *Snapshot) Tuples(ctx context.Context, f Filter, after *engine.Relationship) iter.Seq2[TupleUpdate, error] {
	return func(yield func(TupleUpdate, error) bool) {
		err := sn.walk(ctx, &f, after, func(r engine.Relationship, s *scan) (bool, error) {
			value, err := s.value()
			if err == nil {
				r.Trait, err = decodeTrait(value)
			}
			return err == nil && yield(TupleUpdate{Op: Touch, Relationship: r, Time: writtenAt(value)}, nil), err
		})
		if err != nil {
			yield(TupleUpdate{}, err)
		}
	}
}

// CountTuples returns the number of tuples in a namespace at the newest revision, which may
// be later than the snapshot's. It waits for a transaction that is being applied.
func (sn *Snapshot) CountTuples(n Namespace) int64 {
	s := sn.db.store
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state.counts[Kind{Type: string(n)}]
}

func (s *state) countIn(n Namespace) (sum int64) {
	for k, count := range s.counts {
		if n.has(k.Type) {
			sum += count
		}
	}
	return sum
}

// withoutTuples returns a copy of the counts of the schema's relationships.
func withoutTuples(counts map[Kind]int64) map[Kind]int64 {
	kept := map[Kind]int64{}
	for k, n := range counts {
		if !inNamespace(k.Type) {
			kept[k] = n
		}
	}
	return kept
}
