package openfga

import (
	"context"
	"slices"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/lib/errtype"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// These methods validate the input of a change, and give it stored names.

// ToUpdate validates a write against the model. A delete only needs the form of a tuple, so that those
// of older models can be deleted.
func (w *Writer) ToUpdate(m *v1.RelationshipUpdate) (store.Update, error) {
	if w.modelErr != nil && m.GetOperation() != v1.RelationshipUpdate_OPERATION_DELETE {
		return store.Update{}, w.modelErr
	}
	return w.opened.toUpdate(m)
}

func (v *View) toUpdate(m *v1.RelationshipUpdate) (u store.Update, err error) {
	if m.GetRelationship().GetOptionalExpiresAt() != nil {
		return u, Invalid("%v", fgamodel.ErrTupleExpires)
	}
	key := keyOfMessage(m.GetRelationship())
	switch m.GetOperation() {
	case v1.RelationshipUpdate_OPERATION_CREATE:
		u.Op = store.Create
	case v1.RelationshipUpdate_OPERATION_TOUCH:
		u.Op = store.Touch
	case v1.RelationshipUpdate_OPERATION_DELETE:
		key.Condition = nil
		r, err := v.prefix.Relationship(key)
		if err != nil {
			return u, Invalid("%v", err)
		}
		return store.Update{Op: store.Delete, Relationship: r}, nil
	default:
		return u, Invalid("the operation must be CREATE, TOUCH or DELETE")
	}
	u.Relationship, err = v.Writable(key)
	return u, err
}

func keyOfMessage(r *v1.Relationship) *fga.TupleKey {
	user := r.GetSubject().GetObject()
	key := &fga.TupleKey{
		Object:   r.GetResource().GetObjectType() + ":" + r.GetResource().GetObjectId(),
		Relation: r.GetRelation(),
		User:     user.GetObjectType() + ":" + user.GetObjectId(),
	}
	if relation := r.GetSubject().GetOptionalRelation(); relation != "" {
		key.User += "#" + relation
	}
	if c := r.GetOptionalCaveat(); c != nil {
		key.Condition = &fga.RelationshipCondition{Name: c.CaveatName, Context: c.Context}
	}
	return key
}

// ToAddition validates a tuple as Write would with on_duplicate: ignore. The store must have a model.
func (w *Writer) ToAddition(snap *replica.Snapshot, t *pembav1.Tuple) (store.Update, error) {
	v := w.at(snap)
	key := tupleKey(t)
	r, err := v.Writable(key)
	if err != nil {
		return store.Update{}, err
	}
	differs, err := v.differs(&r)
	if differs {
		err = RefusedTuple(key, store.TupleDiffers)
	}
	return store.Update{Op: store.Touch, Relationship: r}, err
}

// IsRefusal reports whether an error of validation blames the input.
func IsRefusal(err error) bool { return errtype.Is[*Refusal](err) }

// ToDesired validates the list of a replacement, and drops its repetitions. The store must have a model.
func (w *Writer) ToDesired(tuples []*pembav1.DesiredTuple, filters []store.Filter) (updates []store.Update, _ error) {
	conditions := make(map[engine.Relationship]*engine.Trait, len(tuples))
	for i, t := range tuples {
		if t.GetUser() == "" || t.GetRelation() == "" || t.GetObject() == "" {
			return nil, Invalid("tuples[%d] needs a user, a relation and an object; of a result of Read, send the key", i)
		}
		key := &fga.TupleKey{User: t.GetUser(), Relation: t.GetRelation(), Object: t.GetObject()}
		if c := t.GetCondition(); c != nil {
			key.Condition = &fga.RelationshipCondition{Name: c.Name, Context: c.Context}
		}
		r, err := w.opened.Writable(key)
		if err != nil {
			return nil, err
		}
		switch earlier, duplicate := conditions[r.Key()]; {
		case !matchesAny(filters, &r):
			return nil, Invalid("tuples[%d], '%s', matches no filter: remove it, or add a filter for it", i, fgamodel.KeyText(key))
		case !duplicate:
			conditions[r.Key()] = r.Trait
			updates = append(updates, store.Update{Op: store.Touch, Relationship: r})
		case !sameCondition(earlier, r.Trait):
			return nil, Invalid("tuples[%d], '%s', is listed twice with different conditions: keep one", i, fgamodel.KeyText(key))
		}
	}
	return updates, nil
}

func matchesAny(filters []store.Filter, r *engine.Relationship) bool {
	return slices.ContainsFunc(filters, func(f store.Filter) bool { return f.Matches(r) })
}

// CheckNamedDeletes refuses the deletes that would look like revocations, although they can match nothing.
func (w *Writer) CheckNamedDeletes(ctx context.Context, snap *replica.Snapshot, updates []store.Update) error {
	if w.modelErr != nil {
		return nil
	}
	v := w.at(snap)
	for i := range updates {
		if updates[i].Op != store.Delete {
			continue
		}
		r := &updates[i].Relationship
		f := store.FilterFor(w.State.Namespace, *r)
		if err := v.checkForgottenRelation(ctx, f); err != nil {
			return err
		}
		if kind := effect.KindOf(r); !w.defined[kind] {
			if err := v.checkDefined(ctx, f); err != nil {
				return err
			}
			w.defined[kind] = true
		}
	}
	return nil
}

// CheckCanMatch refuses a filter that would look like a revocation, although no tuple can match it.
func (w *Writer) CheckCanMatch(ctx context.Context, snap *replica.Snapshot, f store.Filter) error {
	user := f.Subject
	switch {
	case f.ResourceID == engine.Wildcard:
		return Invalid("no tuple has an object with the id '*': to select all objects of a type, omit the id")
	case user != nil && user.ID == engine.Wildcard && user.Relation != nil && *user.Relation != "":
		return Invalid("no tuple has a userset with the id '*': to select all usersets of a type, omit the id")
	case w.modelErr != nil:
		return nil
	}
	return w.at(snap).checkDefined(ctx, f)
}

// CheckFilter refuses a filter for team:hr that matches nothing, and would leave team:hr#member.
func (w *Writer) CheckFilter(ctx context.Context, snap *replica.Snapshot, f store.Filter) error {
	return w.at(snap).checkForgottenRelation(ctx, f)
}

// RemainingUsersets returns the usersets of the filters' users that keep tuples: see View.remainingUsersets.
// It considers the models that the plan has asked for, and otherwise only the one that validates, because
// a job may replace the tuples of every user, and a store may have hundreds of models.
func (w *Writer) RemainingUsersets(ctx context.Context, snap *replica.Snapshot, filters []store.Filter) ([]string, error) {
	v := w.at(snap)
	models := w.models
	if models == nil && v.model != nil {
		models = append(models, v.model.Schema)
	}
	var all []string
	for _, f := range filters {
		usersets, err := v.remainingUsersets(ctx, f, models, filters...)
		if err != nil {
			return nil, err
		}
		all = append(all, usersets...)
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}
