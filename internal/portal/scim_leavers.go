package portal

import (
	"context"
	"fmt"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// A user who leaves a company is deactivated by the request of its directory, which
// cannot name a successor. So these rules choose one. Workspaces that only the leaver
// owns go to an active owner of their subscription (rule 8). A subscription that only the
// leaver owns goes to an administrator: the one named by the token, or another who is
// included in it. The last active administrator cannot leave (rule 12).

// planLeaveCompany plans to deactivate a user whom the directory has removed.
func (v *view) planLeaveCompany(ctx context.Context, a *action, id string) error {
	if err := v.activity(ctx, a, "user.deactivate", "deactivate_user", "deactivated %s", id); err != nil {
		return err
	}
	roles, err := v.keptRoles(a, id)
	if err != nil {
		return err
	}
	if err := v.planLockOut(a, id); err != nil {
		return err
	}
	heirs := map[string]string{} // by subscription
	for _, role := range roles {
		switch {
		case !role.last:
			continue
		case role.on.Type == "company":
			return v.leavesNothing(&legacy{user: id, roles: []lastRole{role}})
		}
		if heirs[role.on.ID], err = v.planReplaceOwner(a, role.on, id); err != nil {
			return err
		}
		a.sentence += fmt.Sprintf(", whom %s succeeds as owner of %s", v.person(heirs[role.on.ID]), v.called(role.on))
	}
	return v.handOverAll(ctx, a, id, heirs)
}

// planReplaceOwner plans to make an administrator the owner of a subscription whose only
// active owner leaves.
func (v *view) planReplaceOwner(a *action, on engine.Object, leaver string) (string, error) {
	heir, role, err := v.heir(on, leaver)
	if err != nil {
		return "", err
	}
	who := subject(user(heir), "")
	a.requirePermission(heir, v.company(), "admin", true)
	switch role {
	case "":
		a.relation(store.Create, on, "participant", who)
	case roleUser:
		a.requireRelationship(on, "participant", who, true)
	default:
		a.requireRelationship(on, role, who, true)
		a.relation(store.Delete, on, role, who)
	}
	a.relation(store.Create, on, roleOwner, who)
	return heir, nil
}

// heir returns the active administrator who will own a subscription, and their role in
// it: the one named by the token, unless only another one is already included.
func (v *view) heir(on engine.Object, leaver string) (id, role string, err error) {
	var token scimTokenDoc
	if _, err := v.document(scimTokenKey(v.caller.Company, v.caller.Scim), &token); err != nil {
		return "", "", err
	}
	admins, err := v.holders(v.company(), "administrator")
	if err != nil {
		return "", "", err
	}
	if i := slices.Index(admins, token.Successor); i > 0 {
		admins[0], admins[i] = admins[i], admins[0]
	}
	for _, admin := range admins {
		active, err := v.active(admin)
		if err != nil {
			return "", "", err
		}
		if !active || admin == leaver {
			continue
		}
		if role, err = v.subscriptionRole(on.ID, subject(user(admin), "")); err != nil || role != "" {
			return admin, role, err
		}
		if id == "" {
			id = admin
		}
	}
	if id == "" {
		err = ruleViolation("12", "%s is the only active administrator of the company; appoint another administrator first", v.person(leaver))
	}
	return id, "", err
}

// handOverAll plans new owners for the workspaces that only a leaver owns, as many as one
// transaction can hold. heirs are the users who become owners of a subscription in the
// same transaction.
func (v *view) handOverAll(ctx context.Context, a *action, leaver string, heirs map[string]string) error {
	l, err := v.legacy(ctx, nil, &portalv1.DeactivateUserRequest{Id: leaver})
	if err != nil {
		return err
	}
	count := min(len(l.workspaces), maxHandedOver)
	var owners []string
	for _, on := range l.workspaces[:count] {
		sub := l.subs[on]
		if heirs[sub] == "" {
			if heirs[sub], err = v.otherHolder(subscription(sub), roleOwner, leaver); err != nil {
				return err
			}
			if heirs[sub] == "" {
				return ruleViolation("12", "%s has no active owner to take over what %s alone owns; assign an owner first", v.called(subscription(sub)), v.person(leaver))
			}
			a.requirePermission(heirs[sub], v.company(), "active_user", true)
			a.requireRelationship(subscription(sub), roleOwner, subject(user(heirs[sub]), ""), true)
		}
		if name := v.person(heirs[sub]); !slices.Contains(owners, name) {
			owners = append(owners, name)
		}
		a.requireRelationship(on, roleOwner, subject(user(leaver), ""), true)
		if err := v.handOver(a, on, subject(user(heirs[sub]), "")); err != nil {
			return err
		}
	}
	if count > 0 {
		a.after = joined(a.after, map[string]any{"workspaces_handed_over": count})
		a.sentence += fmt.Sprintf("; gave %s to %s", v.names(l.workspaces[:count]), enumerate(owners, "and"))
	}
	return nil
}

// handOverRest hands over the workspaces of a leaver that did not fit into the first
// transaction.
func (p *Portal) handOverRest(ctx context.Context, leaver string) error {
	return p.actUntilDone(ctx, func(v *view, a *action) error {
		v.followUp(a, "user.succeed", user(leaver))
		a.sentence = "continued the deactivation of " + v.person(leaver)
		active, err := v.active(leaver)
		if err == nil && !active {
			err = v.handOverAll(ctx, a, leaver, map[string]string{})
		}
		a.unchanged = len(a.tx.Updates) == 0
		return err
	})
}
