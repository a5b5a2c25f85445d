package openfga

import (
	"context"
	"errors"
	"fmt"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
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
	v, err := s.OpenModel(ctx, r.StoreId, "")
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
	changes, err := v.asTuples(append(deletes, updates...), func(*engine.Relationship) bool { return true })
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

func (v *View) roundUpdates(messages []*v1.RelationshipUpdate) ([]store.Update, error) {
	updates := make([]store.Update, len(messages))
	for i, m := range messages {
		u, err := v.toUpdate(m)
		if err != nil {
			return nil, Invalid("update %d: %v", i, err)
		}
		updates[i] = u
	}
	return updates, nil
}

// roundDeletes returns a delete for each match of the filters that no update names.
func (v *View) roundDeletes(ctx context.Context, filters []*v1.RelationshipFilter, updates []store.Update) (deletes []store.Update, _ error) {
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
				return reason.MarkOversize(Invalid("the round exceeds the %d updates of one transaction", limit))
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return deletes, nil
}

func (v *View) roundFilter(f *v1.RelationshipFilter) (store.Filter, error) {
	subject := f.GetOptionalSubjectFilter()
	if f.GetResourceType() == "" || f.GetOptionalRelation() == "" || subject.GetSubjectType() == "" || subject.GetOptionalRelation() == nil {
		return store.Filter{}, Invalid("a source's filter must name a resource type, a relation, a subject type and its relation")
	}
	names := State{Prefix: v.prefix, Namespace: v.Space.namespace()}
	return names.StoredFilter(store.Filter{
		ResourceType: f.ResourceType, ResourceID: f.OptionalResourceId, ResourceIDPrefix: f.OptionalResourceIdPrefix, Relation: f.OptionalRelation,
		Subject: &store.SubjectFilter{Type: subject.SubjectType, ID: subject.OptionalSubjectId, Relation: &subject.OptionalRelation.Relation},
	})
}
