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

// licenseUsage counts the licenses in use before and after an action.
type licenseUsage struct {
	before, after int

	// base counts the users who were included before the action and are active after it,
	// except those who are activated for the first time, and the users whom a directory brings
	// back. Anything above it needs free licenses.
	base int

	awaited int // users whom the same request brings back later
}

// licensesInUse returns the number of active users in a subscription of a company.
func (v *view) licensesInUse(ctx context.Context, of, sub string) (uint32, error) {
	deactivated, err := v.single(company(of), "deactivated", "user")
	if err != nil {
		return 0, err
	}
	if deactivated == "" {
		var seats seatsDoc
		_, err := v.document(seatsKey(of, sub), &seats)
		return seats.Used, err
	}
	users, err := (&licenseCount{view: v.within(of), action: &action{}}).licensed(ctx, sub)
	return uint32(len(users)), err
}

// licensed returns the users who will be active and in a subscription after the action.
func (w *licenseCount) licensed(ctx context.Context, sub string) (map[string]bool, error) {
	groups, err := w.within(subscription(sub), "participant", "group", "member")
	if err != nil {
		return nil, err
	}
	users, err := w.users(ctx, groups)
	if err != nil {
		return nil, err
	}
	direct, err := w.within(subscription(sub), "participant", "user", "")
	if err != nil {
		return nil, err
	}
	for _, id := range direct {
		users[id] = true
	}
	deactivated, err := w.within(w.company(), "deactivated", "user", "")
	if err != nil {
		return nil, err
	}
	for _, id := range deactivated {
		delete(users, id)
	}
	return users, nil
}

func (w *licenseCount) usage(ctx context.Context, sub string) (licenseUsage, error) {
	before, err := w.licensesInUse(ctx, w.caller.Company, sub)
	if err != nil {
		return licenseUsage{}, err
	}
	after, err := w.licensed(ctx, sub)
	if err != nil {
		return licenseUsage{}, err
	}
	returns, err := w.countReturns(ctx, sub, after)
	if err != nil {
		return licenseUsage{}, err
	}
	awaited, err := w.countAwaited(sub, after)
	if err != nil {
		return licenseUsage{}, err
	}
	u := licenseUsage{before: int(before), after: len(after), base: int(before) + returns, awaited: awaited}
	statuses := maps.Clone(w.pending)
	maps.DeleteFunc(statuses, func(r engine.Relationship, _ store.Op) bool { return r.Relation != "deactivated" })
	first, err := w.firstActivated()
	if err != nil {
		return licenseUsage{}, err
	}
	for _, who := range first {
		delete(statuses, engine.Relationship{Resource: w.company(), Relation: "deactivated", Subject: who})
	}
	if len(statuses) == 0 {
		return u, nil
	}
	base, err := (&licenseCount{view: w.view, action: &action{}, pending: statuses}).licensed(ctx, sub)
	u.base = len(base) + returns
	return u, err
}

// reactivated returns the users whom the action activates, for the first time or again.
func (w *licenseCount) reactivated() []engine.Subject {
	var users []engine.Subject
	for _, u := range w.action.tx.Updates {
		if u.Op == store.Delete && u.Relationship.Relation == "deactivated" {
			users = append(users, u.Relationship.Subject)
		}
	}
	return users
}

// firstActivated returns the users whom the action activates for the first time.
func (w *licenseCount) firstActivated() ([]engine.Subject, error) {
	var users []engine.Subject
	for _, who := range w.reactivated() {
		first, err := w.neverActive(who.ID)
		if err != nil {
			return nil, err
		}
		if first {
			users = append(users, who)
		}
	}
	return users, nil
}

// checkUsage refuses inclusions and first activations for which no license is free. If the
// action exceeds the licenses in a way that is allowed, it tells the audit log and the caller.
func (w *licenseCount) checkUsage(ctx context.Context, sub string, bought *subscriptionDoc) error {
	u, err := w.usage(ctx, sub)
	if err != nil {
		return err
	}
	on := subscription(sub)
	licenses := int(bought.Licenses)
	// An existing excess blocks only its own growth.
	if u.after > max(licenses-u.awaited, u.base) && !w.overdraft {
		return &Error{Code: Rule, Rule: "19", full: sub, Msg: tooFewLicenses(w.called(on), licenses, u.base+u.awaited, u.after-u.base)}
	}
	if u.after <= max(licenses, u.before) {
		return nil
	}
	excess := fmt.Sprintf("%s has %s for %s", w.called(on), humanize.Count(u.after, "active user"), humanize.Count(licenses, "license"))
	a := w.action
	a.excesses = append(a.excesses, &action{
		name: "subscription.licences.exceed", on: a.on, permission: a.permission, system: a.system, target: on, service: bought.Service,
		sentence: "exceeded the licenses: " + excess,
		before:   map[string]any{"licences": licenses, "licences_used": u.before},
		after:    map[string]any{"licences": licenses, "licences_used": u.after},
	})
	a.effects = append(a.effects, &portalv1.Effect{Kind: "licences_exceeded", Resource: on.String(),
		Sentence: humanize.Capital(excess) + ". No user can be included until you remove or deactivate users, or an operator adds licenses."})
	return nil
}

// seatReactivated counts the subscriptions of reactivated users, except those that are
// already counted.
func (w *licenseCount) seatReactivated(ctx context.Context, counted []string) error {
	var subs []string
	for _, who := range w.reactivated() {
		belongings, err := w.belongingsOf(who)
		if err != nil {
			return err
		}
		for _, b := range belongings {
			in, err := collect(w.resources(b.as, "subscription", "participant"))
			if err != nil {
				return err
			}
			subs = append(subs, in...)
		}
	}
	slices.Sort(subs)
	for _, sub := range slices.Compact(subs) {
		if slices.Contains(counted, sub) {
			continue
		}
		if err := w.seatAgain(ctx, sub); err != nil {
			return err
		}
	}
	return nil
}

// seatAgain counts a subscription whose included users stay the same. Writing its seatsDoc
// orders the action with concurrent inclusions, so that no excess goes unrecorded. Under
// contention it gives that up, because a reactivation must not fail over a count. A first
// activation stays ordered, because it must not take a license that another has just taken.
func (w *licenseCount) seatAgain(ctx context.Context, sub string) error {
	first, err := w.firstActivated()
	if err != nil {
		return err
	}
	if !w.action.contended || len(first) > 0 {
		return w.seat(ctx, sub)
	}
	var bought subscriptionDoc
	if _, err := w.document(subscriptionKey(w.caller.Company, sub), &bought); err != nil || bought.ended() {
		return err
	}
	return w.checkUsage(ctx, sub, &bought)
}

func tooFewLicenses(subscription string, bought, used, needed int) string {
	if used > bought {
		return fmt.Sprintf("%s has %s for %s; buy more, or remove users first", subscription, humanize.Count(used, "active user"), humanize.Count(bought, "license"))
	}
	return fmt.Sprintf("%s has %s, of which %s free, and %s needed; buy more, or remove users first",
		subscription, humanize.Count(bought, "license"), humanize.Irregular(bought-used, "is", "are"), humanize.Irregular(needed, "is", "are"))
}
