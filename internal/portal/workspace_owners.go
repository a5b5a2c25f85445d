package portal

import (
	"context"
	"fmt"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// maxOwned is how many workspaces one request names to get an owner.
const maxOwned = 1_000

// SetOwner makes a user the owner of many workspaces at once: of the named ones, or of
// all that have no active owner. Very many take several transactions.
func (s *workspaceService) SetOwner(ctx context.Context, r *portalv1.SetOwnerRequest) (*portalv1.SetOwnerResponse, error) {
	if n := len(r.Ids); n > maxOwned || (n == 0) != r.WithoutOwner {
		return nil, invalid("ids", "the list has %d entries; specify 1 to %d, or none with without_owner", n, maxOwned)
	}
	resp := &portalv1.SetOwnerResponse{}
	for more := true; more; {
		gets := &owning{}
		written, err := s.answer(ctx, gets, func(v *view, a *action) error {
			*gets = owning{}
			return v.planSetOwner(ctx, a, r, gets)
		})
		if err != nil {
			return nil, err
		}
		resp.Workspaces += gets.Workspaces
		resp.WrittenAt = written.WrittenAt
		resp.Audit = max(resp.Audit, written.Audit)
		more = gets.More
		ctx = further(ctx)
	}
	if resp.Workspaces > 0 {
		s.tell(after(ctx, &portalv1.Written{WrittenAt: resp.WrittenAt}), &notice{
			title: "You own " + humanize.Count(int(resp.Workspaces), "more workspace"), Path: "/console/services/" + r.SubscriptionId,
			given: []gift{{subject(user(r.UserId), ""), "made you owner of " + humanize.Count(int(resp.Workspaces), "workspace")}},
		})
	}
	return resp, nil
}

// owning is what one transaction of SetOwner does.
type owning struct {
	Workspaces uint64 `json:"workspaces"`
	More       bool   `json:"more,omitempty"`
}

func (v *view) planSetOwner(ctx context.Context, a *action, r *portalv1.SetOwnerRequest, gets *owning) error {
	service, err := v.serviceOf(r.SubscriptionId)
	if err != nil {
		return err
	}
	sub := subscription(r.SubscriptionId)
	who := subject(user(r.UserId), "")
	a.service = service
	a.target = who.Object
	if err := v.begin(ctx, a, "workspace.owner.set", sub, "manage_settings"); err != nil {
		return err
	}
	if err := v.exists("user_id", "user", r.UserId, userKey(v.caller.Company, r.UserId)); err != nil {
		return err
	}
	if err := v.onlyActive(who); err != nil {
		return err
	}
	if in, err := v.belongsTo(r.SubscriptionId, who); err != nil {
		return err
	} else if !in {
		return ruleViolation("13", "%s is not in %s; include them first", v.called(who.Object), v.called(sub))
	}
	a.requirePermission(r.UserId, sub, "member", true)
	if err := v.checkTakeover(a, sub, who, r.WithoutOwner); err != nil {
		return err
	}
	all, err := v.toOwn(ctx, r, service)
	if err != nil {
		return err
	}
	gets.More = len(all) > maxHandedOver
	all = all[:min(len(all), maxHandedOver)]
	gets.Workspaces = uint64(len(all))
	for _, on := range all {
		if err := v.handOver(a, on, who); err != nil {
			return err
		}
	}
	a.unchanged = len(all) == 0
	a.sentence = fmt.Sprintf("made %s owner of %s", v.called(who.Object), v.names(all))
	a.after = gets
	return nil
}

// checkTakeover refuses callers who want to make themselves the owner (rule 12). An exception
// are owners of the subscription: they get workspaces without an owner, as when a user
// leaves (rule 8).
func (v *view) checkTakeover(a *action, sub engine.Object, who engine.Subject, orphans bool) error {
	if who.ID != v.caller.User {
		return nil
	}
	owns, err := v.has(sub, roleOwner, who)
	if err != nil {
		return err
	}
	if !owns || !orphans {
		return ruleViolation("12", "nobody can make themselves owner; an owner of %s may take all workspaces that have no active owner", v.called(sub))
	}
	a.requireRelationship(sub, roleOwner, who, true)
	return nil
}

// toOwn returns the workspaces that the user should own and does not own yet.
func (v *view) toOwn(ctx context.Context, r *portalv1.SetOwnerRequest, service string) ([]engine.Object, error) {
	kind := workspaceKind(service)
	ids := r.Ids
	if r.WithoutOwner {
		var err error
		if ids, err = collect(v.resources(subject(subscription(r.SubscriptionId), ""), kind, "subscription")); err != nil {
			return nil, err
		}
	}
	var out []engine.Object
	seen := map[string]bool{}
	for _, id := range ids {
		on, d, _, err := v.findWorkspace(id)
		if err != nil {
			return nil, err
		}
		if d.Subscription != r.SubscriptionId {
			return nil, notFound("workspace", id)
		}
		if seen[id] {
			continue
		}
		seen[id] = true
		if r.WithoutOwner {
			lost, err := v.onlyInactiveOwners(ctx, &workspaceRow{id: id, doc: d})
			if err != nil {
				return nil, err
			}
			if !lost {
				continue
			}
		}
		if has, err := v.has(on, roleOwner, subject(user(r.UserId), "")); err != nil {
			return nil, err
		} else if !has {
			out = append(out, on)
		}
	}
	return out, ctx.Err()
}
