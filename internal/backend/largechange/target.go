package largechange

import (
	"context"
	"errors"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/change/gain"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// Target is where a change is written: the main schema or a store. It validates, commits a part and
// suspends. All else is the runner's, so that no target can omit a rule. Relationships and filters
// have stored names. A target serves one call.
type Target interface {
	// Store returns nil for the main schema.
	Store() *openfga.State

	// ToUpdate and ToFilters convert and validate the parts of a request.
	ToUpdate(*v1.RelationshipUpdate) (store.Update, error)
	ToFilters(context.Context, *v1.RelationshipFilter) ([]store.Filter, error)

	// ObjectDelete is as in backend.Backend.
	ObjectDelete(context.Context, engine.Object) (_ store.Transaction, keptInPortal bool, _ error)

	// schemas returns those that answer checks, without a suspension, and rules their analysis.
	schemas(context.Context, *replica.Snapshot) ([]*schema.Schema, error)
	rules(context.Context, *replica.Snapshot) (*gain.Rules, error)

	// model adds to schemas what is known of the stored kinds.
	model(context.Context, *replica.Snapshot) (effect.Model, error)

	// admit returns the error with which commit would refuse the caller, and amends tx as that would.
	admit(ctx context.Context, tx *store.Transaction) error

	// commit takes an idempotency key, which may be "". Only the main schema deletes by filters.
	commit(ctx context.Context, tx store.Transaction, key string) (replica.Result, error)

	// suspend fails with the refusal unless the caller has asked for a suspension. A dry run only fails.
	suspend(ctx context.Context, op backend.Operation, permissions []string, refusal error, dryRun bool) error

	// resume ends the suspension by an operation that is complete.
	resume(ctx context.Context, op backend.Operation) error
}

// MainSchema returns the target for its relationships.
func (s *Runner) MainSchema() Target { return mainSchema{s} }

// OpenTarget returns a store as it is now, or the main schema if storeID is "".
func (s *Runner) OpenTarget(ctx context.Context, storeID string) (Target, error) {
	if storeID == "" {
		return s.MainSchema(), nil
	}
	snap, err := s.SnapshotForWrite(ctx, 0)
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	return s.TargetAt(ctx, snap, storeID)
}

// TargetAt is OpenTarget at the revision of a snapshot.
func (s *Runner) TargetAt(ctx context.Context, snap *replica.Snapshot, storeID string) (Target, error) {
	if storeID == "" {
		return s.MainSchema(), nil
	}
	target, err := s.OpenStore(ctx, snap, storeID, "")
	if err != nil {
		return nil, err
	}
	return target, nil
}

// isOutdated reports whether a new plan can succeed where a commit has failed.
func isOutdated(err error) bool {
	return errors.Is(err, ErrOutdated) || errors.Is(err, openfga.ErrNewModel)
}

type mainSchema struct{ *Runner }

func (mainSchema) Store() *openfga.State { return nil }

func (mainSchema) ToUpdate(u *v1.RelationshipUpdate) (store.Update, error) {
	return apiconv.ToUpdate(u)
}

func (mainSchema) ToFilters(ctx context.Context, m *v1.RelationshipFilter) ([]store.Filter, error) {
	f, err := apiconv.ToFilter(m)
	if err != nil {
		return nil, err
	}
	return apiconv.Spellings(ctx, f)
}

func (m mainSchema) schemas(_ context.Context, snap *replica.Snapshot) ([]*schema.Schema, error) {
	state, err := m.SuspensionAt(snap)
	if err != nil {
		return nil, err
	}
	return []*schema.Schema{state.Original}, nil
}

func (m mainSchema) rules(_ context.Context, snap *replica.Snapshot) (*gain.Rules, error) {
	return m.rulesAt(snap)
}

func (m mainSchema) model(ctx context.Context, snap *replica.Snapshot) (effect.Model, error) {
	model, _, err := m.modelAt(ctx, snap)
	return model, err
}

func (m mainSchema) admit(ctx context.Context, tx *store.Transaction) error {
	return m.CheckWrite(ctx, tx)
}

func (m mainSchema) commit(ctx context.Context, tx store.Transaction, key string) (replica.Result, error) {
	return m.ProposeKeyed(ctx, tx, key)
}

func (m mainSchema) suspend(ctx context.Context, op backend.Operation, permissions []string, refusal error, dryRun bool) error {
	if !dryRun {
		return m.Suspend(ctx, op, permissions, refusal)
	}
	_, err := m.Suspending(ctx, op, permissions, refusal)
	return err
}

func (m mainSchema) resume(ctx context.Context, op backend.Operation) error {
	return m.EndSuspension(ctx, op)
}
