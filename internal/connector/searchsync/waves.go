package searchsync

import (
	"maps"
	"slices"
)

// A step takes the indexes from what they hold, the old state, to the rows in memory, the new one.
//
// Whether a subject finds a document depends on three OpenSearch documents: that document, the
// subject's, and the wildcard's. Each is written atomically, but the items of a bulk request in
// any order or only in part. A terms lookup reads in real time, whereas a search sees a write at
// some moment until the next refresh. So a step writes in waves, with these invariants:
//
//  1. A wave writes only one of the three kinds, and is searchable before the next begins. Any
//     part of a wave thus gives each subject and document the answer from before or after it.
//  2. After each wave, an answer on which the old and the new state agree is unchanged. timing.go
//     chooses an order that usually achieves this. bridge.go checks it, and adds temporary entries
//     where it does not.
//  3. The old state is read from OpenSearch, never assumed. After an interruption, whatever is
//     there, including temporary entries, is the old state of the next step. By induction, access
//     that all revisions since the stored one allow is visible, and access that none allows is not.
//  4. A document that misses a wave stays as it is, and so do those that depend on it (hold.go).
//
// Most waves are empty: one membership or one share is one write.
func waves() []wave {
	prepared := func(m *move, h *hit) entries { return m.prepared(h.values) }
	midway := func(m *move, _ *hit) entries { return m.midway.with(m.temporary) }
	bridged := func(m *move, _ *hit) entries { return m.bridged() }
	final := func(m *move, _ *hit) entries { return m.want }
	return []wave{
		// Fill the copies of sets, to which nothing links yet, and let documents use them.
		{ofSubjects, prepared}, {ofWildcards, prepared}, {ofDocuments, prepared},
		// Replace each document's entries in one update, between the early and the late memberships.
		{ofSubjects, midway}, {ofWildcards, midway}, {ofDocuments, bridged}, {ofWildcards, bridged}, {ofSubjects, bridged},
		// Remove the temporary entries.
		{ofDocuments, final}, {ofWildcards, final}, {ofSubjects, final},
	}
}

type wave struct {
	kind  kind
	value func(*move, *hit) entries
}

type kind int

const (
	ofSubjects kind = iota // except wildcards
	ofWildcards
	ofDocuments // of the application
)

// move is the course of one ID through a step.
type move struct {
	c      *collection
	id     string
	kind   kind
	want   entries
	copies []*hit // as last read or written; a subject has one, unless it is unread

	midway    entries // of a subject: the stored entries with the early changes
	temporary entries // of a subject: its entries in copies of sets; of a document: pinned subjects
	obsolete  entries // of a subject: its entries in copies to which nothing links any more
	detour    entries // of a document: want, with links to copies of the sets that change

	outdated  bool      // copies must be read before the next write
	attempted []entries // of failed writes, which may have succeeded

	unread   bool // some copies are unknown
	unmapped bool // some copies cannot be written yet
	stuck    bool // it has missed a wave
	failed   bool // a write has failed
	refused  bool // a copy rejects a grant, and is skipped
}

// prepared returns the entries with which a document awaits the change of the real sets.
func (m *move) prepared(is entries) entries {
	if m.detour != nil {
		return m.detour
	}
	if len(m.temporary) == 0 {
		return is
	}
	next := maps.Clone(m.temporary)
	for e := range is {
		if !m.obsolete[e] {
			next[e] = true
		}
	}
	return next
}

// bridged returns the new entries, with the temporary ones.
func (m *move) bridged() entries {
	if m.detour != nil {
		return m.detour
	}
	return m.want.with(m.temporary)
}

// possible returns the entries that a known copy may have.
func (m *move) possible() []entries {
	all := slices.Clone(m.attempted)
	for _, h := range m.copies {
		all = append(all, h.values)
	}
	return all
}

// effect reports whether a write may widen access, and whether it may narrow it.
func (m *move) effect(h *hit, next entries) (grants, revokes bool) {
	if h.absent && m.kind == ofDocuments { // it has nothing to revoke, whereas a missing subject lacks its exceptions
		return true, false
	}
	for _, granting := range h.values.differences(next) {
		grants = grants || granting
		revokes = revokes || !granting
	}
	return grants, revokes
}

// schedule holds the moves of a step.
type schedule struct {
	subjects  *collection
	moves     map[*collection]map[string]*move
	wanted    map[string]entries // the new entries of the wildcards that were looked up
	maxChecks int
}

func newSchedule(all collections, subjects *collection, maxChecks int) *schedule {
	s := &schedule{subjects: subjects, moves: map[*collection]map[string]*move{}, wanted: map[string]entries{}, maxChecks: maxChecks}
	for _, c := range all {
		s.moves[c] = map[string]*move{}
	}
	return s
}

// include returns the move of an ID. Until it is read, a new one is taken to need no change.
func (s *schedule) include(c *collection, id string) *move {
	if m := s.moves[c][id]; m != nil {
		return m
	}
	m := &move{c: c, id: id, kind: ofDocuments, want: c.want(id), outdated: true}
	if c.own {
		m.kind = ofSubjects
		if id == wildcardOf(id) {
			m.kind = ofWildcards
		}
	}
	m.midway = m.want
	m.copies = []*hit{{values: m.want}}
	s.moves[c][id] = m
	return m
}

// course is a subject's entries now, midway and in the end.
type course struct{ now, midway, want entries }

func (m *move) course() course { return course{m.copies[0].values, m.midway, m.want} }

// everybody returns the course of a subject's wildcard.
func (s *schedule) everybody(subject string) course {
	id := wildcardOf(subject)
	if m := s.moves[s.subjects][id]; m != nil && len(m.copies) > 0 {
		return m.course()
	}
	want, known := s.wanted[id]
	if !known {
		want = s.subjects.want(id)
		s.wanted[id] = want
	}
	return course{want, want, want}
}
