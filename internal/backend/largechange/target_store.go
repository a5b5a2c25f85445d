package largechange

import (
	"context"
	"strings"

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

// StoreTarget is the Target for the tuples of an OpenFGA store.
type StoreTarget struct {
	*openfga.Writer
	runner *Runner
}

// OpenStore returns a store at the revision of snap. modelID, or else the newest model, validates its tuples.
func (s *Runner) OpenStore(ctx context.Context, snap *replica.Snapshot, id, modelID string) (*StoreTarget, error) {
	w, err := s.Stores.OpenWriter(ctx, snap, id, modelID)
	if err != nil {
		return nil, err
	}
	return &StoreTarget{Writer: w, runner: s}, nil
}

// Store implements Target.
func (t *StoreTarget) Store() *openfga.State { return t.State }

// ToFilters implements Target.
func (t *StoreTarget) ToFilters(ctx context.Context, m *v1.RelationshipFilter) ([]store.Filter, error) {
	f, err := apiconv.ToFilter(m)
	if err == nil {
		f, err = t.State.StoredFilter(f)
	}
	if err != nil {
		return nil, err
	}
	snap, err := t.runner.localSnapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	if err := t.CheckCanMatch(ctx, snap, f); err != nil {
		return nil, err
	}
	return apiconv.Spellings(ctx, f)
}

// ObjectDelete implements Target.
func (t *StoreTarget) ObjectDelete(ctx context.Context, o engine.Object) (store.Transaction, bool, error) {
	snap, err := t.runner.localSnapshot()
	if err != nil {
		return store.Transaction{}, false, err
	}
	defer snap.Close()
	filters, err := t.Everywhere(ctx, snap, o)
	return store.Transaction{Deletes: filterDeletes(filters, 0, false)}, false, err
}

func (t *StoreTarget) schemas(ctx context.Context, snap *replica.Snapshot) ([]*schema.Schema, error) {
	return t.Models(ctx, snap)
}

func (t *StoreTarget) rules(ctx context.Context, snap *replica.Snapshot) (*gain.Rules, error) {
	models, err := t.Models(ctx, snap)
	return gain.NewRules(models...), err
}

// model counts every kind as stored, because a check may supply it as a contextual tuple.
func (t *StoreTarget) model(ctx context.Context, snap *replica.Snapshot) (effect.Model, error) {
	models, err := t.Models(ctx, snap)
	return effect.Model{Schemas: models}, err
}

func (t *StoreTarget) admit(ctx context.Context, tx *store.Transaction) error {
	if len(tx.Preconditions) > 0 {
		return apiconv.Invalid("a store takes no preconditions: confirm a plan with expected_digest instead")
	}
	if len(tx.Documents) > 0 { // a source's round, whose claims the commit checks
		return nil
	}
	for i := range tx.Updates {
		if err := t.runner.checkOwner(&tx.Updates[i]); err != nil {
			return err
		}
	}
	if len(tx.PartOf) > 0 { // its deletes were found, not named
		return nil
	}
	snap, err := t.runner.localSnapshot()
	if err != nil {
		return err
	}
	defer snap.Close()
	if len(tx.Deletes) == 1 {
		return t.CheckFilter(ctx, snap, tx.Deletes[0].Filter)
	}
	return t.CheckNamedDeletes(ctx, snap, tx.Updates)
}

// checkOwner refuses an update of a tuple that a source owns. The main schema refuses by kind instead.
func (s *Runner) checkOwner(u *store.Update) error {
	err := s.CheckOwner(&u.Relationship)
	if u.Op == store.Delete {
		return openfga.ForDelete(err)
	}
	return err
}

func (t *StoreTarget) commit(ctx context.Context, tx store.Transaction, key string) (replica.Result, error) {
	return t.Commit(ctx, tx, key)
}

func (t *StoreTarget) suspend(ctx context.Context, op backend.Operation, _ []string, refusal error, dryRun bool) error {
	return t.Suspend(ctx, t.describe(op), refusal, dryRun)
}

func (t *StoreTarget) resume(ctx context.Context, op backend.Operation) error {
	return t.Resume(ctx, t.describe(op))
}

// describe identifies an operation in a stored suspension, so it must not change.
func (t *StoreTarget) describe(op backend.Operation) string {
	if op.Input == "" {
		return op.Name
	}
	input := strings.TrimSuffix(op.Input, " in store "+t.State.ID)
	return op.Name + " of " + strings.ReplaceAll(input, string(t.State.Prefix), "")
}
