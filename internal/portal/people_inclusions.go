package portal

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// inclusionColumn is the column of an export that says how a user is included in the service.
const inclusionColumn = "how_included"

// indirectService matches a service that a user has only through groups, as `pemba user list`
// prints it: "modeler (through Finance)". An import must not turn that into a direct entry.
var indirectService = regexp.MustCompile(`(?i)\pL+\s+\(through\s[^()]*\)`)

// withoutParentheses keeps a name from ending a match of indirectService.
var withoutParentheses = strings.NewReplacer("(", "[", ")", "]")

// groupWay is a path by which a subscription includes the members of a group or the holders
// of a job title.
type groupWay struct {
	sub   string
	group *portalv1.Member // the one that is included
	names []string         // from that group down
}

// inclusionFinder finds how users are included in services. Users share groups, so it reads
// what is above each group and job title once.
type inclusionFinder struct {
	*view
	services map[string]portalv1.Service // by subscription
	ways     map[engine.Subject][]groupWay
}

func (v *view) inclusionFinder() (*inclusionFinder, error) {
	subs, err := v.bought()
	f := &inclusionFinder{view: v, services: map[string]portalv1.Service{}, ways: map[engine.Subject][]groupWay{}}
	for _, b := range subs {
		f.services[b.id] = serviceNumber(b.service)
	}
	return f, err
}

// addInclusions completes the services of users with those that they have through groups.
func (l *listing) addInclusions(users ...*portalv1.User) error {
	f, err := l.inclusionFinder()
	if err != nil {
		return err
	}
	for _, u := range users {
		if u.Inclusions, err = f.inclusions(l.listIndex.people[l.caller.Company][u.Id]); err != nil {
			return err
		}
		u.Services = nil
		for _, in := range u.Inclusions {
			u.Services = append(u.Services, in.Service)
		}
	}
	return nil
}

// inclusions returns one entry for each service of a user, in the order of services.
func (f *inclusionFinder) inclusions(row *personRow) ([]*portalv1.Inclusion, error) {
	ways, err := f.waysOfUser(row.id)
	if err != nil {
		return nil, err
	}
	found := map[string]*portalv1.Inclusion{}
	phrases := map[string][]string{}
	for sub := range row.roles {
		found[sub] = &portalv1.Inclusion{Direct: true}
		phrases[sub] = []string{"directly"}
	}
	for _, way := range ways {
		if found[way.sub] == nil {
			found[way.sub] = &portalv1.Inclusion{}
		}
		in := found[way.sub]
		if !slices.ContainsFunc(in.Groups, func(g *portalv1.Member) bool { return g.GetGroup() == way.group.GetGroup() }) {
			in.Groups = append(in.Groups, way.group)
			phrases[way.sub] = append(phrases[way.sub], "through "+strings.Join(way.names, " > "))
		}
	}
	for sub, in := range found {
		in.Service = f.services[sub]
		in.Description = strings.Join(few(phrases[sub]), ", ")
	}
	return slices.SortedFunc(maps.Values(found), func(a, b *portalv1.Inclusion) int { return int(a.Service - b.Service) }), nil
}

// waysOfUser returns the ways of a user's groups and job title, the shortest first.
func (f *inclusionFinder) waysOfUser(id string) ([]groupWay, error) {
	var all []groupWay
	for _, up := range []struct{ kind, relation, set string }{{"group", "direct_member", "member"}, {"job_title", "holder", "holder"}} {
		for parent, err := range f.resources(subject(user(id), ""), up.kind, up.relation) {
			if err != nil {
				return nil, err
			}
			ways, err := f.waysOf(subject(engine.Object{Type: up.kind, ID: parent}, up.set))
			if err != nil {
				return nil, err
			}
			all = append(all, ways...)
		}
	}
	slices.SortFunc(all, func(a, b groupWay) int {
		if len(a.names) != len(b.names) {
			return len(a.names) - len(b.names)
		}
		return slices.Compare(a.names, b.names)
	})
	return all, nil
}

// waysOf returns the ways by which subscriptions include a group or job title.
func (f *inclusionFinder) waysOf(who engine.Subject) ([]groupWay, error) {
	if ways, ok := f.ways[who]; ok {
		return ways, nil
	}
	all, err := f.belongingsOf(who)
	if err != nil {
		return nil, err
	}
	var ways []groupWay
	for _, b := range all {
		for sub, err := range f.resources(b.as, "subscription", "participant") {
			if err != nil {
				return nil, err
			}
			way, err := f.describeWay(sub, b)
			if err != nil {
				return nil, err
			}
			ways = append(ways, way)
		}
	}
	f.ways[who] = ways
	return ways, nil
}

func (f *inclusionFinder) describeWay(sub string, b belonging) (groupWay, error) {
	included, err := f.member(b.as)
	if err != nil {
		return groupWay{}, err
	}
	way := groupWay{sub: sub, group: included, names: []string{withoutParentheses.Replace(included.Name)}}
	for _, r := range b.way {
		m, err := f.member(r.Subject)
		if err != nil {
			return groupWay{}, err
		}
		name := withoutParentheses.Replace(m.Name)
		if r.Subject.Type == "job_title" {
			name = "job title " + name
		}
		way.names = append(way.names, name)
	}
	return way, nil
}
