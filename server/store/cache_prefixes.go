package store

import (
	"bytes"
	"strings"
	"sync"

	"github.com/pemba-authz/pemba/internal/idprefix"
)

// Prefix summaries tell wide lookups which ids to skip. A summary only grows, and holds for every
// revision, so nothing invalidates it. It is registered before its range is read, and the read
// sees all versions in the database; a write is added to the registered summaries after it is in
// the database, and before readers see it. So one of the two finds each relationship.

const (
	maxSummaries    = 4096
	maxUnregistered = 64 // keys of a range that is read each time
)

var _ idprefix.Index = (*Snapshot)(nil)

type summaries struct {
	mu      sync.Mutex
	byRange map[idprefix.Range]*summary
	uses    uint64
}

type summary struct {
	links    idprefix.Summary
	next     []byte // the key at which reading continues; nil at first
	complete bool
	lastUse  uint64
}

// Summarize implements idprefix.Index.
func (sn *Snapshot) Summarize(r idprefix.Range) (idprefix.Summary, bool, error) {
	if err := sn.usable(); err != nil {
		return nil, false, err
	}
	all := &sn.db.summaries
	shared, own := all.get(r)
	switch {
	case shared == nil:
		err := own.read(sn.view, r, maxUnregistered)
		if err == nil && !own.complete {
			all.register(r)
		}
		return own.links, own.complete, err
	case !own.complete:
		if err := own.read(sn.db.backend.view(^Revision(0)), r, idprefix.Step); err != nil {
			return nil, false, err
		}
		all.merge(shared, &own)
	}
	return own.links, own.complete, nil
}

// get returns a registered summary and a copy of it.
func (t *summaries) get(r idprefix.Range) (*summary, summary) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.byRange[r]
	if s == nil {
		return nil, summary{}
	}
	t.uses++
	s.lastUse = t.uses
	return s, *s
}

// register adds an empty summary, and evicts the least recently used one if there are too many.
func (t *summaries) register(r idprefix.Range) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byRange[r] != nil {
		return
	}
	if t.byRange == nil {
		t.byRange = map[idprefix.Range]*summary{}
	}
	t.uses++
	if t.byRange[r] = (&summary{lastUse: t.uses}); len(t.byRange) <= maxSummaries {
		return
	}
	oldest, lastUse := r, t.uses
	for other, s := range t.byRange {
		if s.lastUse < lastUse {
			oldest, lastUse = other, s.lastUse
		}
	}
	delete(t.byRange, oldest)
}

// merge adds the progress of a copy. Writes and other readers may have extended the original.
func (t *summaries) merge(shared, own *summary) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, l := range own.links {
		shared.links = shared.links.With(l.Relation, l.Type, l.IDs...)
	}
	shared.complete = shared.complete || own.complete
	if bytes.Compare(own.next, shared.next) > 0 {
		shared.next = own.next
	}
}

// written adds the new relationships of a revision, which must already be in the database.
func (t *summaries) written(changes []*change) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.byRange) == 0 {
		return
	}
	for _, ch := range changes {
		if !ch.has {
			continue
		}
		relation, from, to := ch.Relationship.Relation, ch.Relationship.Resource, ch.Relationship.Subject.Object
		for _, asSubject := range []bool{false, true} {
			for p := range idprefix.All(from.ID) {
				if s := t.byRange[idprefix.Range{Type: from.Type, Prefix: p, AsSubject: asSubject}]; s != nil {
					s.add(relation, to.Type, to.ID)
				}
			}
			from, to = to, from
		}
	}
}

func (s *summary) add(relation, typeName, id string) {
	if !s.links.Matches(relation, typeName, id) {
		s.links = s.links.With(strings.Clone(relation), strings.Clone(typeName), idprefix.Of(id))
	}
}

// read adds the next keys of a range, including those of removed relationships.
func (s *summary) read(v view, r idprefix.Range, limit int) error {
	table, relationAt := tableForward, 2
	if r.AsSubject {
		table, relationAt = tableReverse, 4
	}
	keys, err := v.scanVersions(append(appendParts([]byte{table}, r.Type), r.Prefix...))
	if err != nil {
		return err
	}
	defer keys.close()
	var parts [6]string
	for keys.seek(s.next); keys.valid(); keys.next() {
		if !split(keys.key(), table, &parts) {
			return errKey
		}
		s.add(parts[relationAt], parts[3], parts[5])
		if limit--; limit == 0 {
			s.next = afterKey(bytes.Clone(keys.key()))
			return v.fault()
		}
	}
	s.complete = true
	return v.fault()
}
