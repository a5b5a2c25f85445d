package portal

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
)

// route is a chain of memberships: a user or group first, then the job title and the
// groups that contain it, from the inside out.
type route []engine.Subject

func (r route) last() engine.Subject { return r[len(r)-1] }

// entry returns the member and the innermost group of a route that has a group. Ending
// this membership ends the route.
func (r route) entry() (member, innermost engine.Subject) {
	if r[1].Type == "job_title" {
		return r[1], r[2]
	}
	return r[0], r[1]
}

// projection reads memberships as they will be after an action.
type projection struct {
	*licenseCount
	joined map[engine.Subject][]engine.Subject // groups that the action adds a member to
	titled map[engine.Subject]engine.Subject   // job title that the action gives a user
	above  map[engine.Subject][]route          // cache of routesAbove
}

func (v *view) afterAction(a *action) *projection {
	p := &projection{
		licenseCount: &licenseCount{view: v, action: &action{}, pending: a.pendingWithCleared()},
		joined:       map[engine.Subject][]engine.Subject{},
		titled:       map[engine.Subject]engine.Subject{},
		above:        map[engine.Subject][]route{},
	}
	for _, u := range a.tx.Updates {
		switch r := u.Relationship; {
		case u.Op == store.Delete:
		case r.Relation == "direct_member":
			p.joined[r.Subject] = append(p.joined[r.Subject], subject(r.Resource, "member"))
		case r.Relation == "holder":
			p.titled[r.Subject] = subject(r.Resource, "holder")
		}
	}
	return p
}

// pendingWithCleared is pending with the roles that exceed the transaction, which are deleted right
// after it.
func (a *action) pendingWithCleared() map[engine.Relationship]store.Op {
	pending := a.pending()
	if a.departures == nil {
		return pending
	}
	for _, l := range a.departures.leavers {
		for _, h := range l.roles {
			pending[engine.Relationship{Resource: h.on, Relation: h.role, Subject: l.who}] = store.Delete
		}
	}
	return pending
}

// parents returns the groups that will contain a member directly.
func (p *projection) parents(member engine.Subject) ([]engine.Subject, error) {
	groups := slices.Clone(p.joined[member])
	for id, err := range p.resources(member, "group", "direct_member") {
		if err != nil {
			return nil, err
		}
		if _, changed := p.pending[engine.Relationship{Resource: group(id), Relation: "direct_member", Subject: member}]; !changed {
			groups = append(groups, subject(group(id), "member"))
		}
	}
	return groups, nil
}

// routesAbove returns a shortest route from a group to itself and to each group above it.
func (p *projection) routesAbove(start engine.Subject) ([]route, error) {
	if routes, ok := p.above[start]; ok {
		return routes, nil
	}
	routes := []route{{start}}
	seen := map[engine.Subject]bool{start: true}
	for i := 0; i < len(routes); i++ {
		parents, err := p.parents(routes[i].last())
		if err != nil {
			return nil, err
		}
		for _, parent := range parents {
			if !seen[parent] {
				seen[parent] = true
				routes = append(routes, append(slices.Clone(routes[i]), parent))
			}
		}
	}
	p.above[start] = routes
	return routes, nil
}

// routes returns the route of a member to itself, and then its routes to groups. A group
// has one route for each membership that would have to end separately.
func (p *projection) routes(who engine.Subject) ([]route, error) {
	starts := []route{{who}}
	for id, err := range p.resources(who, "job_title", "holder") {
		if err != nil {
			return nil, err
		}
		if _, changed := p.pending[engine.Relationship{Resource: jobTitle(id), Relation: "holder", Subject: who}]; !changed {
			starts = append(starts, route{who, subject(jobTitle(id), "holder")})
		}
	}
	if title, ok := p.titled[who]; ok {
		starts = append(starts, route{who, title})
	}
	routes := []route{{who}}
	for _, start := range starts {
		parents, err := p.parents(start.last())
		if err != nil {
			return nil, err
		}
		for _, parent := range parents {
			above, err := p.routesAbove(parent)
			if err != nil {
				return nil, err
			}
			for _, rest := range above {
				routes = append(routes, slices.Concat(start, rest))
			}
		}
	}
	return routes, nil
}

// describeRoutes says, for an error, how a member is in the wanted groups, which give it
// access to an object, and how to end that; "": it is in none.
func (p *projection) describeRoutes(who engine.Subject, on engine.Object, wanted func(group engine.Subject) bool) (string, error) {
	routes, err := p.routes(who)
	if err != nil {
		return "", err
	}
	var paths, remedies []string
	for _, r := range routes[1:] {
		if !wanted(r.last()) {
			continue
		}
		paths = append(paths, p.routeText(r, on))
		if remedy := p.routeRemedy(r); !slices.Contains(remedies, remedy) {
			remedies = append(remedies, remedy)
		}
	}
	if len(paths) == 0 {
		return "", nil
	}
	return strings.Join(few(paths), ", and ") + "; to end this, " + strings.Join(few(remedies), ", and "), nil
}

// routeText names the groups and the job title of a route, from the outside in. It omits
// the object that the sentence is about.
func (v *view) routeText(r route, about engine.Object) string {
	if r.last().Object == about {
		r = r[:len(r)-1]
	}
	if len(r) == 1 {
		return "directly"
	}
	var names []string
	for _, s := range slices.Backward(r[1:]) {
		names = append(names, v.called(s.Object))
	}
	return "through " + strings.Join(names, ", which includes ")
}

// routeRemedy says how to end a route.
func (v *view) routeRemedy(r route) string {
	member, innermost := r.entry()
	if member != r[0] {
		const caution = "a job title has no exceptions, so first add its other holders to that group by name"
		return fmt.Sprintf("change their job title or remove %s from %s (%s)", v.called(member.Object), v.called(innermost.Object), caution)
	}
	return "remove them from " + v.called(innermost.Object)
}
