package portal

import (
	"fmt"
	"maps"
	"slices"

	"github.com/pemba-authz/pemba/internal/lib/humanize"
)

// keptSentence says who keeps what by a path, and how to end it.
func (v *view) keptSentence(p *keptPath) string {
	verb := "keep"
	if len(p.users) == 1 {
		verb = "keeps"
	}
	return v.userNames(p.users) + " " + v.keptPredicate(p, verb)
}

// keptPredicate is keptSentence without the users.
func (v *view) keptPredicate(p *keptPath, verb string) string {
	on := v.objectNames(p.objects)
	place := p.on.Type
	if len(p.objects) > 1 {
		place += "s"
	}
	access := fmt.Sprintf("access to %s as %s", on, p.role)
	remedy := "remove their role on the " + place
	switch {
	case p.role == grantMember:
		access = "membership in " + on
	case p.role == grantPublished:
		access = fmt.Sprintf("access to the published diagrams of %s, like all users of %s", on, v.called(subscription(p.sub)))
		remedy = "unpublish the diagrams or remove them from the subscription"
	case p.on.Type == "company":
		access = "full access to every service and workspace as company administrator"
		remedy = "remove them from the administrators"
	case p.role == roleUser:
		access = "access to " + on
		remedy = "remove them from the subscription"
	case p.on.Type == "subscription":
		access = fmt.Sprintf("access to all workspaces as %s of %s", p.role, on)
		remedy = "change their role in the subscription or remove them from it"
	}
	if len(p.route) > 1 {
		access += " " + v.routeText(p.route, p.on)
		remedy = v.routeRemedy(p.route)
		if p.role != grantMember {
			remedy += fmt.Sprintf(", or remove %s from the %s", v.called(p.route.last().Object), place)
		}
	}
	if !p.active {
		verb = "would, if reactivated, regain"
	}
	return fmt.Sprintf("%s %s. To end this, %s.", verb, access, remedy)
}

// namedUsers is how many users a sentence names.
const namedUsers = 5

// userNames names the first few of many users.
func (v *view) userNames(users map[string]bool) string {
	ids := slices.Sorted(maps.Keys(users))
	var names []string
	for _, id := range ids[:min(len(ids), namedUsers)] {
		names = append(names, v.reportedName(id))
	}
	slices.Sort(names)
	if more := len(ids) - len(names); more > 0 {
		names = append(names, humanize.Count(more, "other user"))
	}
	return enumerate(names, "and")
}
