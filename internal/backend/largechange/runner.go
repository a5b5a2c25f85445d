package largechange

import (
	"cmp"
	"context"
	"errors"
	"math"
	"sync/atomic"

	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/change/bulk"
	"github.com/pemba-authz/pemba/internal/change/gain"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// Runner plans and writes large changes. It is safe for concurrent use. A server has one for all
// APIs, because it keeps the plans of paginated deletes between calls, within one memory budget.
type Runner struct {
	*backend.Backend
	pages     pagedDeletes
	fence     fence
	rules     atomic.Pointer[gain.Rules] // see rulesOf
	readsWait func() bool                // see part_size.go
}

// NewRunner returns a Runner that writes through b.
func NewRunner(b *backend.Backend) *Runner {
	return &Runner{Backend: b, fence: fence{lock: semaphore.NewWeighted(1)}, readsWait: b.Replica.WritesDelayReads}
}

// localSnapshot returns this node's newest revision, which includes all that the call has read or written.
func (s *Runner) localSnapshot() (*replica.Snapshot, error) {
	return s.Replica.AnyClock().SnapshotAt(s.Replica.Head())
}

// newestSchemas returns those of a target after all acknowledged writes.
func (s *Runner) newestSchemas(ctx context.Context, t Target) ([]*schema.Schema, error) {
	snap, err := s.SnapshotForWrite(ctx, 0)
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	return t.schemas(ctx, snap)
}

// Plan is what an operation would write at one revision. Updates is nil if the store finds them
// itself: in Batch or, for the one batch of a move, in Finish.
type Plan struct {
	Change
	Summary         *bulk.Summary // may be nil if the job has no digest
	DeletesMayGrant bool
	Verdict         *gain.Verdict // of a delete; its kept relationships are not in the plan
	Usersets        []string      // in a store, those of the filters' users that keep tuples
	Atomic          bool          // the updates are one transaction, whatever their size

	// Batch, unless it is nil, commits the next part of a change for which any order is safe.
	Batch func(context.Context) (more bool, _ error)

	// Finish, unless it is nil, is called after the last part, or instead if there are no updates.
	Finish func(context.Context) error

	// Release, unless it is nil, frees what the operation holds for the plan.
	Release func()
}

// Close removes the temporary files.
func (p *Plan) Close() {
	if p.Updates != nil {
		p.Updates.Close()
	}
	if p.Release != nil {
		p.Release()
	}
}

// ErrOutdated makes Run produce a new plan. Any function of a plan may return it.
var ErrOutdated = errors.New("concurrent writes require a new plan")

// Job is one call of an operation.
type Job struct {
	// Produce returns the plan for the newest state.
	Produce func(context.Context) (*Plan, error)

	// Digest, unless it is empty, confirms a plan.
	Digest string

	// Review, unless it is nil, sees each confirmed plan. If it returns false, the plan is only validated.
	Review func(*Plan) (write bool, _ error)

	// Attempts is the number of plans in a row that may be outdated without progress. 0 means maxIdlePlans.
	Attempts int

	// Contended is the message for when other clients keep making the plans outdated.
	Contended string
}

// Run carries out a job.
func (s *Runner) Run(ctx context.Context, j Job) error {
	smallest := math.MaxInt
	for idle := 0; idle < cmp.Or(j.Attempts, maxIdlePlans); idle++ {
		plan, err := j.Produce(ctx)
		if err != nil {
			return err
		}
		if plan.Updates != nil && plan.Updates.Len() < smallest {
			smallest = plan.Updates.Len()
			idle = 0
		}
		err = s.runPlan(ctx, &j, plan)
		plan.Close()
		if !errors.Is(err, ErrOutdated) {
			return err
		}
	}
	return status.Error(codes.Aborted, j.Contended)
}

func (s *Runner) runPlan(ctx context.Context, j *Job, plan *Plan) error {
	plan.Target = cmp.Or(plan.Target, s.MainSchema())
	if err := plan.Summary.Confirm(j.Digest); err != nil {
		return err
	}
	if j.Review != nil {
		write, err := j.Review(plan)
		if err != nil {
			return err
		}
		if !write {
			return s.CheckPlan(ctx, plan)
		}
	}
	if err := s.writeUpdates(ctx, plan); err != nil || plan.Finish == nil {
		return err
	}
	return plan.Finish(ctx)
}

// CheckPlan returns the error with which a plan would fail before its first part, and consumes its updates.
func (s *Runner) CheckPlan(ctx context.Context, plan *Plan) error {
	if plan.Atomic {
		return nil
	}
	return s.CheckChange(ctx, plan.Change)
}

func (s *Runner) writeUpdates(ctx context.Context, plan *Plan) error {
	if plan.Batch != nil {
		return s.writeBatches(ctx, plan)
	}
	if plan.Updates == nil {
		return nil
	}
	if !plan.Atomic || plan.Updates.Len() == 0 {
		return s.writeChange(ctx, plan.Change)
	}
	all, err := plan.Updates.Updates()
	plan.Updates.Close() // the transaction needs its memory
	if err != nil {
		return err
	}
	if err := plan.Write(ctx, all, true); err != nil {
		return err
	}
	return plan.Target.resume(ctx, plan.Operation)
}

func (s *Runner) writeBatches(ctx context.Context, plan *Plan) error {
	for {
		more, err := plan.Batch(ctx)
		if err != nil {
			return err
		}
		if !more {
			return plan.Target.resume(ctx, plan.Operation)
		}
	}
}

// TolerateFullDisk takes the error of an empty revision that only records what a command covers. The
// relationships are already as requested, so the command succeeds even if the disk has no room for that.
func (s *Runner) TolerateFullDisk(command string, err error) error {
	if _, full := errors.AsType[*store.DiskFullError](err); !full {
		return err
	}
	s.Log.Warn("a command could not record what it left unchanged; repeat it before you undo an earlier change", "command", command, "error", err)
	return nil
}
