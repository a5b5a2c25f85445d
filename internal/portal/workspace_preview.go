package portal

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// PreviewAccess returns the effects that ChangeAccess would have.
func (s *workspaceService) PreviewAccess(ctx context.Context, r *portalv1.ChangeAccessRequest) (*portalv1.PreviewAccessResponse, error) {
	message, err := checkAccessRequest(r)
	if err != nil {
		return nil, err
	}
	resp := &portalv1.PreviewAccessResponse{}
	p, err := s.preview(ctx, func(v *view, a *action) error {
		c, err := v.newAccessPlan(ctx, a, r)
		if err != nil {
			return err
		}
		refusal := c.addAll(ctx, r.Changes)
		for _, permission := range slices.Sorted(maps.Keys(c.needs)) {
			if err := v.needEvenIfEnded(ctx, c.on, permission); err != nil {
				return err
			}
		}
		if refusal != nil {
			return refusal
		}
		// Counted first: the numbers matter most when there are too few licenses.
		if err := c.previewRoles(ctx, resp); err != nil {
			return err
		}
		if err := c.previewLicenses(ctx, resp); err != nil {
			return err
		}
		return c.finish(ctx, message)
	})
	if err != nil {
		return nil, err
	}
	losses := 0
	for losses < len(p.Effects) && p.Effects[losses].Kind == "access_lost" {
		losses++
	}
	resp.Effects = slices.Insert(p.Effects, losses, resp.Effects...)
	resp.Allowed = p.Allowed
	resp.ReadAt = p.ReadAt
	return resp, nil
}

// previewRoles describes the changes, one line for each role, and counts the users who
// receive a role.
func (c *accessPlan) previewRoles(ctx context.Context, resp *portalv1.PreviewAccessResponse) error {
	receivers := map[string]bool{}
	removed := map[string][]string{} // names, by role
	given := map[string][]string{}
	for _, u := range c.action.tx.Updates {
		who := u.Relationship.Subject
		role := u.Relationship.Relation
		if u.Relationship.Resource != c.on || (u.Op == store.Delete && c.given[who] != "") {
			continue
		}
		users, err := c.usersOf(ctx, who)
		if err != nil {
			return err
		}
		name := c.called(who.Object)
		if who.Type == "group" {
			name += " (" + humanize.Count(len(users), "member") + ")"
		}
		if u.Op == store.Delete {
			removed[role] = append(removed[role], name)
			continue
		}
		given[role] = append(given[role], name)
		for _, id := range users {
			receivers[id] = true
		}
	}
	resp.Effects = append(resp.Effects, c.roleLines("role_lost", removed, "loses the direct role of", "lose the direct role of")...)
	resp.Effects = append(resp.Effects, c.roleLines("role_given", given, "becomes", "become")...)
	resp.Users = uint32(len(receivers))
	return nil
}

// roleLines names every member, because the caller chose each of them.
func (c *accessPlan) roleLines(kind string, names map[string][]string, one, many string) []*portalv1.Effect {
	var effects []*portalv1.Effect
	for _, role := range workspaceRoles[c.on.Type] {
		if len(names[role]) == 0 {
			continue
		}
		verb := many
		if len(names[role]) == 1 {
			verb = one
		}
		effects = append(effects, &portalv1.Effect{Kind: kind, Resource: c.on.String(),
			Sentence: fmt.Sprintf("%s %s %s", humanize.Capital(enumerate(names[role], "and")), verb, role)})
	}
	return effects
}

// previewLicenses counts the users whom the change adds to the subscription.
func (c *accessPlan) previewLicenses(ctx context.Context, resp *portalv1.PreviewAccessResponse) error {
	w := &licenseCount{view: c.view, action: &action{}, pending: c.action.pending()}
	maps.DeleteFunc(w.pending, func(r engine.Relationship, _ store.Op) bool { return r.Resource != c.sub })
	if len(w.pending) == 0 {
		return nil
	}
	var bought subscriptionDoc
	if _, err := c.document(subscriptionKey(c.caller.Company, c.sub.ID), &bought); err != nil {
		return err
	}
	u, err := w.usage(ctx, c.sub.ID)
	if err != nil || u.after <= u.before {
		return err
	}
	needed := u.after - u.before
	free := max(int(bought.Licenses)-u.before, 0)
	resp.LicencesNeeded = uint32(needed)
	resp.LicencesFree = uint32(free)
	resp.Effects = append(resp.Effects,
		&portalv1.Effect{Kind: "users_included", Resource: c.sub.String(),
			Sentence: fmt.Sprintf("%s added to %s", humanize.Irregular(needed, "user is", "users are"), c.called(c.sub))},
		&portalv1.Effect{Kind: "licences_used", Resource: c.sub.String(),
			Sentence: fmt.Sprintf("This needs %s; %s free", humanize.Count(needed, "license"), humanize.Irregular(free, "is", "are"))})
	return nil
}
