package portal

import (
	"context"
	"maps"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
	"github.com/pemba-authz/pemba/server/store"
)

// A loss is the difference between a user's highest roles in two states. So a deleted role
// is no loss if another path gives as much; remaining.go reports that path instead.

const roleAdministrator = "administrator"

// roleRelations are the relations that give access.
var roleRelations = []typeRelation{
	{"company", roleAdministrator},
	{"subscription", "participant"}, {"subscription", roleViewer}, {"subscription", roleOwner},
	{"model", roleContributor}, {"model", roleEditor}, {"model", roleOwner},
	{"project", roleDeveloper}, {"project", roleOwner},
}

// plannedLosses describes what some users lose by an action, and then what happens to the
// roles of those who leave a subscription. The plan must be complete.
func (v *view) plannedLosses(ctx context.Context, a *action, users []string) ([]*portalv1.Effect, error) {
	before := v.rolesAfter(&action{})
	after := v.rolesAfter(a)
	after.stored = before.stored
	effects, err := compareRoles(ctx, before, after, users)
	if err != nil || a.departures == nil {
		return effects, err
	}
	return append(effects, a.departures.roleEffects(v)...), nil
}

// compareRoles describes what some users lose between two states. The first must be stored,
// not planned.
func compareRoles(ctx context.Context, before, after *roleReader, users []string) ([]*portalv1.Effect, error) {
	report := lossReport{}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(users))) {
		if err := report.addUser(ctx, before, after, id); err != nil {
			return nil, err
		}
	}
	return report.effects(before.view), nil
}

func (r lossReport) addUser(ctx context.Context, before, after *roleReader, id string) error {
	active, err := before.can(ctx, id, before.company(), "sign_in")
	if err != nil {
		return err
	}
	staysActive, err := after.active(id)
	if err != nil {
		return err
	}
	if active && !staysActive {
		r.add(lossKind{scope: "company", role: roleUser}, id, after.company())
		return nil
	}
	had, err := before.highestRoles(id)
	if err != nil {
		return err
	}
	has, err := after.highestRoles(id)
	if err != nil {
		return err
	}
	for on, g := range had {
		if on.Type == "subscription" && has[on].role == "" {
			r.addLeaver(id, on)
		}
		keeps := has.effective(g, after.company())
		if active && g.role != roleUser && accessRank[keeps] < accessRank[g.role] {
			r.addRole(id, g, keeps)
		}
	}
	return nil
}

// userRoles has the highest role of a user on each object, direct or through groups.
type userRoles map[engine.Object]accessGrant

// effective returns the role on the object of a grant, including what is inherited from the
// subscription and the company; "": none, or plain inclusion.
func (u userRoles) effective(g accessGrant, company engine.Object) string {
	highest := ""
	for _, on := range []engine.Object{g.on, subscription(g.sub), company} {
		role := u[on].role
		if role != roleUser && accessRank[role] > accessRank[highest] {
			highest = role
		}
	}
	return highest
}

// roleReader reads the roles of users as they will be after an action.
type roleReader struct {
	*projection
	given  map[engine.Subject][]engine.Relationship // by the action
	stored map[engine.Subject][]engine.Relationship // cache of storedRoles
	grants map[engine.Subject][]accessGrant         // cache of grantsOf
}

func (v *view) rolesAfter(a *action) *roleReader {
	r := &roleReader{
		projection: v.afterAction(a),
		given:      map[engine.Subject][]engine.Relationship{},
		stored:     map[engine.Subject][]engine.Relationship{},
		grants:     map[engine.Subject][]accessGrant{},
	}
	for rel, op := range r.pending {
		if op != store.Delete && slices.Contains(roleRelations, typeRelation{rel.Resource.Type, rel.Relation}) {
			r.given[rel.Subject] = append(r.given[rel.Subject], rel)
		}
	}
	return r
}

// highestRoles omits workspace roles outside the user's subscriptions, which grant nothing.
func (r *roleReader) highestRoles(id string) (userRoles, error) {
	routes, err := r.routes(subject(user(id), ""))
	if err != nil {
		return nil, err
	}
	roles := userRoles{}
	for _, path := range routes {
		grants, err := r.grantsOf(path.last())
		if err != nil {
			return nil, err
		}
		for _, g := range grants {
			if accessRank[g.role] > accessRank[roles[g.on].role] {
				roles[g.on] = g
			}
		}
	}
	maps.DeleteFunc(roles, func(_ engine.Object, g accessGrant) bool {
		return g.sub != "" && roles[subscription(g.sub)].role == ""
	})
	return roles, nil
}

// grantsOf returns the direct roles that a user or group will have, except in ended subscriptions.
func (r *roleReader) grantsOf(holder engine.Subject) ([]accessGrant, error) {
	if grants, ok := r.grants[holder]; ok {
		return grants, nil
	}
	stored, err := r.storedRoles(holder)
	if err != nil {
		return nil, err
	}
	var grants []accessGrant
	for _, rel := range slices.Concat(stored, r.given[holder]) {
		if op, changed := r.pending[rel]; changed && op == store.Delete {
			continue
		}
		ended, err := r.hasEnded(rel.Resource)
		if err != nil {
			return nil, err
		}
		if ended {
			continue
		}
		g := accessGrant{on: rel.Resource, role: rel.Relation}
		if rel.Relation == "participant" {
			g.role = roleUser
		}
		if workspaceRoles[g.on.Type] != nil {
			g.sub, err = r.single(g.on, "subscription", "subscription")
			if err != nil {
				return nil, err
			}
		}
		grants = append(grants, g)
	}
	r.grants[holder] = grants
	return grants, nil
}

func (r *roleReader) storedRoles(holder engine.Subject) ([]engine.Relationship, error) {
	if roles, ok := r.stored[holder]; ok {
		return roles, nil
	}
	var roles []engine.Relationship
	for _, use := range roleRelations {
		for id, err := range r.resources(holder, use.kind, use.relation) {
			if err != nil {
				return nil, err
			}
			roles = append(roles, engine.Relationship{Resource: engine.Object{Type: use.kind, ID: id}, Relation: use.relation, Subject: holder})
		}
	}
	r.stored[holder] = roles
	return roles, nil
}
