package portal

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// maxRowGroups is how many groups one row may name.
const maxRowGroups = 50

// importPlan is what the rows of one transaction, or of a dry run, have planned so far.
type importPlan struct {
	*titles
	groups        map[string]*importGroup // by the name in lower case
	subscriptions map[string]string       // ids by service; nil: not read yet
	effects       []*portalv1.Effect
}

// importGroup is a group that a row names.
type importGroup struct {
	id, name string
	missing  bool    // it is not stored
	create   *action // creates it; nil: it is stored, or an earlier row creates it
}

func (v *view) importPlan(a *action) *importPlan {
	return &importPlan{titles: v.titles(a), groups: map[string]*importGroup{}}
}

// memberships are the groups and services that a row adds its user to. An import removes
// nobody from either.
type memberships struct {
	groups   []*importGroup
	services []string
}

func (m *memberships) empty() bool { return len(m.groups)+len(m.services) == 0 }

// memberships validates the groups and services of a row, and returns those that the user
// is not in yet. It plans nothing, because the row may still be refused.
func (p *importPlan) memberships(ctx context.Context, row *importRow, id string) (*memberships, error) {
	if g := p.groups[strings.ToLower(row.doc.JobTitle)]; g != nil && g.missing && g.create == nil {
		return nil, &Error{Code: Taken, Field: "job_title", Rule: "10", Msg: "job_title: there is a group of that name; a job title and a group cannot share a name"}
	}
	m := &memberships{}
	if row.staysOut() {
		return m, nil
	}
	who := subject(user(id), "")
	names, err := p.groupNames(row)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		g, err := p.group(ctx, name, row.doc.JobTitle)
		if err != nil {
			return nil, err
		}
		member, err := p.has(group(g.id), "direct_member", who)
		if err != nil {
			return nil, err
		}
		if !member && !slices.Contains(m.groups, g) {
			m.groups = append(m.groups, g)
		}
	}
	for _, name := range row.services {
		service, err := p.service(ctx, name)
		if err != nil {
			return nil, err
		}
		role, err := p.subscriptionRole(p.subscriptions[service], who)
		if err != nil {
			return nil, err
		}
		if role == "" && !slices.Contains(m.services, service) {
			m.services = append(m.services, service)
		}
	}
	if len(m.services) > 0 && row.active == nil {
		return m, p.onlyActive(who)
	}
	return m, nil
}

// groupNames returns the names of a row's groups.
func (p *importPlan) groupNames(row *importRow) ([]string, error) {
	names := slices.Clone(row.groups)
	for _, text := range row.groupLists {
		var claim groupNameDoc
		if _, err := p.document(groupNameKey(p.caller.Company, text), &claim); err != nil {
			return nil, err
		}
		if claim.Group != "" { // the comma is part of a name
			names = append(names, text)
		} else {
			names = append(names, listed(text, ",")...)
		}
	}
	if len(names) > maxRowGroups {
		return nil, invalid("groups", "the row names %d groups; at most %d are allowed", len(names), maxRowGroups)
	}
	return names, nil
}

// group returns the group of a name, which may be new. title is the row's job title.
func (p *importPlan) group(ctx context.Context, name, title string) (*importGroup, error) {
	name, err := line("groups", name, 1, maxName)
	if err != nil {
		return nil, err
	}
	key := strings.ToLower(name)
	g := p.groups[key]
	if g == nil {
		if g, err = p.findOrPrepare(ctx, name); err != nil {
			return nil, err
		}
		p.groups[key] = g
	}
	planned := p.states[key]
	if g.create != nil && ((planned != nil && planned.changed) || strings.EqualFold(name, title)) {
		return nil, groupIsTitle(name)
	}
	return g, nil
}

func groupIsTitle(name string) error {
	return &Error{Code: Taken, Field: "groups", Rule: "10", Msg: fmt.Sprintf("groups: “%s” is a job title; a job title and a group cannot share a name, so rename the group", name)}
}

