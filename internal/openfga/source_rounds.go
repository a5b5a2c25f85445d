package openfga

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/change/bulk"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// Every transaction of a round writes the source's document, on the condition of its version. Only
// the source writes its kinds, so what a consistent snapshot has of them holds until that commit.

// WriteRound commits a round of a source in one transaction.
func (s *Service) WriteRound(ctx context.Context, r *pembav1.WriteSourceRoundRequest, document store.DocumentUpdate) (replica.Result, error) {
	for {
		result, err := s.tryRound(ctx, r, document)
		// A conflict on the source's own document means that another connector has written.
		conflict, ok := errors.AsType[*store.DocumentVersionError](err)
		if !ok || conflict.Key != StoresPrefix+r.StoreId {
			return result, err
		}
	}
}

// tryRound fails with a conflict if the store gets another model meanwhile: see source_models.go.
func (s *Service) tryRound(ctx context.Context, r *pembav1.WriteSourceRoundRequest, document store.DocumentUpdate) (replica.Result, error) {
	v, err := s.openModel(ctx, r.StoreId, "")
	if err != nil {
		return replica.Result{}, err
	}
	defer v.snap.Close()
	updates, err := v.roundUpdates(r.Updates)
	if err != nil {
		return replica.Result{}, err
	}
	deletes, err := v.roundDeletes(ctx, r.Deletes, updates)
	if err != nil {
		return replica.Result{}, err
	}
	changes, err := v.asChanges(append(deletes, updates...))
	if err != nil {
		return replica.Result{}, err
	}
	return v.propose(ctx, &store.Transaction{
		Bulk:                  true,
		Tuples:                changes,
		Documents:             []store.DocumentUpdate{document},
		DocumentPreconditions: []store.DocumentPrecondition{{Key: v.key, Version: v.version}},
	})
}

