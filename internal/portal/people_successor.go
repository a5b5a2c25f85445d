package portal

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// maxHandedOver is how many workspaces one transaction hands over at most, to keep the
// record of its revision small. If there are more, the successor gets them in several
// transactions before the user is deactivated.
const maxHandedOver = 300

// errManyWorkspaces delays a deactivation until at most maxHandedOver workspaces are left
// to hand over.
var errManyWorkspaces = errors.New("workspaces are being handed over")

// legacy is what only the deactivated user holds, and what a successor gets.
type legacy struct {
	user, successor string
	roles           []lastRole      // of the company and its subscriptions
	workspaces      []engine.Object // that have no other active owner
	subs            map[engine.Object]string
	withoutOwner    bool // workspaces may stay without an owner
}

// legacy returns what only this user holds.
func (v *view) legacy(ctx context.Context, roles []lastRole, r *portalv1.DeactivateUserRequest) (*legacy, error) {
	l := &legacy{user: r.Id, successor: r.Successor, withoutOwner: r.WithoutOwner, subs: map[engine.Object]string{}}
	for _, role := range roles {
		if role.last {
			l.roles = append(l.roles, role)
		}
	}
	for _, kind := range []string{"model", "project"} {
		for id, err := range v.resources(subject(user(r.Id), ""), kind, roleOwner) {
			if err != nil {
				return nil, err
			}
			on := engine.Object{Type: kind, ID: id}
			sub, err := v.single(on, "subscription", "subscription")
			if err != nil {
				return nil, err
			}
			owned, err := v.ownedBeside(ctx, &action{}, sub, on, func(id string) bool { return id == r.Id })
			if err != nil {
				return nil, err
			}
			if !owned {
				l.workspaces = append(l.workspaces, on)
				l.subs[on] = sub
			}
		}
	}
	if l.withoutOwner && l.successor != "" {
		return l, v.inheritable(l)
	}
	return l, nil
}

// inheritable removes the workspaces that the successor cannot get: they stay without an
// owner.
func (v *view) inheritable(l *legacy) error {
	owns := map[string]bool{}
	for _, role := range l.roles {
		owns[role.on.ID] = true
	}
	for _, sub := range l.subs {
		has, err := v.has(subscription(sub), roleOwner, subject(user(l.successor), ""))
		if err != nil {
			return err
		}
		owns[sub] = owns[sub] || has
	}
	l.workspaces = slices.DeleteFunc(l.workspaces, func(on engine.Object) bool { return !owns[l.subs[on]] })
	return nil
}

// successions returns the workspaces grouped by subscription.
func (l *legacy) successions() []*succession {
	d := &departures{}
	for _, on := range l.workspaces {
		s := d.of(l.subs[on])
		if s == nil {
			s = &succession{sub: l.subs[on], to: l.successor}
			d.successors = append(d.successors, s)
		}
		s.workspaces = append(s.workspaces, on)
	}
	return d.successors
}

// planHandOver plans that the successor gets what only the user holds. Roles come first,
// because a new owner of a subscription may then get its workspaces. The user gives up the
// ownership that passes on, so that it does not return with a reactivation.
func (v *view) planHandOver(ctx context.Context, a *action, l *legacy) error {
	if err := v.maySucceed(a, l); err != nil {
		return err
	}
	for _, role := range l.roles {
		if err := v.planHandOverRole(ctx, a, subject(user(l.successor), ""), role); err != nil {
			return err
		}
		if role.relation == roleOwner {
			a.relation(store.Delete, role.on, roleOwner, subject(user(l.user), ""))
		}
	}
	return v.planHandOverWorkspaces(a, l)
}

// maySucceed refuses a successor who does not exist or is not active.
func (v *view) maySucceed(a *action, l *legacy) error {
	if err := v.exists("successor", "user", l.successor, userKey(v.caller.Company, l.successor)); err != nil {
		return err
	}
	if l.successor == l.user {
		return invalid("successor", "a user cannot be their own successor; name another user")
	}
	switch active, err := v.active(l.successor); {
	case err != nil:
		return err
	case !active:
		return ruleViolation("12", "successor: %s is not active; name an active user", v.person(l.successor))
	}
	a.requirePermission(l.successor, v.company(), "active_user", true)
	return nil
}

// planHandOverBatch plans to give the successor as many workspaces as one transaction can
// hand over.
func (v *view) planHandOverBatch(ctx context.Context, a *action, r *portalv1.DeactivateUserRequest) error {
	if err := v.activity(ctx, a, "user.hand_over", "deactivate_user", "gave workspaces of %s to another owner", r.Id); err != nil {
		return err
	}
	roles, err := v.keptRoles(nil, r.Id)
	if err != nil {
		return err
	}
	l, err := v.legacy(ctx, roles, r)
	if err != nil {
		return err
	}
	l.workspaces = l.workspaces[:min(len(l.workspaces), maxHandedOver)]
	a.unchanged = len(l.workspaces) == 0
	a.sentence = fmt.Sprintf("gave %s, which %s alone owned, to %s", humanize.Count(len(l.workspaces), "workspace"), v.person(l.user), v.person(l.successor))
	if err := v.maySucceed(a, l); err != nil {
		return err
	}
	return v.planHandOverWorkspaces(a, l)
}

