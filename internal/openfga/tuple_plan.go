package openfga

import (
	"context"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/change/bulk"
	"github.com/pemba-authz/pemba/internal/change/gain"
	"github.com/pemba-authz/pemba/internal/protocol/relproto"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// changePlan returns the result of a dry run. deletes needs only Each and Filters.
func (v *view) changePlan(ctx context.Context, s *bulk.Summary, models []*schema.Schema, deletes bulk.Deletes) (*pembav1.ChangePlan, error) {
	deletes.Kinds = s.DeletedKinds
	deletes.Model = effect.Model{Schemas: models}
	deletes.Namespace = v.Space.namespace()
	deletes.Visible = func(string) bool { return true } // a key has all of a store or nothing
	deletes.EachMatch = func(f store.Filter, visit func(engine.Relationship) error) error {
		return forEach(v.snap.Relationships(ctx, f, nil), visit)
	}
	mayGrant, err := deletes.MayGrant()
	if err != nil {
		return nil, err
	}
	examples, err := v.plainUpdates(s.Examples)
	return &pembav1.ChangePlan{
		Added: s.Added, Changed: s.Changed, Deleted: s.Deleted, Unchanged: s.Unchanged,
		Examples: examples, Digest: s.Digest(), DeletesMayGrant: mayGrant,
		ReadAt: &v1.ZedToken{Token: v.snap.Token()}, Linked: true,
	}, err
}

// reviewDelete fails if a delete is refused, and otherwise returns what it keeps.
func (v *view) reviewDelete(ctx context.Context, models []*schema.Schema, filters []store.Filter) (*gain.Verdict, error) {
	verdict, err := v.service.host.ReviewDelete(ctx, v.snap, models, filters)
	if err != nil {
		return nil, err
	}
	return verdict, verdict.Refusal(v.prefix.Type)
}

func (v *view) keptBans(verdict *gain.Verdict) *pembav1.KeptBans {
	return gain.KeptBans(verdict.Bans(), v.prefix.Plain)
}

var operations = map[store.Op]v1.RelationshipUpdate_Operation{
	store.Create: v1.RelationshipUpdate_OPERATION_CREATE,
	store.Touch:  v1.RelationshipUpdate_OPERATION_TOUCH,
	store.Delete: v1.RelationshipUpdate_OPERATION_DELETE,
}

// plainUpdates converts updates that have stored names. A delete has no condition.
func (v *view) plainUpdates(updates []store.Update) (all []*v1.RelationshipUpdate, _ error) {
	for _, u := range updates {
		r := v.prefix.Plain(u.Relationship)
		plain := &v1.Relationship{Resource: relproto.Object(r.Resource), Relation: r.Relation, Subject: relproto.Subject(r.Subject)}
		if u.Op != store.Delete && r.Trait != nil {
			key, err := v.prefix.TupleKey(u.Relationship)
			if err != nil {
				return nil, err
			}
			plain.OptionalCaveat = &v1.ContextualizedCaveat{CaveatName: key.Condition.GetName(), Context: key.Condition.GetContext()}
		}
		all = append(all, &v1.RelationshipUpdate{Operation: operations[u.Op], Relationship: plain})
	}
	return all, nil
}
