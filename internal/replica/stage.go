package replica

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
)

const (
	// maxStaged is the largest number of relationships in all unfinished imports.
	maxStaged = 1_000_000
	// stageAge is the time without a new part after which an import is dropped.
	stageAge = 10 * time.Minute
)

// stage is an import that is not committed yet.
type stage struct {
	id      uint64
	time    int64 // of its last part, in milliseconds
	parts   int
	updates [][]engine.Relationship // in the order of the parts
}

// size returns the number of relationships.
func (st *stage) size() int {
	n := 0
	for _, part := range st.updates {
		n += len(part)
	}
	return n
}

// stages are the unfinished imports.
type stages struct {
	byID  map[uint64]*stage
	total int // relationships
}

func newStages() *stages { return &stages{byID: map[uint64]*stage{}} }

// add adds a part to an import. If a part is missing before it, the import is
// dropped.
func (s *stages) add(c *command, now int64) *applied {
	st := s.byID[c.stage]
	if st == nil && c.part == 0 {
		st = &stage{id: c.stage}
		s.byID[c.stage] = st
	}
	if st == nil || st.parts != c.part {
		s.drop([]uint64{c.stage})
		return &applied{refusal: &ImportLostError{}}
	}
	if s.total+len(c.updates) > maxStaged {
		s.drop([]uint64{c.stage})
		return &applied{refusal: &UnavailableError{
			Msg:        fmt.Sprintf("imports in progress have staged %d relationships; at most %d are allowed", s.total, maxStaged),
			RetryAfter: time.Second,
		}}
	}
	st.time = now
	st.parts++
	st.updates = append(st.updates, c.updates)
	s.total += len(c.updates)
	return &applied{}
}

// digest identifies the contents of an import, however it was split into parts.
func (s *stages) digest(c *command) (sum [16]byte) {
	h := sha256.New()
	e := &encoder{}
	if st := s.byID[c.stage]; st != nil {
		for _, part := range st.updates {
			for i := range part {
				e.Buf = e.Buf[:0]
				e.relationship(&part[i])
				h.Write(e.Buf)
			}
		}
	}
	e.Buf = e.Buf[:0]
	e.transaction(&c.tx)
	h.Write(append(e.Buf, c.stagedOps...))
	copy(sum[:], h.Sum(nil))
	return sum
}

// take removes an import and returns its updates. parts is the number of parts that
// it must have.
func (s *stages) take(id uint64, parts int) ([]store.Update, error) {
	st := s.byID[id]
	s.drop([]uint64{id})
	if st == nil || st.parts != parts {
		return nil, &ImportLostError{}
	}
	updates := make([]store.Update, 0, st.size())
	for _, part := range st.updates {
		for i := range part {
			updates = append(updates, store.Update{Op: store.Create, Relationship: part[i]})
		}
	}
	return updates, nil
}

// drop drops imports.
func (s *stages) drop(ids []uint64) {
	for _, id := range ids {
		if st := s.byID[id]; st != nil {
			s.total -= st.size()
			delete(s.byID, id)
		}
	}
}

// abandoned returns the imports without a new part since a time.
func (s *stages) abandoned(before int64) []uint64 {
	var ids []uint64
	for id, st := range s.byID {
		if st.time < before {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}
