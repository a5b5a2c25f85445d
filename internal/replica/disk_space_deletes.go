package replica

import (
	"context"
	"errors"
	"time"

	"github.com/pemba-authz/pemba/internal/store"
)

// Deletes may use most of the reserve that other writes leave. But the history keeps all that they
// remove, so a short command can write hundreds of megabytes, and once it is in the log, every member
// must apply it. So on a tight disk a delete is measured first.
const (
	// Deletes are measured while a voter has less than this many times minFree to spare.
	tightSpace = 4

	// unmeasuredShare is the fraction of minFree that deletes in progress may take from what must
	// stay free. The rest suffices for the flush of a memory table.
	unmeasuredShare = 16

	// A delete waits this long for space that a compaction or other deletes have reserved.
	spacePatience = 15 * time.Second
	spacePoll     = 100 * time.Millisecond
)

// deleteTooLargeError wraps the *store.DiskFullError for a delete of which a part would fit.
type deleteTooLargeError struct{ full error }

func (e *deleteTooLargeError) Error() string {
	return "the history keeps what is deleted, so delete fewer relationships at once: " + e.full.Error()
}

func (e *deleteTooLargeError) Unwrap() error { return e.full }

// reserve is check that also sets aside what a delete writes, until release is called.
func (d *diskSpace) reserve(ctx context.Context, c *command) (release func(), _ error) {
	release = func() {}
	if err := d.check(c); err != nil || c.kind != kindTransaction || !c.tx.OnlyDeletes() {
		return release, err
	}
	minFree := d.minFree
	kept := d.store.RequiredSpaceForDeletes()
	if d.requireOnVoters(kept, tightSpace*minFree) == nil {
		return release, nil
	}
	size := d.deletedBytes(ctx, &c.tx)
	all := d.deleting.Add(size)
	err := d.requireOnVoters(kept-minFree/unmeasuredShare, uint64(all))
	if err == nil {
		return func() { d.deleting.Add(-size) }, nil
	}
	d.deleting.Add(-size)
	if alone := d.requireOnVoters(minFree/deletingNeeds-minFree/unmeasuredShare, uint64(size)); alone != nil {
		err = &deleteTooLargeError{alone}
	}
	return release, err
}

// deletedBytes estimates what a delete writes; 0 if it would be refused.
func (r *Replica) deletedBytes(ctx context.Context, tx *store.Transaction) (size int64) {
	if len(tx.Updates)+len(tx.Deletes)+len(tx.Tuples) == 0 {
		return 0
	}
	sn, err := r.store.Snapshot(0)
	if err != nil {
		return 0
	}
	defer sn.Close()
	verdict, err := sn.Validate(ctx, r.asApplied(store.Transaction{Updates: tx.Updates, Deletes: tx.Deletes, Tuples: tx.Tuples}))
	if err != nil {
		return 0
	}
	for _, change := range verdict.Changes() {
		recorded := change.Relationship
		recorded.Trait = change.Before
		key := recorded.Key()
		size += int64(relationshipSize(&recorded) + 2*relationshipSize(&key)) // the record, and both indexes
	}
	return size
}

// await repeats a delete while it is refused for space that is only reserved.
func (d *diskSpace) await(ctx context.Context, try func() error) error {
	for began := time.Now(); ; {
		err := try()
		if err == nil || time.Since(began) >= spacePatience || !d.willReturn(err) {
			return err
		}
		select {
		case <-time.After(spacePoll):
		case <-ctx.Done():
			return err
		case <-d.stop:
			return err
		}
	}
}

// willReturn reports whether a delete was certainly not applied, and may find room without help.
func (d *diskSpace) willReturn(err error) bool {
	full, ok := errors.AsType[*store.DiskFullError](err)
	if !ok || errors.As(err, new(*UnavailableError)) {
		return false
	}
	compaction := d.store.CompactionSpace()
	switch {
	case compaction.Running && compaction.Awaited == 0:
		return true
	case errors.As(err, new(*deleteTooLargeError)), compaction.Awaited > 0 && full.Need >= compaction.Awaited:
		return false
	}
	return full.Free >= d.minFree/deletingNeeds
}
