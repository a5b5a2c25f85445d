package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/pemba-authz/pemba/internal/replica/internal/compaction"
	"github.com/pemba-authz/pemba/internal/store"
)

// Compaction is the state of the compactions of this member's database.
type Compaction struct {
	Running bool   // or requested
	Runs    uint64 // that have ended since the start, whatever their result

	// The rest describes the last run.
	Error                   string // "" if it succeeded
	BytesBefore, BytesAfter uint64 // of the database on disk
	Floor                   store.Revision
	Took                    time.Duration
}

// Compaction returns the current state.
func (r *Replica) Compaction() Compaction { return Compaction(r.compactions.Status()) }

// StartCompaction requests a compaction unless one is running. Compaction returns its result.
func (r *Replica) StartCompaction() error {
	if err := r.usable(); err != nil {
		return err
	}
	r.compactions.Request()
	return nil
}

func (r *Replica) runCompactions() {
	r.compactions.Run(r.ctx, compaction.Config{
		Store: r.store, Logger: r.config.Logger, Usable: r.usable, Rewrite: r.rewriteDatabase,
		Scrub: func(requested bool) error { return r.scrub(r.config.Now(), requested) },
		Prune: func(ctx context.Context) error {
			if !r.node.established.Load() {
				return nil
			}
			return r.MoveFloor(ctx)
		},
	})
}

// rewriteDatabase compacts the store, and returns its size before and after.
func (r *Replica) rewriteDatabase(g store.Garbage) (before, after uint64, err error) {
	before, err = r.store.DiskBytes()
	if err := errors.Join(err, r.StartCompaction()); err != nil {
		return 0, 0, err
	}
	reserve := reserveBesideCopy(r.space.own(), r.config.minFree(), r.store.RequiredSpace(), r.store.RequiredSpaceForDeletes())
	if err := r.space.requireOwn(reserve + min(before, uint64(g.TotalBytes-g.Bytes))); err != nil {
		return 0, 0, err
	}
	// The store keeps what a replay from the last snapshot would read.
	if err := r.node.snapshot(); err != nil {
		return 0, 0, err
	}
	if err := r.store.Compact(r.ctx); err != nil {
		return 0, 0, err
	}
	after, err = r.store.DiskBytes()
	return before, after, err
}

// ordinaryAbsence is how long a member can be away without an automatic compaction deleting the
// entries that it needs. It matters only with a retention that is even shorter.
const ordinaryAbsence = time.Hour

// scrub removes what has left the retention from the files beside the database, so that erased
// data is in none. It follows rewriteDatabase, whose snapshot replaces the entries.
func (r *Replica) scrub(now time.Time, requested bool) error {
	if !r.node.files.durable {
		return nil
	}
	snap, err := r.store.Snapshot(0)
	if err != nil {
		return err
	}
	floor, written, err := snap.Retained()
	snap.Close()
	if err != nil {
		return err
	}
	if requested || now.Sub(written) >= ordinaryAbsence {
		if err := r.scrubLog(uint64(floor)); err != nil {
			return fmt.Errorf("removing old entries from the raft log: %w", err)
		}
	}
	if requested { // a merge takes long, and comes by itself once it is worthwhile
		if err := r.store.MergeGraph(r.ctx); err != nil {
			return fmt.Errorf("merging the graph index: %w", err)
		}
	}
	return nil
}

// scrubLog deletes and overwrites the entries below the floor. That at the floor stays, because
// raft sends the term of the last entry that a member has.
func (r *Replica) scrubLog(floor uint64) error {
	n := r.node
	first := min(floor, n.files.snapshots.newest.Load(), r.machine.index.Load(), n.transfers.oldestNeeded())
	if err := n.deleteBefore(first); err != nil {
		return err
	}
	return n.files.scrub(r.ctx)
}

// reserveBesideCopy returns what a compaction must leave free: the space for the writes that are
// still accepted. It may borrow what they leave for Badger's next compaction, which can wait.
func reserveBesideCopy(s space, minFree, forWrites, forDeletes uint64) uint64 {
	switch {
	case s.below(forDeletes):
		return minFree / deletingNeeds
	case s.below(forWrites):
		return forDeletes
	}
	return minFree
}
