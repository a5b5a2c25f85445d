package openfga

import (
	"cmp"
	"context"
	"errors"
	"slices"

	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// Defines fails unless the model has a type and its relation. Empty names are not checked.
func (t *State) Defines(typeName, relation string) error {
	if typeName == "" {
		return nil
	}
	if t.Model == nil {
		return Invalid("type '%s' not found: the store has no model", typeName)
	}
	if _, err := t.Model.Type(typeName, relation); err != nil {
		return Invalid("%v", err)
	}
	return nil
}

// Allows fails if Write would refuse a relationship, which has stored names.
func (t *State) Allows(r engine.Relationship) error {
	if t.Model == nil {
		return Invalid("the store has no model")
	}
	key, err := t.Prefix.TupleKey(r)
	if err != nil {
		return err
	}
	if _, err := t.Model.Tuple(key); err != nil {
		return Invalid("%v", err)
	}
	return nil
}

// Relationship returns a tuple as it is stored. It validates only its form.
func (t *State) Relationship(tuple *pembav1.Tuple) (engine.Relationship, error) {
	r, err := t.Prefix.Relationship(tupleKey(tuple))
	if err != nil {
		return r, Invalid("%v", err)
	}
	return r, nil
}

// ErrTupleChanged means that a tuple to create exists, or a tuple to delete does not.
var ErrTupleChanged = errors.New("a tuple was changed concurrently")

// Write commits updates without consulting the model, unless the store is deleted or suspended.
func (t *State) Write(ctx context.Context, updates []store.TupleUpdate, metadata map[string]any) (replica.Result, error) {
	return t.Propose(ctx, store.Transaction{Tuples: updates, Metadata: metadata})
}

// Propose is Write for a transaction of tuples.
func (t *State) Propose(ctx context.Context, tx store.Transaction) (replica.Result, error) {
	v, err := t.service.openAnswering(ctx, Scope{Store: t.ID, Mode: replica.FullyConsistent})
	if err != nil {
		return replica.Result{}, err
	}
	defer v.snap.Close()
	if v.Space != t.known.Space {
		return replica.Result{}, storeNotFound(t.ID)
	}
	result, err := v.propose(ctx, &tx)
	if err != nil && CodeOf(err) == Code(fga.ErrorCode_write_failed_due_to_invalid_input) {
		err = ErrTupleChanged
	}
	return result, err
}

// WithModel returns the state after writing a model, given as JSON. It stores nothing.
func (t *State) WithModel(text string) (*State, error) {
	_, compiled, err := t.service.parseModel(context.Background(), text, t.ID) // the size limit includes an id
	if err != nil {
		return nil, err
	}
	next := *t
	next.Model = t.service.inStore(compiled, t.Prefix).withID(t.ID)
	return &next, nil
}

// Plan compares the model with that of next, and counts the tuples that only one allows.
func (t *State) Plan(ctx context.Context, snap *store.Snapshot, next *State) (*pembav1.ModelPlan, error) {
	p := &pembav1.ModelPlan{IgnoredTuples: map[string]uint64{}, RevivedTuples: map[string]uint64{}}
	var before map[string]string
	if t.Model != nil {
		p.ModelId = t.Model.ID
		before = t.Model.Declarations()
	}
	for name, text := range next.Model.Declarations() {
		if was, ok := before[name]; !ok {
			p.Added = append(p.Added, name)
		} else if was != text {
			p.Changed = append(p.Changed, name)
		}
		delete(before, name)
	}
	for name := range before {
		p.Removed = append(p.Removed, name)
	}
	for _, names := range [][]string{p.Added, p.Changed, p.Removed} {
		slices.Sort(names)
	}
	refusal, err := t.service.refusalBySources(ctx, t.ID, next.Schema())
	if err != nil {
		return nil, err
	}
	p.Refusal = refusal
	if err := t.countExclusive(ctx, snap, next, p.IgnoredTuples); err != nil {
		return nil, err
	}
	return p, next.countExclusive(ctx, snap, t, p.RevivedTuples)
}

// countExclusive counts, by relation, the tuples that t allows and other does not.
func (t *State) countExclusive(ctx context.Context, snap *store.Snapshot, other *State, counts map[string]uint64) error {
	for _, own := range t.Schema().Relations() {
		theirs := other.Schema().Relation(own.Type.Name, own.Name)
		if own.IsPermission() || (theirs != nil && fgamodel.SameTuples(own, theirs)) {
			continue
		}
		for r, err := range snap.Relationships(ctx, store.Filter{Namespace: t.Namespace, ResourceType: own.Type.Name, Relation: own.Name}, nil) {
			if err := cmp.Or(err, t.service.config.Engine.Pause(ctx)); err != nil {
				return err
			}
			if engine.Conforms(own, &r.Subject, r.Trait) && (theirs == nil || !engine.Conforms(theirs, &r.Subject, r.Trait)) {
				r = t.Plain(r.Key())
				counts[r.Resource.Type+"#"+r.Relation]++
			}
		}
	}
	return nil
}
