package backend

import (
	"context"
	"errors"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// UseClock records that the call compares a lifetime or a staleness limit with the clock.
func UseClock(ctx context.Context) {
	if c := CallOf(ctx); c != nil {
		c.usesClock.Store(true)
	}
}

// CheckClock refuses a call after UseClock if the clock is disputed.
func (s *Backend) CheckClock(ctx context.Context) error {
	if c := CallOf(ctx); c == nil || !c.usesClock.Load() {
		return nil
	}
	return s.Replica.RequireClock()
}

// checkClockAt refuses a call that could misread a snapshot because the clock is disputed.
func (s *Backend) checkClockAt(ctx context.Context, snap *replica.Snapshot) error {
	if s.Replica.ClockFault() == nil {
		return nil
	}
	if err := s.CheckClock(ctx); err != nil { // the call may have begun before the first comparison
		return err
	}
	if c := CallOf(ctx); c != nil && c.ClockAware {
		return nil
	}
	current, err := snap.Schema()
	if errors.Is(err, store.ErrNoSchema) {
		return nil
	} else if err != nil || !replica.ExpirationsAffect(current, nil) {
		return err
	}
	return s.Replica.RequireClock()
}

func (s *Backend) admitSnapshot(ctx context.Context, snap *replica.Snapshot, err error) (*replica.Snapshot, error) {
	if err != nil {
		return nil, err
	}
	if err := s.checkClockAt(ctx, snap); err != nil {
		snap.Close()
		return nil, err
	}
	return snap, nil
}

// SnapshotAt returns the state at a revision that this node has.
func (s *Backend) SnapshotAt(ctx context.Context, rev store.Revision) (*replica.Snapshot, error) {
	snap, err := s.Replica.AnyClock().SnapshotAt(rev)
	return s.admitSnapshot(ctx, snap, err)
}

// restrictExpirations makes a view refuse what expirations could change, if the clock is disputed.
// The view keeps its time, so it refuses even after the clock has been corrected.
func (s *Backend) restrictExpirations(a *ReadView) {
	a.ClockFault = s.Replica.ClockFault()
	if a.ClockFault == nil {
		return
	}
	a.alsoRefuse(func(r *schema.Relation) error {
		if replica.ExpirationsAffect(a.Engine.Schema, r) {
			return a.ClockFault
		}
		return nil
	})
}
