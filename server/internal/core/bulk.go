package core

import (
	"cmp"
	"context"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/effect"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/server/internal/bulk"
	"github.com/pemba-authz/pemba/server/internal/wire"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
)

// DefaultPartSize bounds the time for which one part of a change delays other writes.
const DefaultPartSize = 10_000

// Change is a write that may span transactions.
type Change struct {
	Operation
	Updates  *bulk.Spool // WriteChange closes it
	PartSize int
	Check    func(u *store.Update, exists, identical bool) error // see bulk.Config

	// Models are those of an OpenFGA store, if the updates are its tuples. Every kind that they
	// allow counts as stored, because a check may supply it as a contextual tuple.
	Models []*schema.Schema
	// SuspendStore replaces Suspend for a store. If it is nil, an indivisible change fails.
	SuspendStore func(ctx context.Context, refusal error) error

	// At is the revision to plan at, or 0 for the newest. Replayed means that an earlier call has
	// begun this plan under the same idempotency keys.
	At       store.Revision
	Replayed bool

	// Write commits one part. Calls do not overlap.
	Write func(ctx context.Context, part []store.Update) error
}

// NewSpool returns an empty spool in the data directory, for updates of an operation.
func (s *Backend) NewSpool(op store.Op) *bulk.Spool {
	dir, checkSpace := s.Replica.Scratch(op)
	return &bulk.Spool{Scratch: bulk.Scratch{Dir: dir, CheckSpace: checkSpace}}
}

// WriteChange writes a change of any size with the guarantees of package bulk. Where no order
// is safe, it suspends permissions if that is allowed, and otherwise fails before writing.
func (s *Backend) WriteChange(ctx context.Context, c Change) error {
	defer c.Updates.Close()
	for ; c.Updates.Len() > 0; c.At, c.Replayed = 0, false {
		if err := s.writePlan(ctx, &c); err != nil {
			return err
		}
	}
	return s.EndSuspension(ctx, c.Operation)
}

// writePlan returns the rest to c.Updates if a concurrent write invalidates the order.
func (s *Backend) writePlan(ctx context.Context, c *Change) error {
	plan, refusal, err := s.planChange(ctx, c, s.Replica.MaxAtomic())
	if err != nil {
		return err
	}
	defer plan.Close()
	if refusal != nil && c.Models != nil {
		err = c.SuspendStore(ctx, refusal)
	} else if refusal != nil && !c.Replayed {
		err = s.Suspend(ctx, c.Operation, plan.Suspended, refusal)
	}
	if err != nil {
		return err
	}
	var writing errgroup.Group
	for valid := true; plan.Remaining > 0; {
		part, err := plan.Next()
		if err = cmp.Or(writing.Wait(), err, s.Access.AwaitRate(ctx)); err == nil && valid && c.Models == nil {
			valid, err = s.stillValid(ctx, plan, c.Replayed)
		}
		if err == nil && !valid {
			err = c.Updates.Add(part...)
		} else if err == nil {
			writing.Go(func() error { return c.Write(ctx, part) })
		}
		if err != nil {
			return err
		}
	}
	return writing.Wait()
}

// CheckChange returns the error with which WriteChange would fail before its first part.
func (s *Backend) CheckChange(ctx context.Context, c Change) error {
	plan, refusal, err := s.planChange(ctx, &c, s.Replica.MaxAtomic())
	if err != nil {
		return err
	}
	defer plan.Close()
	if refusal != nil {
		_, err = s.suspending(ctx, c.Operation, plan.Suspended, refusal)
	}
	return err
}

// planChange consumes c.Updates. With a refusal, the plan requires that its Suspended are suspended.
func (s *Backend) planChange(ctx context.Context, c *Change, maxAtomic int) (_ *bulk.Plan, refusal, _ error) {
	defer c.Updates.Close()
	snap, err := s.snapshotAt(ctx, c.At)
	if err != nil {
		return nil, nil, err
	}
	defer snap.Close()
	model, _, err := s.modelAt(ctx, snap)
	if err != nil {
		return nil, nil, err
	}
	if c.Models != nil {
		model = effect.Model{Schemas: c.Models}
	}
	check := func(u *store.Update, exists, identical bool) error {
		if u.Op != store.Delete && c.Models == nil {
			if err := engine.Validate(model.Schemas[0], u.Relationship); err != nil {
				return &store.UpdateError{Update: *u, Err: err}
			}
		}
		if c.Check == nil {
			return nil
		}
		return c.Check(u, exists, identical)
	}
	now, err := snap.Time()
	if err != nil {
		return nil, nil, err
	} else if c.At == 0 {
		now = s.Now()
	}
	plan, err := bulk.NewPlan(ctx, c.Updates, bulk.Config{Model: model, Reader: snap, Now: now, Check: check, PartSize: c.PartSize, MaxAtomic: maxAtomic})
	for err == nil {
		err = plan.Order()
		switch e, indivisible := errors.AsType[*bulk.IndivisibleError](err); {
		case err == nil:
			return plan, refusal, nil
		case indivisible && len(e.Permissions) > 0 && (c.Models == nil || c.SuspendStore != nil):
			plan.Suspended, refusal, err = append(plan.Suspended, e.Permissions...), cmp.Or(refusal, err), nil
			continue
		case indivisible:
			err = failedPrecondition("%v; split the change", err)
		}
		plan.Close()
	}
	return nil, nil, err
}

// snapshotAt is fully consistent for revision 0.
func (s *Backend) snapshotAt(ctx context.Context, rev store.Revision) (*replica.Snapshot, error) {
	if rev == 0 {
		return s.Snapshot(ctx, wire.FullyConsistent)
	}
	return s.SnapshotAt(ctx, rev)
}

// modelAt returns the schema without its suspension, and the stored kinds.
func (s *Backend) modelAt(ctx context.Context, snap *replica.Snapshot) (effect.Model, *suspension, error) {
	state, err := s.suspensionAt(snap)
	if err != nil {
		return effect.Model{}, nil, err
	}
	counts, err := snap.Counts(ctx)
	m := effect.Model{Schemas: []*schema.Schema{state.original}, Stored: map[effect.Kind]bool{}}
	for k, n := range counts {
		if n > 0 {
			m.Stored[effect.Kind{Type: k.Type, Relation: k.Relation, SubjectType: k.SubjectType, SubjectRelation: k.SubjectRelation, Wildcard: k.Wildcard}] = true
		}
	}
	return m, state, err
}

func (s *Backend) stillValid(ctx context.Context, plan *bulk.Plan, replayed bool) (bool, error) {
	snap, err := s.Replica.AnyClock().SnapshotAt(s.Replica.Head())
	if err != nil {
		return false, err
	}
	defer snap.Close()
	model, state, err := s.modelAt(ctx, snap)
	if err == nil && !replayed && !state.covers(plan.Suspended) {
		err = failedPrecondition("the suspension that this change requires has been ended")
	}
	return err == nil && plan.ValidFor(model), err
}

// memoryPatience is how long a part waits for memory.
const memoryPatience = 2 * time.Minute

func (s *Backend) awaitMemory(ctx context.Context) error {
	for began := time.Now(); ; {
		if err := s.Gates.Memory.Check(true); err == nil {
			return nil
		} else if time.Since(began) > memoryPatience {
			return s.Overloaded(err)
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
