package store

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/pemba-authz/pemba/internal/lib/cpushare"
)

// Compact rewrites the database without the versions below the floor, as far as Settle allows.
// Badger drops them only when later writes happen to merge their tables.
//
// Reads continue. Transactions wait only while the last of them are copied. It needs disk space
// for a copy of what remains, or returns a *DiskFullError. Load and Close interrupt it. After an
// error or a crash, the store has the same contents.
func (s *Store) Compact(ctx context.Context) error {
	s.loading.Lock()
	defer s.loading.Unlock()
	w, err := s.newRewrite(ctx)
	if err == nil {
		defer w.source.Close()
		err = w.run()
	}
	if err != nil {
		return fmt.Errorf("compacting the database: %w", err)
	}
	return nil
}

// lockLoading locks loading without waiting for a whole compaction.
func (s *Store) lockLoading() {
	s.urgent.Add(1)
	defer s.urgent.Add(-1)
	s.loading.Lock()
}

// rewrite is a running Compact.
type rewrite struct {
	store  *Store
	ctx    context.Context
	source *Snapshot // while it is open, Badger keeps all later versions
	floor  Revision

	identity identity
	path     string   // of the copy, while it is safe to remove
	target   *backend // the copy, until it is the current database
	copied   Revision
	unseen   int // bytes since the last check for a reason to stop
	pacer    cpushare.Pacer
}

func (s *Store) newRewrite(ctx context.Context) (*rewrite, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.finishWriting(); err != nil {
		return nil, err
	}
	sn, err := s.Snapshot(0)
	if err != nil {
		return nil, err
	}
	return &rewrite{store: s, ctx: ctx, source: sn, identity: sn.db.identity, copied: sn.rev, pacer: cpushare.Pacer{Urgent: s.lacksSpace}}, nil
}

// lacksSpace reports whether writes are refused until space is reclaimed.
func (s *Store) lacksSpace() bool { return s.checkSpace(s.RequiredSpace()) != nil }

// The copy catches up while transactions continue, until a round has few versions to copy.
const (
	catchUpRounds = 8
	caughtUp      = 2000
)

func (w *rewrite) run() (err error) {
	defer func() {
		if w.target != nil {
			err = errors.Join(err, w.target.close())
		}
		if w.path != "" {
			err = errors.Join(err, os.RemoveAll(w.path))
		}
	}()
	// The copy would give damaged data valid checksums.
	if err := w.source.view.checkBlocks(w.step); err != nil {
		return err
	}
	if dir := w.store.dir; dir != nil {
		if w.identity.name, err = dir.newName(); err != nil {
			return err
		}
		w.path = dir.database(w.identity)
	}
	tables, err := newBulk(w.path, &w.store.config)
	if err != nil {
		return err
	}
	if err := w.copyAll(tables); err != nil {
		return tables.cancel(err)
	}
	if w.target, err = tables.finish(); err != nil {
		return err
	}
	w.store.reached("copied")
	for round, n := 0, caughtUp; round < catchUpRounds && n >= caughtUp; round++ {
		w.store.mu.Lock() // prune writes at the head after it is published
		head := w.store.Head()
		w.store.mu.Unlock()
		if n, err = w.catchUp(head); err != nil {
			return err
		}
	}
	w.store.reached("caught up")
	return w.install()
}

// step counts bytes of work, and returns an error if the rewrite must stop.
func (w *rewrite) step(n int) error {
	w.unseen += n
	if w.unseen < stretchBytes/8 {
		return nil
	}
	w.unseen = 0
	if w.target == nil {
		w.pacer.Pause()
	} else { // it must catch up with the writes, which wait for its last round
		cpushare.Yield()
	}
	if w.store.urgent.Load() > 0 {
		return errors.New("the database is being replaced or closed")
	}
	return errors.Join(w.ctx.Err(), w.store.checkSpace(w.store.config.MinFree/4))
}

// copyAll copies the source, and compares what it copied with the state hash.
func (w *rewrite) copyAll(to *bulk) (err error) {
	defer recoverRead(&err)
	old := w.source.db
	w.floor = min(old.readers.settled(), w.source.rev)
	records, err := old.firstRecordKey(w.floor)
	if err != nil {
		return err
	}
	return w.source.view.checkedVersions(func() Revision { return w.floor }, func(v *version) error {
		if err := w.step(len(v.key) + len(v.value)); err != nil || recordBefore(v.key, records) {
			return err
		}
		return to.add(v)
	})
}

// catchUp durably copies the versions up to head that the copy lacks, and returns their number.
func (w *rewrite) catchUp(head Revision) (int, error) {
	if head == w.copied {
		return 0, nil
	}
	n, err := w.target.copySince(w.source.db.backend.view(head), w.copied, w.step)
	if err != nil {
		return 0, err
	}
	w.copied = head
	return n, w.target.barrier()
}

// install makes the copy the current database.
func (w *rewrite) install() error {
	s := w.store
	old := w.source.db
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := errors.Join(s.finishWriting(), w.ctx.Err()); err != nil {
		return err
	}
	if _, err := w.catchUp(s.state.head); err != nil {
		return err
	}
	w.identity.floor = max(w.identity.floor, w.floor)
	if s.dir != nil {
		w.path = "" // after an error either may be the current one; the next start removes the other
		if err := s.switchTo(w.identity, s.state.head); err != nil {
			old.backend.watch.Fail(s.failed)
			return err
		}
	}
	s.current.Store(old.successor(w.identity, w.target))
	w.target = nil
	s.retire(old)
	return nil
}

// successor returns a database for a copy of d. It shares the graph, which depends only
// on revisions. The caller holds the store's mu.
func (d *database) successor(o identity, b *backend) *database {
	next := d.store.newDatabase(o, b)
	next.graph = d.graph
	next.documents = d.documents
	next.stores = d.stores
	next.requests = d.requests
	next.filter = d.filter
	next.unfiltered = d.unfiltered
	next.loads = d.loads
	next.head.Store(d.head.Load())
	b.empty.beginWrite(d.newest(), nil)

	d.schemas.mu.Lock()
	next.schemas = &schemas{backend: b, caveats: d.schemas.caveats, revisions: slices.Clone(d.schemas.revisions), compiled: slices.Clone(d.schemas.compiled)}
	d.schemas.mu.Unlock()

	d.readers.mu.Lock()
	next.readers.floor = d.readers.floor
	next.readers.kept = d.readers.kept
	d.readers.mu.Unlock()
	next.readers.forget(b)
	return next
}
