package portal

import (
	"maps"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// plainLosses is the reference for report_losses.go: it compares all roles of each user in two stored states.
func plainLosses(t *testing.T, before, after *view, users []string) []*portalv1.Effect {
	report := lossReport{}
	for _, id := range users {
		active, err := before.can(t.Context(), id, before.company(), "sign_in")
		done(t, err)
		staysActive, err := after.active(id)
		done(t, err)
		if active && !staysActive {
			report.add(lossKind{scope: "company", role: roleUser}, id, after.company())
			continue
		}
		has := plainRoles(t, after, id)
		for on, g := range plainRoles(t, before, id) {
			if on.Type == "subscription" && has[on].role == "" {
				report.addLeaver(id, on)
			}
			keeps := ""
			for _, from := range []engine.Object{on, subscription(g.sub), after.company()} {
				if role := has[from].role; role != roleUser && accessRank[role] > accessRank[keeps] {
					keeps = role
				}
			}
			if active && g.role != roleUser && accessRank[keeps] < accessRank[g.role] {
				report.add(roleLoss(on, g.role, keeps), id, on)
			}
		}
	}
	return report.effects(before)
}

// plainRoles returns the highest role of a user on each object, except for roles that grant nothing.
func plainRoles(t *testing.T, v *view, id string) map[engine.Object]accessGrant {
	belongings, err := v.belongings(id)
	done(t, err)
	roles := map[engine.Object]accessGrant{}
	for _, b := range belongings {
		for _, use := range roleRelations {
			ids, err := collect(v.resources(b.as, use.kind, use.relation))
			done(t, err)
			for _, id := range ids {
				g := accessGrant{on: engine.Object{Type: use.kind, ID: id}, role: use.relation}
				if g.role == "participant" {
					g.role = roleUser
				}
				if workspaceRoles[use.kind] != nil {
					g.sub, err = v.single(g.on, "subscription", "subscription")
					done(t, err)
				}
				ended, err := v.hasEnded(g.on)
				done(t, err)
				if !ended && accessRank[g.role] > accessRank[roles[g.on].role] {
					roles[g.on] = g
				}
			}
		}
	}
	maps.DeleteFunc(roles, func(_ engine.Object, g accessGrant) bool {
		return g.sub != "" && roles[subscription(g.sub)].role == ""
	})
	return roles
}
