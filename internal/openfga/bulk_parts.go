package openfga

import (
	"context"
	"errors"
	"fmt"

	"github.com/pemba-authz/pemba/internal/change/cascade"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// PartWriter commits the transactions of a cascade or a delete, which package largechange plans and
// orders as it does for the main schema.
type PartWriter struct {
	State    *State
	Models   []*schema.Schema // that the order must be safe under, newest first
	Journals string           // begins the keys of the journals, which are removed with the store

	writer   *bulkWriter
	outdated error
}

func (s space) journals() string { return cascade.JournalPrefix + string(s) + "/" }

// NewPartWriter opens a store at the revision of a cascade's plan, and holds no snapshot. what identifies
// the change in a suspension. Commit returns outdated once the store has a model that the plan did not consider.
//
// It fails if anything else has suspended the store: an object would be deleted although the tuple
// that gives it a surviving parent has merely not arrived yet.
func (s *Service) NewPartWriter(ctx context.Context, snap *replica.Snapshot, id, what string, outdated error) (*PartWriter, error) {
	known, err := s.findStore(snap.Snapshot, id)
	if err != nil {
		return nil, err
	}
	v := &view{knownStore: known, service: s, snap: snap}
	w, err := v.newBulkWriter(ctx, fmt.Sprintf("%.900s", what))
	if err != nil {
		return nil, err
	}
	w.suspended = v.Suspended == w.reason
	if !w.suspended {
		if err := v.suspension(); err != nil {
			return nil, err
		}
	}
	newest, err := v.findStoredModel(ctx, v.Newest)
	if err != nil {
		return nil, err
	}
	return &PartWriter{State: v.stateWith(newest), Models: w.models, Journals: v.Space.journals(), writer: w, outdated: outdated}, nil
}

// Commit writes a transaction whose updates are tuples with stored names.
func (p *PartWriter) Commit(ctx context.Context, tx store.Transaction) (result replica.Result, err error) {
	err = p.writer.update(ctx, func(v *view) (err error) {
		result, err = p.writer.proposePart(ctx, v, tx)
		return err
	})
	if errors.Is(err, errNewModel) {
		return result, p.outdated
	}
	return result, err
}

// Suspend is Change.Suspend.
func (p *PartWriter) Suspend(ctx context.Context, refusal error) error {
	return p.writer.suspend(ctx, refusal)
}

// CheckSuspend returns the error of Suspend, and writes nothing.
func (p *PartWriter) CheckSuspend(ctx context.Context, refusal error) error {
	return p.writer.ifSuspending(ctx, refusal, func(*view) error { return nil })
}

// Resume ends the suspension by this change, which must be complete.
func (p *PartWriter) Resume(ctx context.Context) error {
	err := p.writer.resume(ctx)
	p.writer.suspended = false // later parts have their own order
	return err
}
