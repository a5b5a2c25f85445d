package bulk

import (
	"crypto/sha256"
	"encoding/hex"
	"hash"

	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/store"
)

// maxExamples is the number of examples of each operation.
const maxExamples = 10

// Counts are the numbers of updates by their effect.
type Counts struct{ Added, Changed, Deleted uint64 }

// Count adds an update: a create for an added relationship, a touch for a changed one, or a delete.
// It returns the number of its kind.
func (c *Counts) Count(op store.Op) uint64 {
	count := &c.Deleted
	switch op {
	case store.Create:
		count = &c.Added
	case store.Touch:
		count = &c.Changed
	}
	*count++
	return *count
}

// Summary is what a person reviews of a change. Its memory does not depend on the number of updates.
//
// It counts only updates that have an effect. The removal of an expired relationship has none, and
// must not change the digest, because the leader may remove it at any time.
type Summary struct {
	Counts
	Unchanged    uint64
	Examples     []store.Update
	DeletedKinds map[effect.Kind]bool

	digest hash.Hash
	buffer record
}

// NewSummary returns the summary of no updates.
func NewSummary() *Summary {
	return &Summary{DeletedKinds: map[effect.Kind]bool{}, digest: sha256.New()}
}

// Digest identifies the updates in their order, and what they overwrite.
func (s *Summary) Digest() string { return hex.EncodeToString(s.digest.Sum(nil)[:16]) }

// IsEmpty reports whether no update has an effect.
func (s *Summary) IsEmpty() bool { return s.Counts == Counts{} }

// Confirm fails unless the plan has a digest. It accepts an empty plan with any, so that a call can be
// repeated after a lost response. If the digest is empty, s may be nil.
func (s *Summary) Confirm(digest string) error {
	if digest == "" || s.IsEmpty() || digest == s.Digest() {
		return nil
	}
	return reason.PlanChanged.Errorf(codes.Aborted, "the plan is not the one that was confirmed, because the input or the stored relationships have changed: "+
		"it now adds %d, changes %d and deletes %d; review it again", s.Added, s.Changed, s.Deleted)
}

// Add counts an update as Counts.Count does. A delete should have the stored trait.
func (s *Summary) Add(u store.Update) (err error) {
	s.buffer, err = encode(s.buffer, u.Op, &u.Relationship)
	if err != nil {
		return err
	}
	s.note(s.buffer, &u)
	return nil
}

// Overwrites precedes the Add of a touch with the stored relationship.
func (s *Summary) Overwrites(stored engine.Relationship) (err error) {
	s.buffer, err = encode(s.buffer, store.Touch, &stored)
	s.digest.Write(s.buffer)
	return err
}

// note takes an update in both forms.
func (s *Summary) note(r record, u *store.Update) {
	s.digest.Write(r)
	if s.Count(u.Op) <= maxExamples {
		s.Examples = append(s.Examples, *u)
	}
	if u.Op == store.Delete {
		s.DeletedKinds[effect.KindOf(&u.Relationship)] = true
	}
}
