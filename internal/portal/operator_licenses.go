package portal

import (
	"context"
	"fmt"

	"github.com/pemba-authz/pemba/internal/lib/humanize"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// SetLicences changes the number of licenses of a subscription, also to fewer than are in use.
func (s *operatorService) SetLicences(ctx context.Context, r *portalv1.SetLicencesRequest) (*portalv1.Written, error) {
	if r.Licences == 0 {
		return nil, invalid("licences", "must be at least 1; to revoke all access, end the subscription")
	}
	return s.act(ctx, func(v *view, a *action) error {
		a.name = "subscription.licences"
		d, version, err := v.planSubscriptionAsOperator(ctx, a, r.Id)
		if err != nil {
			return err
		}
		before := d.Licenses
		d.Licenses = r.Licences
		a.before = map[string]any{"licences": before}
		a.after = map[string]any{"licences": d.Licenses}
		a.sentence = fmt.Sprintf("changed the licenses of %s from %d to %d", serviceName(d.Service), before, d.Licenses)
		a.unchanged = d.Licenses == before
		a.document(at(version, put(subscriptionKey(a.company, r.Id), d)))
		if d.Licenses >= before || d.ended() {
			return nil
		}
		return v.reportExcess(ctx, a, d)
	})
}

// reportExcess tells the operator and the audit log if the action's target has more active users
// than licenses.
func (v *view) reportExcess(ctx context.Context, a *action, d *subscriptionDoc) error {
	key := seatsKey(a.company, a.target.ID)
	counted, err := v.document(key, &seatsDoc{})
	if err != nil {
		return err
	}
	if !a.contended { // a busy directory must not block the operator over a count
		a.requireVersion(key, counted)
	}
	used, err := v.licensesInUse(ctx, a.company, a.target.ID)
	if err != nil || used <= d.Licenses {
		return err
	}
	excess := fmt.Sprintf("%s has %s for %s", a.called, humanize.Count(int(used), "active user"), humanize.Count(int(d.Licenses), "license"))
	a.excesses = append(a.excesses, &action{
		name: "subscription.licences.exceed", on: a.on, permission: a.permission, system: a.system,
		company: a.company, target: a.target, called: a.called, service: a.service,
		sentence: "exceeded the licenses: " + excess,
		after:    map[string]any{"licences": d.Licenses, "licences_used": used},
	})
	a.effects = append(a.effects, &portalv1.Effect{Kind: "licences_exceeded", Resource: a.target.String(),
		Sentence: humanize.Capital(excess) + ". They keep their access, but no user can be included."})
	return nil
}
