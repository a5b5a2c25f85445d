package core

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
)

// clockAware are prefixes of the methods that evaluate expirations only through a view's Engine,
// ReadView.Relationships, permission sets or Propose. Each of these refuses what depends on a
// disputed clock. Any other method is refused if the schema allows an expiration anywhere.
var clockAware = []string{
	"/authzed.api.v1.PermissionsService/Check",
	"/authzed.api.v1.PermissionsService/Lookup",
	"/authzed.api.v1.PermissionsService/Expand",
	"/authzed.api.v1.PermissionsService/Export",
	"/authzed.api.v1.PermissionsService/ReadRelationships",
	"/authzed.api.v1.PermissionsService/WriteRelationships",
	"/authzed.api.v1.PermissionsService/DeleteRelationships",
	"/authzed.api.v1.ExperimentalService/BulkCheck",
	"/authzed.api.v1.ExperimentalService/BulkExport",
	"/authzed.api.v1.SchemaService/",
	"/authzed.api.v1.WatchService/",
	"/openfga.v1.",
	"/pemba.v1.BackupService/",
	"/pemba.v1.DocumentService/",
	"/pemba.v1.ExplainService/",
	"/pemba.v1.LookupService/",
	"/pemba.v1.PermissionSetsService/",
	"/pemba.v1.SchemaService/",
	"/pemba.v1.StoreQueryService/",
	"/pemba.v1.StoreService/",
	"/pemba.v1.TransactionService/WriteTransaction",
}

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
	if c := CallOf(ctx); c != nil && slices.ContainsFunc(clockAware, func(prefix string) bool { return strings.HasPrefix(c.Method, prefix) }) {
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

// guardExpirations makes a view refuse what expirations could change, if the clock is disputed.
// The view keeps its time, so it refuses even after the clock has been corrected.
func (s *Backend) guardExpirations(a *ReadView) {
	if a.ClockFault = s.Replica.ClockFault(); a.ClockFault == nil {
		return
	}
	next := a.Engine.Refuse
	a.Engine.Refuse = func(r *schema.Relation) error {
		if replica.ExpirationsAffect(a.Engine.Schema, r) {
			return a.ClockFault
		} else if next != nil {
			return next(r)
		}
		return nil
	}
}
