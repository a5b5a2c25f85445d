package largechange

import (
	"cmp"
	"context"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/change/bulk"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// DefaultPartSize bounds the time for which one part of a change delays other writes.
const DefaultPartSize = 10_000

// Change is a write that may span transactions.
type Change struct {
	backend.Operation
	Target   Target      // nil for the main schema
	Updates  *bulk.Spool // writeChange closes it
	PartSize int
	Check    func(u *store.Update, exists, identical bool) error // see bulk.Config

	// At is the revision to plan at, or 0 for the newest.
	At store.Revision

	// Write commits one part, and is told whether it is the last. Calls do not overlap.
	Write func(ctx context.Context, part []store.Update, last bool) error

	paged    bool      // see bulk.Config
	exact    bool      // likewise
	literal  bool      // it is never refused for its order, as in SpiceDB
	sequence *sequence // that Write proposes with; may be nil

	needsAnswers bool // its parts read the target, so it cannot suspend that
}

// maxIdlePlans is how often in a row concurrent writes may invalidate a plan before its first part.
const maxIdlePlans = 5

// writeChange writes a change of any size with the guarantees of package bulk. Where no order
// is safe, it suspends permissions or ignores their order if the caller has asked for that, and
// otherwise fails before writing.
func (s *Runner) writeChange(ctx context.Context, c Change) error {
	defer c.Updates.Close()
	c.Target = cmp.Or(c.Target, s.MainSchema())
	for idle := 0; c.Updates.Len() > 0; {
		before := c.Updates.Len()
		repeated, err := s.writePlan(ctx, &c)
		if err != nil {
			return err
		}
		if c.Updates.Len() == 0 {
			break
		}
		idle++
		if repeated || c.Updates.Len() < before {
			idle = 0
		}
		if idle == maxIdlePlans {
			return status.Error(codes.Aborted, "concurrent writes keep adding links to the objects of this change, which invalidates its order; repeat it")
		}
		c.At = 0
		if err := c.sequence.anchor(ctx, &c); err != nil {
			return err
		}
	}
	return c.Target.resume(ctx, c.Operation)
}

// changePlan is an ordered change.
type changePlan struct {
	*bulk.Plan
	ofStore bool
	seen    store.Revision // the order is valid up to here
	refusal error          // unless it is nil, the order requires that its Suspended are suspended
}

// writePlan returns the rest to c.Updates if it needs a new plan. That is so after a concurrent
// write has invalidated the order, and after the steps of an earlier call have been repeated.
func (s *Runner) writePlan(ctx context.Context, c *Change) (repeated bool, _ error) {
	plan, err := s.planChange(ctx, c)
	if err != nil {
		return false, err
	}
	defer plan.Close()
	if plan.refusal != nil && c.sequence.earlierStep(ctx) == noStep {
		if err := c.Target.suspend(ctx, c.Operation, plan.Suspended, plan.refusal, false); err != nil {
			return false, err
		}
	}
	total := plan.Remaining
	if total > c.PartSize { // otherwise the change may be one transaction
		if plan.PartSize, err = s.nextPartSize(ctx, c.sequence, c.PartSize); err != nil {
			return false, err
		}
	}
	var writing errgroup.Group
	for valid := true; plan.Remaining > 0; {
		part, err := plan.Next()
		err = cmp.Or(writing.Wait(), err, s.Access.AwaitRate(ctx))
		isFirst := plan.Remaining+len(part) == total // the size was just decided, and only once for each step
		if err == nil && valid && !isFirst && plan.Remaining > 0 {
			plan.PartSize, err = s.nextPartSize(ctx, c.sequence, c.PartSize)
		}
		if err == nil && valid {
			if earlier := c.sequence.earlierStep(ctx); earlier != noStep || repeated {
				repeated = true
				valid = earlier == partStep
			} else {
				valid, err = s.stillValid(ctx, plan)
			}
		}
		if err == nil && !valid {
			err = c.Updates.Add(part...)
		} else if err == nil {
			last := plan.Remaining == 0
			writing.Go(func() error { return c.Write(ctx, part, last) })
		}
		if err != nil {
			return repeated, err
		}
	}
	return repeated, writing.Wait()
}

// CheckChange returns the error with which writeChange would fail before its first part.
func (s *Runner) CheckChange(ctx context.Context, c Change) error {
	plan, err := s.planChange(ctx, &c)
	if err != nil {
		return err
	}
	defer plan.Close()
	if plan.refusal == nil {
		return nil
	}
	return c.Target.suspend(ctx, c.Operation, plan.Suspended, plan.refusal, true)
}

// planChange consumes c.Updates.
func (s *Runner) planChange(ctx context.Context, c *Change) (*changePlan, error) {
	defer c.Updates.Close()
	c.Target = cmp.Or(c.Target, s.MainSchema())
	snap, err := s.SnapshotForWrite(ctx, c.At)
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	config, err := s.planConfig(ctx, snap, c)
	if err != nil {
		return nil, err
	}
	plan := &changePlan{ofStore: c.Target.Store() != nil, seen: snap.Revision()}
	plan.Plan, err = bulk.NewPlan(ctx, c.Updates, config)
	if err != nil {
		return nil, err
	}
	if err := plan.order(ctx, c); err != nil {
		plan.Close()
		return nil, err
	}
	return plan, nil
}

func (s *Runner) planConfig(ctx context.Context, snap *replica.Snapshot, c *Change) (bulk.Config, error) {
	config := bulk.Config{
		Reader: snap, Now: s.Now(), PartSize: c.PartSize, MaxAtomic: s.Replica.MaxAtomic(), Paged: c.paged, Exact: c.exact,
		LacksMemory: func() bool { return s.Gates.Memory.Check(true) != nil },
	}
	model, err := c.Target.model(ctx, snap)
	if err != nil {
		return config, err
	}
	inMainSchema := c.Target.Store() == nil // a store has validated its input, and never drops a model
	config.Model = model
	config.Check = func(u *store.Update, exists, identical bool) error {
		if u.Op != store.Delete && inMainSchema {
			if err := engine.Validate(model.Schemas[0], u.Relationship); err != nil {
				return &store.UpdateError{Update: *u, Err: err}
			}
		}
		if c.Check == nil {
			return nil
		}
		return c.Check(u, exists, identical)
	}
	if c.At != 0 {
		config.Now, err = snap.Time()
	}
	return config, err
}

// order leaves out as few permissions as it must. The others keep their guarantee.
func (p *changePlan) order(ctx context.Context, c *Change) error {
	for {
		err := p.Order(ctx)
		e, indivisible := errors.AsType[*bulk.IndivisibleError](err)
		switch {
		case !indivisible:
			return err
		case len(e.Permissions) == 0: // no option waives a constraint
			return reason.NoSafeOrder.Errorf(codes.FailedPrecondition, "%v; split the change", err)
		case backend.Unordered(ctx):
		case c.literal && (c.paged || !asksToSuspend(ctx)):
		case c.needsAnswers:
			return reason.OrderRefusal("%v; split the change", err)
		default:
			p.refusal = cmp.Or(p.refusal, err)
		}
		p.Suspended = append(p.Suspended, e.Permissions...)
	}
}

func asksToSuspend(ctx context.Context) bool { return apiconv.Header(ctx, headers.Suspend) == "true" }

// modelAt returns the schema without its suspension, and the stored kinds.
func (s *Runner) modelAt(ctx context.Context, snap *replica.Snapshot) (effect.Model, *backend.SuspensionState, error) {
	state, err := s.SuspensionAt(snap)
	if err != nil {
		return effect.Model{}, nil, err
	}
	counts, err := snap.Counts(ctx)
	m := effect.Model{Schemas: []*schema.Schema{state.Original}, Stored: map[effect.Kind]bool{}}
	for k, n := range counts {
		if n > 0 {
			m.Stored[effect.Kind{Type: k.Type, Relation: k.Relation, SubjectType: k.SubjectType, SubjectRelation: k.SubjectRelation, Wildcard: k.Wildcard}] = true
		}
	}
	return m, state, err
}

// stillValid reports whether the rest of a plan is still in a safe order.
func (s *Runner) stillValid(ctx context.Context, plan *changePlan) (bool, error) {
	snap, err := s.Replica.AnyClock().SnapshotAt(s.Replica.Head())
	if err != nil {
		return false, err
	}
	defer snap.Close()
	if !plan.ofStore { // a store checks its models and its suspension with each part
		model, state, err := s.modelAt(ctx, snap)
		if err != nil {
			return false, err
		}
		if plan.refusal != nil && !state.Covers(plan.Suspended) {
			return false, reason.OrderRefusal("the suspension that this change requires has been ended; repeat the change with --suspend")
		}
		if !plan.ValidFor(model) {
			return false, nil
		}
	}
	if !plan.HasUnits() {
		return true, nil
	}
	return plan.toleratesWrites(ctx, snap)
}

// toleratesWrites shows the plan what has been written since it last looked.
func (p *changePlan) toleratesWrites(ctx context.Context, snap *replica.Snapshot) (bool, error) {
	selector := store.AllRelationships
	if p.ofStore {
		selector = store.AllTuples
	}
	for record, err := range snap.Records(ctx, p.seen, backend.Pause) {
		if _, expired := errors.AsType[*store.ExpiredRevisionError](err); expired {
			return false, nil
		} else if err != nil {
			return false, err
		}
		for change := range record.Changes(selector) {
			if change.Op == store.Delete {
				continue
			}
			if valid, err := p.Tolerates(snap, &change.Relationship); !valid {
				return false, err
			}
		}
		for r := range record.Unchanged(selector) {
			_, stored, err := snap.Find(r.Resource, r.Relation, r.Subject)
			if err != nil {
				return false, err
			}
			if !stored {
				continue
			}
			if valid, err := p.Tolerates(snap, &r); !valid {
				return false, err
			}
		}
		if err := record.Err(); err != nil {
			return false, err
		}
	}
	p.seen = snap.Revision()
	return true, nil
}

// memoryPatience is how long a part waits for memory.
const memoryPatience = 2 * time.Minute

func (s *Runner) awaitMemory(ctx context.Context) error {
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
