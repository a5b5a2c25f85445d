package portal

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// Every permission on a subscription, its workspaces and its diagrams requires an active user of
// subscription#company. Ending a subscription (rule 19) points that relation to an object without
// users, company:ID_ended, and resuming points it back.
//
// An exclusion in the schema would do the same, but every check would pay for it. A changed schema
// would also rebuild synced permission sets, and refuse applications that write the whole schema.
//
// So use companyOf and subscriptionsOf to find out who owns a subscription, and belongsTo instead
// of the permission member to find out who is included.

// endedSuffix cannot occur in the id of a company; see companyID.
const endedSuffix = apiconv.EndedCompanySuffix

// companyOf returns the company of a subscription, ended or not; "" if there is no such subscription.
func (v *view) companyOf(sub string) (string, error) {
	linked, err := v.single(subscription(sub), "company", "company")
	return strings.TrimSuffix(linked, endedSuffix), err
}

// subscriptionsOf returns the sorted ids of a company's subscriptions, including the ended ones.
func (v *view) subscriptionsOf(of string) ([]string, error) {
	var all []string
	for _, linked := range []string{of, of + endedSuffix} {
		ids, err := collect(v.resources(subject(company(linked), ""), "subscription", "company"))
		if err != nil {
			return nil, err
		}
		all = append(all, ids...)
	}
	slices.Sort(all)
	return all, nil
}

// hasEnded reports whether an object is an ended subscription of the caller's company, or a
// workspace or diagram in one.
func (v *view) hasEnded(on engine.Object) (bool, error) {
	var parent string
	switch on.Type {
	case "subscription":
		return v.has(on, "company", subject(company(v.caller.Company+endedSuffix), ""))
	case "model", "project":
		parent = "subscription"
	case "diagram":
		parent = "model"
	default:
		return false, nil
	}
	id, err := v.single(on, parent, parent)
	if err != nil || id == "" {
		return false, err
	}
	return v.hasEnded(engine.Object{Type: parent, ID: id})
}

// endedReason says why nobody has a permission on an object for which hasEnded is true.
func (v *view) endedReason(on engine.Object) string {
	if on.Type == "subscription" {
		return v.called(on) + " has ended"
	}
	return "the subscription that contains " + v.called(on) + " has ended"
}

// evenIfEnded returns the permission for a step that an ended subscription must not block:
// managing the company's users, and listing, lowering or removing roles. Administrators can then
// still take the step. Others need the usual permission, whose refusal says why they lack it.
func (v *view) evenIfEnded(ctx context.Context, on engine.Object, permission string) (permissionOn, error) {
	usual := permissionOn{on, permission}
	ended, err := v.hasEnded(on)
	if err != nil || !ended {
		return usual, err
	}
	administers, err := v.may(ctx, v.company(), "admin")
	if err != nil || !administers {
		return usual, err
	}
	return permissionOn{v.company(), "admin"}, nil
}

// needEvenIfEnded is need for such a step.
func (v *view) needEvenIfEnded(ctx context.Context, on engine.Object, permission string) error {
	q, err := v.evenIfEnded(ctx, on, permission)
	if err != nil {
		return err
	}
	return v.need(ctx, q.on, q.permission)
}

// requireEvenIfEnded is needs for such a step.
func (v *view) requireEvenIfEnded(ctx context.Context, a *action, on engine.Object, permission string) error {
	q, err := v.evenIfEnded(ctx, on, permission)
	if err != nil {
		return err
	}
	return v.requirePermission(ctx, a, q.on, q.permission)
}

// beginReduction is begin for such a step. If the subscription has ended, the plan itself must
// refuse whatever raises a role.
func (v *view) beginReduction(ctx context.Context, a *action, name string, on engine.Object, permission string) error {
	q, err := v.evenIfEnded(ctx, on, permission)
	if err != nil {
		return err
	}
	return v.begin(ctx, a, name, q.on, q.permission)
}

// EndSubscription denies everything in a subscription, and keeps its data and roles.
func (s *operatorService) EndSubscription(ctx context.Context, r *portalv1.EndSubscriptionRequest) (*portalv1.Written, error) {
	return s.act(ctx, func(v *view, a *action) error {
		a.name = "subscription.end"
		d, version, err := v.planSubscriptionAsOperator(ctx, a, r.Id)
		if err != nil {
			return err
		}
		a.unchanged = d.ended()
		a.sentence = "ended " + a.called
		d.Ended = v.engine.Now
		a.relinkSubscription(d, version)
		return nil
	})
}

// ResumeSubscription makes the roles in an ended subscription take effect again.
func (s *operatorService) ResumeSubscription(ctx context.Context, r *portalv1.ResumeSubscriptionRequest) (*portalv1.Written, error) {
	return s.act(ctx, func(v *view, a *action) error {
		a.name = "subscription.resume"
		d, version, err := v.planSubscriptionAsOperator(ctx, a, r.Id)
		if err != nil {
			return err
		}
		a.unchanged = !d.ended()
		a.sentence = "resumed " + a.called
		d.Ended = time.Time{}
		a.relinkSubscription(d, version)
		return v.reportExcess(ctx, a, d)
	})
}

// relinkSubscription plans to store the action's target, which has just been ended or resumed.
func (a *action) relinkSubscription(d *subscriptionDoc, version store.Revision) {
	from := company(a.company)
	to := company(a.company + endedSuffix)
	if !d.ended() {
		from, to = to, from
	}
	a.before = map[string]any{"ended": !d.ended()}
	a.after = map[string]any{"ended": d.ended()}
	a.relation(store.Delete, a.target, "company", subject(from, ""))
	a.relation(store.Touch, a.target, "company", subject(to, ""))
	a.document(at(version, put(subscriptionKey(a.company, a.target.ID), d)))
}

// endedSubscriptions returns the ended subscriptions in which the caller has a role.
func (v *view) endedSubscriptions(ctx context.Context) ([]*portalv1.EndedSubscription, error) {
	all, err := v.bought()
	if err != nil {
		return nil, err
	}
	var out []*portalv1.EndedSubscription
	for _, b := range all {
		var d subscriptionDoc
		if _, err := v.document(subscriptionKey(v.caller.Company, b.id), &d); err != nil {
			return nil, err
		}
		if !d.ended() {
			continue
		}
		role, err := v.roleIn(ctx, b.id)
		if err != nil {
			return nil, err
		}
		if role != "" {
			out = append(out, &portalv1.EndedSubscription{Id: b.id, Service: serviceNumber(b.service), EndedAt: timestamppb.New(d.Ended)})
		}
	}
	return out, nil
}

// releaseGroup refuses to delete an empty group that is still used. It plans to remove the uses
// in ended subscriptions, which their owners cannot do.
func (v *view) releaseGroup(a *action, on engine.Object) error {
	who := subject(on, "member")
	for _, use := range groupUses {
		for id, err := range v.resources(who, use.kind, use.relation) {
			if err != nil {
				return err
			}
			place := engine.Object{Type: use.kind, ID: id}
			ended, err := v.hasEnded(place)
			if err != nil {
				return err
			}
			if !ended {
				role := fmt.Sprintf("%s of %s", strings.ReplaceAll(use.relation, "_", " "), v.called(place))
				return ruleViolation("10", "%s is still used (%s); remove it there first", v.called(on), role)
			}
			a.relation(store.Delete, place, use.relation, who)
		}
	}
	return nil
}