// planHandOverRole plans to give the successor a role that must always be held by somebody.
func (v *view) planHandOverRole(ctx context.Context, a *action, who engine.Subject, role lastRole) error {
	// Nobody can prepare a successor in an ended subscription, so any active user will do.
	ended, err := v.hasEnded(role.on)
	if err != nil {
		return err
	}
	if who.ID == v.caller.User && !ended {
		return ruleViolation("12", "nobody can make themselves %s of %s; name another successor", role.relation, v.called(role.on))
	}
	if role.on.Type == "company" {
		a.relation(store.Create, role.on, role.relation, who)
		return v.requirePermission(ctx, a, role.on, "include_administrator")
	}
	has, err := v.subscriptionRole(role.on.ID, who)
	if err != nil {
		return err
	}
	if has == "" && !ended {
		return ruleViolation("7", "successor: %s is not included in %s; include them first", v.called(who.Object), v.called(role.on))
	}
	a.requireRelationship(role.on, "participant", who, has != "")
	if has == "" {
		a.relation(store.Create, role.on, "participant", who)
	} else if has != roleUser {
		a.requireRelationship(role.on, has, who, true)
		a.relation(store.Delete, role.on, has, who)
	}
	a.relation(store.Create, role.on, role.relation, who)
	return v.requireEvenIfEnded(ctx, a, role.on, "set_owner")
}

// planHandOverWorkspaces plans to make the successor the owner of workspaces, in place of
// the user. As when a user is removed, the successor must own the subscription
// (rule 8), or become its owner in the same transaction.
func (v *view) planHandOverWorkspaces(a *action, l *legacy) error {
	who := subject(user(l.successor), "")
	owns := map[string]bool{}
	for _, role := range l.roles {
		owns[role.on.ID] = true
	}
	for _, on := range l.workspaces {
		sub := l.subs[on]
		if _, known := owns[sub]; !known {
			var err error
			if owns[sub], err = v.has(subscription(sub), roleOwner, who); err != nil {
				return err
			}
			if owns[sub] {
				a.requireRelationship(subscription(sub), roleOwner, who, true)
			}
		}
		if !owns[sub] {
			return ruleViolation("8", "successor: %s is not an owner of %s, of which %s alone owns %s; name an owner as successor", v.called(who.Object), v.called(subscription(sub)), v.person(l.user), v.called(on))
		}
		a.requireRelationship(on, roleOwner, subject(user(l.user), ""), true)
		a.relation(store.Delete, on, roleOwner, subject(user(l.user), ""))
		if err := v.handOver(a, on, who); err != nil {
			return err
		}
	}
	return nil
}

// effects describes what a successor gets.
func (l *legacy) effects(v *view) []*portalv1.Effect {
	var roles, workspaces []*portalv1.Effect
	to := v.person(l.successor)
	for _, role := range l.roles {
		roles = append(roles, &portalv1.Effect{Kind: "role_handed_over", Resource: role.on.String(),
			Sentence: fmt.Sprintf("%s becomes %s of %s", to, role.relation, v.called(role.on))})
	}
	for _, on := range l.workspaces {
		workspaces = append(workspaces, &portalv1.Effect{Kind: "workspace_handed_over", Resource: on.String(), Sentence: fmt.Sprintf("%s becomes owner of %s", to, v.called(on))})
	}
	return append(roles, shortened(workspaces, to+" becomes owner of %d more workspaces")...)
}

// previewSuccession describes what a successor would get, or why the deactivation would
// be refused, in the words of that refusal.
func (v *view) previewSuccession(ctx context.Context, resp *portalv1.PreviewResponse, l *legacy) error {
	a := &action{}
	err := v.planHandOver(ctx, a, l)
	if err == nil { // a successor who joins an ended subscription may lose retained roles there
		a.relation(store.Create, v.company(), "deactivated", subject(user(l.user), ""))
		err = v.planLicenses(ctx, a)
	}
	if refusal, ok := errors.AsType[*Error](err); ok {
		resp.Allowed = false
		resp.Effects = append(resp.Effects, &portalv1.Effect{Kind: "role_handed_over", Sentence: humanize.Capital(refusal.Msg), Resource: user(l.user).String(), Blocks: true})
		return nil
	}
	resp.Effects = slices.Concat(resp.Effects, l.effects(v), a.effects)
	return err
}

// previewOrphans describes what would be left without a holder, and whether the
// deactivation is refused because of it.
func (v *view) previewOrphans(resp *portalv1.PreviewResponse, l *legacy) {
	who := v.person(l.user)
	for _, role := range l.roles {
		kind := "last_owner"
		if role.relation == "administrator" {
			kind = "last_administrator"
		}
		resp.Allowed = false
		resp.Effects = append(resp.Effects, &portalv1.Effect{Kind: kind, Blocks: true, Resource: role.on.String(),
			Sentence: fmt.Sprintf("%s is %s; assign that role to another active user first, or name a successor", who, role.what)})
	}
	var orphans []*portalv1.Effect
	for _, on := range l.workspaces {
		orphans = append(orphans, &portalv1.Effect{Kind: "last_owner", Resource: on.String(), Blocks: !l.withoutOwner,
			Sentence: fmt.Sprintf("%s is the only active owner of %s", who, v.called(on))})
	}
	if len(orphans) > 0 && !l.withoutOwner {
		resp.Allowed = false
	}
	resp.Effects = append(resp.Effects, shortened(orphans, who+" is the only active owner of %d more workspaces")...)
}