// findOrPrepare returns the stored group of a name, or a new one with the action that
// creates it.
func (p *importPlan) findOrPrepare(ctx context.Context, name string) (*importGroup, error) {
	// One guard stands for all groups, because a transaction can have only a few.
	if err := p.requirePermission(ctx, p.action, p.company(), "manage_groups"); err != nil {
		return nil, err
	}
	var claim groupNameDoc
	if _, err := p.document(groupNameKey(p.caller.Company, name), &claim); err != nil {
		return nil, err
	}
	if claim.Group != "" {
		on, d, version, err := p.findGroup(claim.Group)
		if err != nil {
			return nil, err
		}
		p.action.requireVersion(groupKey(p.caller.Company, on.ID), version)
		return &importGroup{id: on.ID, name: d.Name}, p.need(ctx, on, "manage")
	}
	id := newID()
	d := groupDoc{Name: name, Created: p.engine.Now}
	create := &action{
		name: "group.create", on: p.company(), permission: "manage_groups", target: group(id), called: name,
		sentence: fmt.Sprintf("created the group “%s” by an import", name), after: d,
	}
	if err := p.takeGroupName(create, name, id); err != nil {
		if _, refused := errors.AsType[*Error](err); refused {
			return nil, groupIsTitle(name)
		}
		return nil, err
	}
	create.document(at(0, put(groupKey(p.caller.Company, id), d)))
	create.relation(store.Create, group(id), "company", subject(p.company(), ""))
	return &importGroup{id: id, name: name, missing: true, create: create}, nil
}

// service returns the id of the service that a row names, to which the company must
// subscribe.
func (p *importPlan) service(ctx context.Context, name string) (string, error) {
	if p.subscriptions == nil {
		all, err := p.bought()
		if err != nil {
			return "", err
		}
		p.subscriptions = map[string]string{}
		for _, b := range all {
			p.subscriptions[b.service] = b.id
		}
	}
	service := serviceCalled(name)
	sub := p.subscriptions[service]
	if sub == "" {
		var names []string
		for _, s := range services {
			if p.subscriptions[s.id] != "" {
				names = append(names, s.name)
			}
		}
		if len(names) == 0 {
			return "", invalid("services", "%.60q is not a service of the company, which has no subscription", name)
		}
		return "", invalid("services", "%.60q is not a service of the company; use %s", name, enumerate(names, "or"))
	}
	if slices.Contains(p.action.also, permissionOn{subscription(sub), "include_user"}) {
		return service, nil
	}
	return service, p.requireEvenIfEnded(ctx, p.action, subscription(sub), "include_user")
}

// join plans the memberships of a row whose user is already planned in part.
func (p *importPlan) join(row *importRow, part *action, m *memberships) {
	if m.empty() {
		return
	}
	result := row.result
	who := subject(user(result.UserId), "")
	var groups, places []string
	for _, g := range m.groups {
		if g.create != nil {
			p.action.parts = append(p.action.parts, g.create)
			p.action.merge(g.create)
			p.effects = append(p.effects, &portalv1.Effect{Kind: "group_created", Sentence: fmt.Sprintf("The group “%s” is created", g.name)})
			g.create = nil
		}
		part.relation(store.Create, group(g.id), "direct_member", who)
		groups = append(groups, g.id)
		places = append(places, fmt.Sprintf("the group “%s”", g.name))
		result.Groups = append(result.Groups, g.name)
	}
	for _, service := range m.services {
		part.relation(store.Create, subscription(p.subscriptions[service]), "participant", who)
		places = append(places, "the subscription of "+serviceName(service))
		result.Services = append(result.Services, serviceName(service))
	}
	if result.Result != portalv1.ImportRow_RESULT_CREATED && !slices.Contains(result.Changes, "active") {
		// Deleting a user deactivates them first, so this also conflicts with a deletion.
		active, err := p.active(who.ID)
		part.requireRelationship(p.company(), "deactivated", who, err == nil && !active)
	}
	if len(groups) > 0 {
		result.Changes = append(result.Changes, "groups")
		part.after = withField(part.after, "groups", groups)
	}
	if len(m.services) > 0 {
		result.Changes = append(result.Changes, "services")
		part.after = withField(part.after, "services", m.services)
	}
	added := enumerate(few(places), "and")
	if !part.unchanged {
		part.sentence += ", and added them to " + added
		return
	}
	part.unchanged = false
	part.sentence = fmt.Sprintf("added %s to %s by an import", part.called, added)
	result.Result = portalv1.ImportRow_RESULT_CHANGED
}
