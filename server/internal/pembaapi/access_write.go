package pembaapi

import (
	"cmp"
	"context"
	"fmt"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/accessdiff"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/internal/core"
	"github.com/pemba-authz/pemba/server/internal/wire"
	"github.com/pemba-authz/pemba/server/openfga"
	"github.com/pemba-authz/pemba/server/store"
)

// toWrite converts a proposed write, which may be nil. Only the message size limits its
// updates, because it may stand for an import.
func (s *accessService) toWrite(ctx context.Context, w *pembav1.ProposedWrite) (*store.Transaction, error) {
	tx, err := s.ToTransaction(&v1.WriteRelationshipsRequest{Updates: w.GetUpdates()}, len(w.GetUpdates()))
	if err != nil {
		return nil, err
	}
	if tx.Deletes, err = toDeletes(nil, w); err != nil {
		return nil, err
	}
	return &tx, s.CheckWrite(ctx, &tx)
}

func toDeletes(in *openfga.State, w *pembav1.ProposedWrite) (deletes []store.FilterDelete, err error) {
	if n := len(w.GetDeletes()); n > maxProposed {
		return nil, wire.Invalid("the request has %d filters; at most %d are allowed", n, maxProposed)
	}
	for i, d := range w.GetDeletes() {
		f, err := wire.ToFilter(d)
		if err == nil {
			f, err = in.StoredFilter(f)
		}
		if err != nil {
			return nil, fmt.Errorf("delete %d: %w", i, err)
		}
		deletes = append(deletes, store.FilterDelete{Filter: f})
	}
	return deletes, nil
}

// proposeWrite applies a write to the second state, or returns why the store would refuse it.
func proposeWrite(ctx context.Context, c *accessdiff.Comparison, v *core.ReadView, tx *store.Transaction, moves []*pembav1.ProposedMove) error {
	if err := proposeDeletes(ctx, c, v, tx.Deletes); err != nil {
		return err
	}
	if err := proposeMoves(c, moves, false); err != nil {
		return err
	}
	if err := checkProposedUpdates(ctx, v, &c.After, tx.Updates); err != nil {
		return err
	}
	if proposeUpdates(c, tx.Updates); len(moves) > 0 {
		return nil
	}
	changed := map[engine.Object][]engine.Relationship{}
	for _, r := range c.Changed {
		if t := c.After.Schema.Type(r.Resource.Type); t != nil && len(t.Constraints) > 0 {
			changed[r.Resource] = append(changed[r.Resource], r)
		}
	}
	for _, r := range c.Changed {
		if ofResource := changed[r.Resource]; ofResource != nil {
			if err := checkProposedConstraints(ctx, v, &c.After, ofResource); err != nil {
				return err
			}
			delete(changed, r.Resource)
		}
	}
	return nil
}

func checkProposedUpdates(ctx context.Context, v *core.ReadView, e *engine.Engine, updates []store.Update) error {
	seen := map[engine.Relationship]bool{}
	for _, u := range updates {
		r := u.Relationship
		if seen[r.Key()] {
			return &store.DuplicateUpdateError{Relationship: r}
		}
		seen[r.Key()] = true
		var err error
		if u.Op != store.Delete {
			err = v.Validate(r)
		} else if v.Store == nil { // a delete need not repeat the caveat, nor fit a store's model
			err = core.CheckFilter(e.Schema, store.Filter{ResourceType: r.Resource.Type, Relation: r.Relation})
		}
		if err != nil {
			return &store.UpdateError{Update: u, Err: err}
		}
		if u.Op != store.Create {
			continue
		}
		trait, stored, err := e.Reader.Find(r.Resource, r.Relation, r.Subject)
		if err := cmp.Or(err, core.Pause(ctx)); err != nil {
			return err
		}
		if stored && trait.Alive(e.Now) {
			return &store.AlreadyExistsError{Relationship: r}
		}
	}
	return nil
}

// checkProposedConstraints checks one resource in the second state, given its changes.
func checkProposedConstraints(ctx context.Context, v *core.ReadView, e *engine.Engine, changed []engine.Relationship) error {
	var remaining []engine.Relationship
	keep := func(r engine.Relationship) (bool, error) {
		_, stored, err := e.Reader.Find(r.Resource, r.Relation, r.Subject)
		if stored {
			remaining = append(remaining, r)
		}
		return true, cmp.Or(err, core.Pause(ctx))
	}
	resource := changed[0].Resource
	err := v.Relationships(ctx, store.Filter{ResourceType: resource.Type, ResourceID: resource.ID}, "", keep)
	for i := 0; i < len(changed) && err == nil; i++ {
		_, err = keep(changed[i])
	}
	violations := engine.NewMemory(remaining...).Violations(e.Schema)
	if err != nil || len(violations) == 0 {
		return err
	}
	rule := violations[0].Constraint
	refusal := &store.ConstraintError{Constraint: rule.Name, Kind: rule.Kind, Resource: resource, Subjects: violations[0].Subjects}
	for _, r := range rule.Relations {
		refusal.Relations = append(refusal.Relations, r.Name)
	}
	return refusal
}
