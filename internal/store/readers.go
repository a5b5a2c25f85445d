package store

import (
	"sync"
	"sync/atomic"
)

// readers counts the open snapshots and knows the floor, so that the database keeps
// every version that may still be read.
type readers struct {
	mu     sync.Mutex
	idle   sync.Cond
	floor  Revision
	kept   Revision         // the floor at the state from which transactions may be applied again, which need everything after it
	gone   Revision         // versions below this revision may be gone
	open   map[Revision]int // number of registrations by revision
	total  int
	closed bool

	published atomic.Pointer[revisionState] // of a recent head, or nil; written under mu
}

// enter registers a snapshot. Revision 0 means the head.
func (r *readers) enter(rev Revision, head func() Revision) (Revision, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	// The floor is never above the published head, so the head that is read here
	// can be used.
	newest := head()
	switch {
	case r.closed:
		return 0, ErrClosed
	case rev > newest:
		return 0, &FutureRevisionError{Revision: rev, Head: newest}
	case rev == 0:
		rev = newest
	case rev < r.floor:
		return 0, &ExpiredRevisionError{Revision: rev, Floor: r.floor}
	}
	r.open[rev]++
	r.total++
	return rev, nil
}

// leave removes a snapshot. If it was below the floor, the database may now drop
// versions.
func (r *readers) leave(rev Revision, b *backend) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.leaveLocked(rev, b)
}

func (r *readers) leaveLocked(rev Revision, b *backend) {
	r.total--
	r.open[rev]--
	if r.open[rev] == 0 {
		delete(r.open, rev)
		if rev < r.floor {
			r.forget(b)
		}
	}
	if r.total == 0 {
		r.idle.Broadcast()
	}
}

// publish offers a state to later readers, if it is still that of the head.
func (r *readers) publish(state *revisionState) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed || state.rev != state.db.newest() {
		return
	}
	r.unpublish()
	state.references.Add(1)
	r.published.Store(state)
}

// unpublish releases the published state, if any. The caller holds mu.
func (r *readers) unpublish() {
	state := r.published.Swap(nil)
	if state != nil && state.references.Add(-1) == 0 {
		r.leaveLocked(state.rev, state.db.backend)
	}
}

// raise raises the floor.
func (r *readers) raise(floor Revision, b *backend) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.unpublish()
	r.floor = max(r.floor, floor)
	r.forget(b)
}

// needed returns the oldest revision that may still be read. The caller holds mu.
func (r *readers) needed() Revision {
	needed := min(r.floor, r.kept)
	for rev := range r.open {
		needed = min(needed, rev)
	}
	return needed
}

// forget lets the database drop versions that are no longer needed. The caller
// holds mu.
func (r *readers) forget(b *backend) {
	r.gone = max(r.gone, r.needed())
	b.setFloor(r.gone)
}

// settle raises the revision from which transactions may be applied again.
func (r *readers) settle(kept Revision, b *backend) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.kept = max(r.kept, kept)
	r.forget(b)
}

// pin registers a reader at a revision that the database still has, even below the
// floor.
func (r *readers) pin(rev Revision, head func() Revision) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	newest := head()
	switch {
	case r.closed:
		return ErrClosed
	case rev > newest:
		return &FutureRevisionError{Revision: rev, Head: newest}
	case rev < r.gone:
		return &ExpiredRevisionError{Revision: rev, Floor: r.gone}
	}
	r.open[rev]++
	r.total++
	return nil
}

func (r *readers) oldest() Revision {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.floor
}

// settled returns the oldest revision that future readers may need.
func (r *readers) settled() Revision {
	r.mu.Lock()
	defer r.mu.Unlock()
	return min(r.floor, r.kept)
}

// forgotten returns the revision below which versions may be gone.
func (r *readers) forgotten() Revision {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.gone
}

func (r *readers) draining() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.closed
}

// drain refuses new snapshots and waits for the open ones.
func (r *readers) drain() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	r.unpublish()
	for r.total > 0 {
		r.idle.Wait()
	}
}