// roundUpdates validates touches against the model, and deletes only by their form.
func (v *view) roundUpdates(messages []*v1.RelationshipUpdate) ([]store.Update, error) {
	updates := make([]store.Update, len(messages))
	for i, m := range messages {
		key := keyOfMessage(m.GetRelationship())
		u := &updates[i]
		var err error
		switch {
		case m.GetRelationship().GetOptionalExpiresAt() != nil:
			err = errors.New("a tuple cannot expire")
		case m.GetOperation() == v1.RelationshipUpdate_OPERATION_TOUCH:
			u.Op = store.Touch
			u.Relationship, err = v.writable(key)
		case m.GetOperation() == v1.RelationshipUpdate_OPERATION_DELETE:
			u.Op = store.Delete
			u.Relationship, err = v.prefix.Relationship(key)
		default:
			err = errors.New("the operation must be TOUCH or DELETE")
		}
		if err != nil {
			return nil, invalid("update %d: %v", i, err)
		}
	}
	return updates, nil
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

// roundDeletes returns a delete for each match of the filters that no update names.
func (v *view) roundDeletes(ctx context.Context, filters []*v1.RelationshipFilter, updates []store.Update) (deletes []store.Update, _ error) {
	named := make(map[engine.Relationship]bool, len(updates))
	for i := range updates {
		named[updates[i].Relationship.Key()] = true
	}
	limit := min(v.service.config.Replica.MaxAtomic(), store.MaxDelete)
	for i, message := range filters {
		f, err := v.roundFilter(message)
		if err != nil {
			return nil, fmt.Errorf("delete %d: %w", i, err)
		}
		err = forEach(v.snap.Relationships(ctx, f, nil), func(r engine.Relationship) error {
			if named[r.Key()] || (r.Subject.IsWildcard() && f.Subject.ID == "") {
				return nil
			}
			named[r.Key()] = true
			deletes = append(deletes, store.Update{Op: store.Delete, Relationship: r.Key()})
			if len(named) > limit {
				return reason.MarkOversize(invalid("the round exceeds the %d updates of one transaction", limit))
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return deletes, nil
}

func (v *view) roundFilter(f *v1.RelationshipFilter) (store.Filter, error) {
	subject := f.GetOptionalSubjectFilter()
	if f.GetResourceType() == "" || f.GetOptionalRelation() == "" || subject.GetSubjectType() == "" || subject.GetOptionalRelation() == nil {
		return store.Filter{}, invalid("a source's filter must name a resource type, a relation, a subject type and its relation")
	}
	names := State{Prefix: v.prefix, Namespace: v.Space.namespace()}
	return names.StoredFilter(store.Filter{
		ResourceType: f.ResourceType, ResourceID: f.OptionalResourceId, ResourceIDPrefix: f.OptionalResourceIdPrefix, Relation: f.OptionalRelation,
		Subject: &store.SubjectFilter{Type: subject.SubjectType, ID: subject.OptionalSubjectId, Relation: &subject.OptionalRelation.Relation},
	})
}

// asChanges omits the touches that change nothing.
func (v *view) asChanges(updates []store.Update) ([]store.TupleUpdate, error) {
	var changes []store.Update
	for _, u := range updates {
		if u.Op == store.Touch {
			r := &u.Relationship
			stored, exists, err := v.snap.Find(r.Resource, r.Relation, r.Subject)
			if err != nil {
				return nil, err
			}
			if exists && sameCondition(stored, r.Trait) {
				continue
			}
			if !exists {
				u.Op = store.Create
			}
		}
		changes = append(changes, u)
	}
	return bulk.TupleUpdates(changes, v.service.config.Replica.MaxAtomic(), true), nil
}

// LargeRound is a round of a source that may span transactions.
type LargeRound struct {
	StoreID  string
	Document store.DocumentUpdate // the source's
	PartSize int

	Receive   func() ([]*v1.RelationshipUpdate, error)  // ends with io.EOF
	Committed func(_ replica.Result, updates int) error // follows each transaction
}

// WriteLargeRound writes a round in an order that is safe under every model of the store.
func (s *Service) WriteLargeRound(ctx context.Context, r LargeRound) error {
	v, err := s.openModel(ctx, r.StoreID, "")
	if err != nil {
		return err
	}
	defer v.snap.Close()
	name := strings.TrimPrefix(r.Document.Key, sourcestate.Prefix)
	w, err := v.newBulkWriter(ctx, sourcestate.Operation(name))
	if err != nil {
		return err
	}
	w.isRound = true
	w.suspended = v.Suspended == w.reason // any complete round ends the suspension by an interrupted one
	err = s.host.WriteChange(ctx, Change{
		Op: store.Touch, Models: w.models, PartSize: min(r.PartSize, s.config.Replica.MaxAtomic()), Suspend: w.suspend,
		List:  func(add func(...store.Update) error) error { return v.receiveRound(r.Receive, add) },
		Write: func(ctx context.Context, part []store.Update) error { return w.writeRoundPart(ctx, &r, part) },
	})
	if err != nil {
		return err
	}
	return w.resume(ctx)
}

func (v *view) receiveRound(receive func() ([]*v1.RelationshipUpdate, error), add func(...store.Update) error) error {
	for {
		messages, err := receive()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		updates, err := v.roundUpdates(messages)
		if err != nil {
			return err
		}
		if err := add(updates...); err != nil {
			return err
		}
	}
}

func (w *bulkWriter) writeRoundPart(ctx context.Context, r *LargeRound, part []store.Update) error {
	var result replica.Result
	var displaced error // another connector has written, which no retry changes
	err := w.update(ctx, func(v *view) error {
		changes, err := v.asChanges(part)
		if err != nil {
			return err
		}
		result, err = w.proposePart(ctx, v, store.Transaction{Bulk: true, Tuples: changes, Documents: []store.DocumentUpdate{r.Document}})
		if e, ok := errors.AsType[*store.DocumentVersionError](err); ok && e.Key == r.Document.Key {
			displaced = err
			return nil
		}
		return err
	})
	if err := cmp.Or(err, displaced); err != nil {
		return err
	}
	r.Document.IfVersion = new(result.Revision)
	return r.Committed(result, len(part))
}
