package portal

import (
	"context"
	"errors"

	"github.com/pemba-authz/pemba/internal/lib/humanize"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// preview returns the effects of a plan on users who drop out of subscriptions. If the
// plan breaks a rule, the refusal is one of the effects. Callers who may not do the
// action get an error only.
func (p *Portal) preview(ctx context.Context, plan func(v *view, a *action) error) (*portalv1.PreviewResponse, error) {
	v, err := p.read(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	a := &action{}
	err = plan(v, a)
	refusal, refused := errors.AsType[*Error](err)
	if err != nil && (!refused || refusal.Code != Rule) {
		return nil, err
	}
	resp := &portalv1.PreviewResponse{Allowed: !refused, ReadAt: v.token(), Effects: a.effects}
	if a.report != nil {
		resp.Effects, err = v.withReport(ctx, a.report, a, a.effects)
		if err != nil {
			return nil, err
		}
	}
	if d := a.departures; d != nil {
		if refused { // the plan ended before its report
			losses, err := d.effects(v)
			if err != nil {
				return nil, err
			}
			resp.Effects = append(losses, resp.Effects...)
		}
		if resp.Successions, err = v.successions(d.successors); err != nil {
			return nil, err
		}
	}
	if refused {
		resp.Effects = append(resp.Effects, blocking(refusal, a))
	}
	return resp, nil
}

// blocking is the effect that says why an action is refused.
func blocking(refusal *Error, a *action) *portalv1.Effect {
	e := &portalv1.Effect{Kind: "role_kept", Sentence: humanize.Capital(refusal.Msg), Resource: a.on.String(), Blocks: true}
	switch {
	case refusal.Rule == "12":
		e.Kind = "last_owner"
	case a.departures != nil && len(a.departures.successors) > 0:
		e.Kind = "workspace_handed_over"
	}
	return e
}

// maxHeirs is how many people a preview proposes as successors.
const maxHeirs = 50

// successions lists the workspaces that need a new owner, who gets them, and who else
// could.
func (v *view) successions(all []*succession) ([]*portalv1.Succession, error) {
	var out []*portalv1.Succession
	for _, s := range all {
		service, err := v.serviceOf(s.sub)
		if err != nil {
			return nil, err
		}
		m := &portalv1.Succession{SubscriptionId: s.sub, Service: serviceNumber(service), Workspaces: uint64(len(s.workspaces))}
		if s.to != "" {
			if m.Successor, err = v.someone(s.to); err != nil {
				return nil, err
			}
		}
		if m.Candidates, err = v.activePeople(subscription(s.sub), roleOwner); err != nil {
			return nil, err
		}
		m.Candidates = m.Candidates[:min(len(m.Candidates), maxHeirs)]
		out = append(out, m)
	}
	return out, nil
}

// PreviewRemoval returns the effects that RemoveSubscriptionUser would have.
func (s *subscriptionService) PreviewRemoval(ctx context.Context, r *portalv1.PreviewRemovalRequest) (*portalv1.PreviewRemovalResponse, error) {
	resp := &portalv1.PreviewRemovalResponse{}
	p, err := s.preview(ctx, func(v *view, a *action) error {
		err := v.planRemoveFromSubscription(ctx, a, &portalv1.RemoveSubscriptionUserRequest{Id: r.Id, Member: r.Member, Successor: r.Successor, DirectOnly: r.DirectOnly})
		if err == nil {
			err = v.previewKept(r.Id, subject(a.target, ""), resp)
		}
		if a.departures == nil || len(a.departures.successors) == 0 {
			return err
		}
		goes := map[leaver]bool{}
		for _, l := range a.departures.leavers {
			goes[l.leaver] = true
		}
		to, heirErr := v.successorIn(ctx, &action{}, r.Id, goes) // that needs no name in the request
		resp.NeedsSuccessor = to == ""
		return errors.Join(err, heirErr)
	})
	if err != nil {
		return nil, err
	}
	resp.Effects = p.Effects
	resp.Allowed = p.Allowed
	resp.ReadAt = p.ReadAt
	resp.Successions = p.Successions
	return resp, nil
}

// PreviewSubscriptionRole returns the effects that SetSubscriptionRole would have.
func (s *subscriptionService) PreviewSubscriptionRole(ctx context.Context, r *portalv1.SetSubscriptionRoleRequest) (*portalv1.PreviewResponse, error) {
	return s.preview(ctx, func(v *view, a *action) error { return v.planSetRole(ctx, a, r) })
}

// PreviewMembers returns the effects that ChangeMembers would have.
func (s *groupService) PreviewMembers(ctx context.Context, r *portalv1.ChangeMembersRequest) (*portalv1.PreviewResponse, error) {
	if err := nameMembers(r); err != nil {
		return nil, err
	}
	return s.preview(ctx, func(v *view, a *action) error { return v.planChangeMembers(ctx, a, r) })
}

// PreviewUpdate returns the effects that UpdateUser would have.
func (s *peopleService) PreviewUpdate(ctx context.Context, r *portalv1.UpdateUserRequest) (*portalv1.PreviewResponse, error) {
	change, err := readChange(r)
	if err != nil {
		return nil, err
	}
	return s.preview(ctx, func(v *view, a *action) error { return v.planUpdateUserRequest(ctx, a, r, change) })
}
