package portal

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/pemba-authz/pemba/internal/lib/humanize"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// Bounds of the report on returners, which must fit into the document that remembers a call.
const (
	namedRoles  = 10    // in the line of one returner
	returnBytes = 4_000 // after so much text, the other returners are only counted
)

// returnEffects names the roles of returners who all keep them, or all lose them. Those with
// the highest roles come first.
func (v *view) returnEffects(returners []*returner) []*portalv1.Effect {
	returners = slices.DeleteFunc(slices.Clone(returners), func(r *returner) bool { return len(r.roles) == 0 })
	slices.SortStableFunc(returners, func(a, b *returner) int {
		return cmp.Compare(accessRank[b.roles[0].role], accessRank[a.roles[0].role])
	})
	var effects []*portalv1.Effect
	written := 0
	for i, r := range returners {
		e := &portalv1.Effect{Kind: "role_lost", Resource: r.roles[0].on.String(), Restorable: r.restorable}
		if r.restored {
			e.Kind = "role_given"
		}
		effects = append(effects, e)
		if written > returnBytes {
			rest := returners[i:]
			e.Restorable = slices.ContainsFunc(rest, func(r *returner) bool { return r.restorable })
			e.Sentence = r.fate(countRoles(rest), humanize.Count(len(rest), "other user")) + "."
			break
		}
		e.Sentence = fmt.Sprintf("%s: %s.", r.fate(len(r.roles), v.called(r.who.Object)), v.roleNames(r.roles))
		written += len(e.Sentence)
	}
	return effects
}

// fate says what happens to a number of roles of somebody.
func (r *returner) fate(roles int, who string) string {
	switch {
	case r.restored:
		return fmt.Sprintf("%s restored for %s", humanize.Irregular(roles, "retained role is", "retained roles are"), who)
	case r.restorable:
		return fmt.Sprintf("%s permanently deleted for %s", humanize.Irregular(roles, "retained role is", "retained roles are"), who)
	}
	return fmt.Sprintf("%s permanently deleted for %s", humanize.Irregular(roles, "former role is", "former roles are"), who)
}

func (v *view) roleNames(roles []held) string {
	var names []string
	for _, h := range roles[:min(len(roles), namedRoles)] {
		names = append(names, h.role+" of "+v.called(h.on))
	}
	if more := len(roles) - len(names); more > 0 {
		names = append(names, humanize.Count(more, "other role"))
	}
	return enumerate(names, "and")
}

func countRoles(returners []*returner) int {
	n := 0
	for _, r := range returners {
		n += len(r.roles)
	}
	return n
}

// tellReturns adds to the audit record of an action whose roles it restores and clears.
func (v *view) tellReturns(a *action, restored, cleared []*returner, successions []*succession) {
	var words []string
	if n := countRoles(restored); n > 0 {
		words = append(words, fmt.Sprintf("restored %s of %s", humanize.Count(n, "retained role"), v.holderNames(restored)))
	}
	if n := countRoles(cleared); n > 0 {
		words = append(words, fmt.Sprintf("cleared %s of %s", humanize.Count(n, "former role"), v.holderNames(cleared)))
	}
	for _, s := range successions {
		words = append(words, fmt.Sprintf("gave %s to %s", humanize.Count(len(s.workspaces), "workspace"), v.person(s.to)))
	}
	if len(words) > 0 {
		a.membershipRecord().sentence += "; " + enumerate(few(words), "and")
	}
}

func (v *view) holderNames(returners []*returner) string {
	var names []string
	for _, r := range returners {
		if len(r.roles) > 0 {
			names = append(names, v.called(r.who.Object))
		}
	}
	slices.Sort(names)
	return enumerate(few(slices.Compact(names)), "and")
}
