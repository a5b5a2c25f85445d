package store

import (
	"cmp"
	"errors"

	"github.com/pemba-authz/pemba/internal/lib/cpushare"
)

// rebuildRevisions are indexed in one step, during which the database cannot drop old versions.
const rebuildRevisions = 16384

// rebuildRequests indexes the records that the current database was opened with, in the background.
// It starts with the newest, and ends at the floor or when the index is full.
func (s *Store) rebuildRequests() {
	index := s.db().requests
	last := s.state.head
	s.indexing.Go(func() {
		for d := s.db(); d.requests == index && last > d.readers.oldest(); d = s.db() {
			after := max(d.readers.oldest(), last-min(last, rebuildRevisions))
			older, err := d.indexRequests(after, last)
			if errors.Is(err, ErrClosed) && s.db() != d { // Compact keeps the index
				continue
			}
			// Records that cannot be indexed are read when they are needed, which reports the error.
			if err != nil || index.prepend(older) != after {
				return
			}
			last = after
		}
	})
}

// indexRequests returns an index of the revisions in (after, last], or of the newest of them.
func (d *database) indexRequests(after, last Revision) (_ *requestIndex, err error) {
	head, err := d.readers.enter(0, d.newest)
	if err != nil {
		return nil, err
	}
	defer d.readers.leave(head, d.backend)
	defer recoverRead(&err)
	var pacer cpushare.Pacer
	pause := func() error {
		pacer.Pause()
		if d.readers.draining() {
			return ErrClosed
		}
		return nil
	}
	index := newRequestIndex(after, d.requests.maxBytes)
	// Revisions have gaps, so only the next record can show that none is missing before last.
	for r, err := range d.backend.view(head).records(after, head) {
		if err := cmp.Or(err, pause()); err != nil {
			return nil, err
		}
		if r.Revision > last {
			index.add(r.Previous, last, nil)
			break
		}
		r.pause = pause
		index.add(r.Previous, r.Revision, r.terms())
	}
	return index, nil
}
