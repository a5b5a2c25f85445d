package portal

import (
	"fmt"
	"maps"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// effects says who leaves each subscription that has not ended, and what happens to the roles of
// all leavers. Unlike a report, it does not need a complete plan.
func (d *departures) effects(v *view) ([]*portalv1.Effect, error) {
	report := lossReport{}
	for _, l := range d.leavers {
		ended, err := v.hasEnded(subscription(l.sub))
		if err != nil {
			return nil, err
		}
		if l.who.Type == "user" && !ended {
			report.addLeaver(l.who.ID, subscription(l.sub))
		}
	}
	return append(report.effects(v), d.roleEffects(v)...), nil
}

// roleEffects says, for each subscription, what is deleted and what is handed over.
func (d *departures) roleEffects(v *view) []*portalv1.Effect {
	bySubscription := map[string][]*leaving{}
	for _, l := range d.leavers {
		bySubscription[l.sub] = append(bySubscription[l.sub], l)
	}
	var effects []*portalv1.Effect
	for _, sub := range slices.Sorted(maps.Keys(bySubscription)) {
		effects = append(effects, v.clearedEffects(bySubscription[sub])...)
	}
	for _, s := range d.successors {
		where := v.objectNames(s.workspaces)
		sentence := fmt.Sprintf("A new owner is needed for %s.", where)
		if s.to != "" {
			sentence = fmt.Sprintf("%s becomes owner of %s.", v.person(s.to), where)
		}
		effects = append(effects, &portalv1.Effect{Kind: "workspace_handed_over", Resource: firstResource(s.workspaces), Sentence: sentence})
	}
	return effects
}

// clearedEffects counts the roles and check-outs of the leavers of one subscription.
func (v *view) clearedEffects(leavers []*leaving) []*portalv1.Effect {
	roles := 0
	workspaces := map[engine.Object]bool{}
	var diagrams []engine.Object
	for _, l := range leavers {
		roles += len(l.roles)
		for _, h := range l.roles {
			workspaces[h.on] = true
		}
		for _, id := range l.locks {
			diagrams = append(diagrams, diagram(id))
		}
	}
	var effects []*portalv1.Effect
	if roles > 0 {
		objects := slices.Collect(maps.Keys(workspaces))
		effects = append(effects, &portalv1.Effect{Kind: "role_lost", Resource: firstResource(objects),
			Sentence: fmt.Sprintf("%s permanently deleted from %s.", humanize.Irregular(roles, "direct role is", "direct roles are"), v.objectNames(objects))})
	}
	if len(diagrams) > 0 {
		effects = append(effects, &portalv1.Effect{Kind: "role_lost", Resource: firstResource(diagrams),
			Sentence: fmt.Sprintf("The check-out of %s is released.", v.objectNames(diagrams))})
	}
	return effects
}

// maxEffects is how many effects of one kind a preview lists.
const maxEffects = 50

// shortened replaces the effects beyond maxEffects by their number.
func shortened(all []*portalv1.Effect, rest string) []*portalv1.Effect {
	more := len(all) - maxEffects
	if more <= 0 {
		return all
	}
	return append(all[:maxEffects:maxEffects], &portalv1.Effect{Kind: all[0].Kind, Sentence: fmt.Sprintf(rest, more)})
}
