package portal

import (
	"context"
	"fmt"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// RemoveSubscriptionUser takes away every right in a subscription; leaver.go says
// what happens to the roles. A repeated call completes an interrupted removal. For a user
// who has moved out, it clears the retained roles.
func (s *subscriptionService) RemoveSubscriptionUser(ctx context.Context, r *portalv1.RemoveSubscriptionUserRequest) (*portalv1.Written, error) {
	return s.act(ctx, func(v *view, a *action) error { return v.planRemoveFromSubscription(ctx, a, r) })
}

// planRemoveFromSubscription plans to remove a user or group from a subscription.
func (v *view) planRemoveFromSubscription(ctx context.Context, a *action, r *portalv1.RemoveSubscriptionUserRequest) error {
	id := r.Id
	d, _, err := v.findSubscription(id)
	if err != nil {
		return err
	}
	who, err := v.asSubject("member", r.Member)
	if err != nil {
		return err
	}
	sub := subscription(id)
	a.service = d.Service
	a.target = who.Object
	a.sentence = "removed " + v.called(who.Object) + " from " + v.called(sub)
	if r.Successor != "" {
		a.successors = []string{r.Successor}
	}
	if err := v.beginReduction(ctx, a, "subscription.user.remove", sub, "remove_user"); err != nil {
		return err
	}
	role, err := v.subscriptionRole(id, who)
	if err != nil {
		return err
	}
	if err := v.keptByGroups(a, sub, who, role, r.DirectOnly); err != nil {
		return err
	}
	if role == "" {
		l, err := v.leaving(leaver{id, who})
		if err != nil {
			return err
		}
		if l.empty() {
			other, err := v.otherAccess(ctx, a, sub, who)
			if err != nil {
				return err
			}
			return ruleViolation("7", "%s is not included in %s%s", v.called(who.Object), v.called(sub), other)
		}
		if l.retention.version != 0 {
			a.sentence = "removed the retained roles of " + v.called(who.Object) + " in " + v.called(sub)
		}
		err = v.depart(ctx, a, []leaver{{id, who}})
		a.after = a.departures.record()
		if err == nil {
			a.effects = a.departures.roleEffects(v)
		}
		return err
	}
	if role == roleOwner {
		if err := v.requireOtherOwner(a, id, who.ID); err != nil {
			return err
		}
	}
	a.requireRelationship(sub, "participant", who, true)
	a.relation(store.Delete, sub, "participant", who)
	if role != roleUser {
		a.requireRelationship(sub, role, who, true)
		a.relation(store.Delete, sub, role, who)
	}
	a.before = map[string]any{"role": role}
	err = v.planLicenses(ctx, a)
	a.after = a.departures.record()
	if err != nil {
		return err
	}
	return v.reportRemaining(ctx, a, sub, removal{who: who})
}

// keptByGroups handles the removal of a user whom groups keep in the subscription.
// Success would suggest that their access has ended, so the caller must have asked for
// the direct entry only.
func (v *view) keptByGroups(a *action, sub engine.Object, who engine.Subject, role string, directOnly bool) error {
	if who.Type != "user" && role != "" { // a group's own entry can always be removed
		return nil
	}
	groups, err := collect(v.subjects(sub, "participant", "group", "member"))
	if err != nil {
		return err
	}
	indirect, err := v.afterAction(a).describeRoutes(who, sub, func(as engine.Subject) bool { return slices.Contains(groups, as.ID) })
	if err != nil || indirect == "" {
		return err
	}
	name := v.called(who.Object)
	const refusal = "%s is included %s, or remove the group from the subscription"
	switch {
	case role == "":
		return ruleViolation("8", refusal, name, indirect)
	case !directOnly:
		return ruleViolation("8", refusal+"; to remove only their direct entry, set direct_only (--direct-only)", name, indirect)
	}
	in, err := v.inclusionOf(sub.ID, who)
	a.sentence = fmt.Sprintf("removed the direct entry of %s from %s; they keep access through %s", name, v.called(sub), in.names())
	return err
}

// previewKept lists the groups that keep a user in a subscription once their direct entry
// is removed.
func (v *view) previewKept(sub string, who engine.Subject, resp *portalv1.PreviewRemovalResponse) error {
	in, err := v.inclusionOf(sub, who)
	if err != nil {
		return err
	}
	resp.Groups = in.groups
	return nil
}

// cleared is what the audit log says of a removal.
type cleared struct {
	Roles      int    `json:"roles"`
	CheckOuts  int    `json:"check_outs"`
	HandedOver int    `json:"handed_over"`
	Successor  string `json:"successor,omitempty"`
}

func (d *departures) record() *cleared {
	c := &cleared{}
	if d == nil {
		return c
	}
	for _, l := range d.leavers {
		c.Roles += len(l.roles)
		c.CheckOuts += len(l.locks)
	}
	for _, s := range d.successors {
		c.HandedOver += len(s.workspaces)
		c.Successor = s.to
	}
	return c
}
