package portal

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/plural"
	"github.com/pemba-authz/pemba/internal/textform"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
	"github.com/pemba-authz/pemba/server/store"
)

// A removal deletes one relationship, but access can have several paths. So its plan ends
// with reportRemaining, which names the paths that remain and how to end each. Previews
// and results run the same plan, and so give the same report.

// removal is a member who loses a role or a membership.
type removal struct {
	who   engine.Subject
	keeps string // the lower role that replaces it; "": none
}

// accessRank orders the roles. A lowered role reports only the paths that rank higher.
var accessRank = map[string]int{
	roleUser: 1, roleViewer: 2, roleContributor: 3, roleEditor: 4, roleDeveloper: 4, roleOwner: 5, "administrator": 6,
}

// Grants that are not roles.
const (
	grantMember    = "member"    // of a group
	grantPublished = "published" // diagrams of a model
)

// accessGrant is what a user or group holds on an object.
type accessGrant struct {
	on   engine.Object
	role string
	sub  string // subscription that a user must be in for the grant to work; "": none
}

// keptPath is a grant that users keep by the same route.
type keptPath struct {
	accessGrant
	route  route // of the first user
	active bool
	users  map[string]bool
}

type keptPathKey struct {
	accessGrant
	title, innermost, holder engine.Subject // zero for a direct grant
	active                   bool
}

// remainder collects the paths that remain after an action.
type remainder struct {
	*projection
	grants    map[engine.Subject][]accessGrant // by holder
	read      map[engine.Object]bool           // objects whose grants were added
	included  map[engine.Subject][]string      // subscriptions, by participant
	published []accessGrant

	byKey map[keptPathKey]*keptPath // nil values: beyond maxEffects
	paths []*keptPath
}

// reportUnchanged tells the caller that there was nothing to remove.
func (a *action) reportUnchanged(on engine.Object, reason string) {
	a.effects = append(a.effects, &portalv1.Effect{Kind: "unchanged", Resource: on.String(), Sentence: textform.Capital(reason) + "; there is nothing to remove."})
}

// reportRemaining adds to the effects of an action the access that remains after removals
// from a workspace, group, subscription or company. The plan must be complete.
func (v *view) reportRemaining(ctx context.Context, a *action, from engine.Object, removals ...removal) error {
	if len(removals) == 0 {
		return nil
	}
	r, err := v.remaining(ctx, a, []engine.Object{from}, removals)
	if err != nil {
		return err
	}
	r.report(a)
	return nil
}

// reportAfterTitle is reportRemaining for a user whom an action gives another job title, and so
// removes from the groups that contain the previous one.
func (v *view) reportAfterTitle(ctx context.Context, a *action, who engine.Subject) error {
	var groups []engine.Object
	for _, u := range a.tx.Updates {
		if u.Op != store.Delete || u.Relationship.Relation != "holder" {
			continue
		}
		ids, err := collect(v.resources(subject(u.Relationship.Resource, "holder"), "group", "direct_member"))
		if err != nil {
			return err
		}
		for _, id := range ids {
			groups = append(groups, group(id))
			a.effects = append(a.effects, &portalv1.Effect{Kind: "group_left", Resource: group(id).String(),
				Sentence: fmt.Sprintf("%s is no longer in %s through %s.", v.called(who.Object), v.called(group(id)), v.called(u.Relationship.Resource))})
		}
	}
	r, err := v.remaining(ctx, a, groups, []removal{{who: who}})
	if err != nil {
		return err
	}
	r.report(a)
	return nil
}

// otherAccess describes, for the error of a refused removal, the member's access apart from
// roles on the object itself. Without it, the error's remedy would seem to end all access.
func (v *view) otherAccess(ctx context.Context, a *action, from engine.Object, who engine.Subject) (string, error) {
	r, err := v.remaining(ctx, a, []engine.Object{from}, []removal{{who: who}})
	if err != nil {
		return "", err
	}
	var text strings.Builder
	for _, path := range r.paths {
		if path.on != from || path.role == grantPublished {
			text.WriteString(". Also, " + strings.TrimSuffix(v.keptSentence(path), "."))
		}
	}
	return text.String(), nil
}

// remaining finds the paths that remain after removals from some objects.
func (v *view) remaining(ctx context.Context, a *action, objects []engine.Object, removals []removal) (*remainder, error) {
	r := &remainder{
		projection: v.afterAction(a),
		grants:     map[engine.Subject][]accessGrant{},
		read:       map[engine.Object]bool{},
		included:   map[engine.Subject][]string{},
		byKey:      map[keptPathKey]*keptPath{},
	}
	for _, from := range objects {
		if err := r.readScope(from); err != nil {
			return nil, err
		}
		for _, removed := range removals {
			if err := r.addMember(ctx, from, removed); err != nil {
				return nil, err
			}
		}
	}
	return r, nil
}

// addMember adds the paths of the users whom a member stands for.
func (r *remainder) addMember(ctx context.Context, from engine.Object, removed removal) error {
	users, err := r.usersOf(ctx, removed.who)
	if err != nil {
		return err
	}
	for _, id := range users {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := r.addUser(id, from, removed.keeps); err != nil {
			return err
		}
	}
	return nil
}

// report adds the paths to the effects of an action.
func (r *remainder) report(a *action) {
	for _, path := range r.paths {
		a.effects = append(a.effects, &portalv1.Effect{Kind: "role_kept", Resource: path.on.String(), Sentence: r.keptSentence(path)})
	}
	if more := len(r.byKey) - len(r.paths); more > 0 {
		a.effects = append(a.effects, &portalv1.Effect{Kind: "role_kept", Sentence: "Access also remains by " + plural.Count(more, "other path") + "."})
	}
}

// usersOf returns the users whom a member stands for, sorted.
func (v *view) usersOf(ctx context.Context, who engine.Subject) ([]string, error) {
	switch who.Type {
	case "user":
		return []string{who.ID}, nil
	case "job_title":
		return v.holders(who.Object, "holder")
	}
	users, err := (&seating{view: v, action: &action{}}).users(ctx, []string{who.ID})
	return slices.Sorted(maps.Keys(users)), err
}

// readScope reads the grants on everything that a removal from an object affects.
func (r *remainder) readScope(from engine.Object) error {
	switch from.Type {
	case "subscription":
		return r.readSubscription(from, true)
	case "group":
		return r.readGroup(from)
	case "company":
		subs, err := r.bought()
		if err != nil {
			return err
		}
		for _, b := range subs {
			if err := r.readSubscription(subscription(b.id), false); err != nil {
				return err
			}
		}
		return nil
	}
	return r.readWorkspace(from)
}

// readGroup reads the grants on whatever a group, or a group above it, has a role on.
func (r *remainder) readGroup(on engine.Object) error {
	above, err := r.routesAbove(subject(on, "member"))
	if err != nil {
		return err
	}
	for _, use := range groupUses { // subscriptions come first
		for _, path := range above {
			ids, err := collect(r.resources(path.last(), use.kind, use.relation))
			if err != nil {
				return err
			}
			for _, id := range ids {
				switch target := (engine.Object{Type: use.kind, ID: id}); use.kind {
				case "subscription":
					err = r.readSubscription(target, true)
				case "model", "project":
					err = r.readWorkspace(target)
				}
				if err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// readWorkspace reads the roles on a workspace and those that it inherits.
func (r *remainder) readWorkspace(on engine.Object) error {
	if r.read[on] {
		return nil
	}
	r.read[on] = true
	sub, err := r.single(on, "subscription", "subscription")
	if err != nil {
		return err
	}
	for _, role := range workspaceRoles[on.Type] {
		if err := r.readGrant(accessGrant{on, role, sub}); err != nil {
			return err
		}
	}
	diagrams, err := r.diagramsOf(on.ID)
	if err != nil {
		return err
	}
	for _, id := range diagrams {
		published, err := r.has(diagram(id), "published", everybody)
		if err != nil {
			return err
		}
		if published {
			r.published = append(r.published, accessGrant{on, grantPublished, sub})
			break
		}
	}
	return r.readSubscription(subscription(sub), false)
}

// readSubscription reads the roles that reach all workspaces of a subscription. Plain
// inclusion counts as a grant only if the removal affects the subscription itself.
func (r *remainder) readSubscription(on engine.Object, inclusion bool) error {
	if r.read[on] {
		return nil
	}
	r.read[on] = true
	if ended, err := r.hasEnded(on); err != nil || ended { // no access remains in it
		return err
	}
	grants := []accessGrant{{on: on, role: roleOwner}, {on: on, role: roleViewer}}
	if !r.read[r.company()] {
		r.read[r.company()] = true
		grants = append(grants, accessGrant{on: r.company(), role: "administrator"})
	}
	for _, g := range grants {
		if err := r.readGrant(g); err != nil {
			return err
		}
	}
	participants, err := r.holdersAfter(on, "participant")
	if err != nil {
		return err
	}
	for _, who := range participants {
		r.included[who] = append(r.included[who], on.ID)
		if inclusion && !slices.ContainsFunc(r.grants[who], func(g accessGrant) bool { return g.on == on }) {
			r.grants[who] = append(r.grants[who], accessGrant{on: on, role: roleUser})
		}
	}
	return nil
}

func (r *remainder) readGrant(g accessGrant) error {
	holders, err := r.holdersAfter(g.on, g.role)
	for _, who := range holders {
		r.grants[who] = append(r.grants[who], g)
	}
	return err
}

// holdersAfter returns the users and groups that a relation will hold.
func (p *projection) holdersAfter(on engine.Object, relation string) ([]engine.Subject, error) {
	var holders []engine.Subject
	for _, who := range groupKinds[:2] {
		ids, err := p.within(on, relation, who.Type, who.Relation)
		if err != nil {
			return nil, err
		}
		for _, id := range ids {
			who.ID = id
			holders = append(holders, who)
		}
	}
	return holders, nil
}

// addUser adds the paths of one user that rank higher than the role that they keep.
func (r *remainder) addUser(id string, from engine.Object, keeps string) error {
	routes, err := r.routes(subject(user(id), ""))
	if err != nil {
		return err
	}
	active, err := r.active(id)
	if err != nil {
		return err
	}
	stillMember := false
	in := map[string]bool{}
	for _, path := range routes {
		if path.last().Object == from {
			stillMember = true
			r.add(accessGrant{on: from, role: grantMember}, path, active)
		}
		for _, sub := range r.included[path.last()] {
			in[sub] = true
		}
	}
	if stillMember { // they keep everything that the group has
		return nil
	}
	for _, path := range routes {
		for _, g := range r.grants[path.last()] {
			if accessRank[g.role] > accessRank[keeps] && (g.sub == "" || in[g.sub]) {
				r.add(g, path, active)
			}
		}
	}
	for _, g := range r.published {
		if keeps == "" && in[g.sub] {
			r.add(g, routes[0], active)
		}
	}
	return nil
}

func (r *remainder) add(g accessGrant, path route, active bool) {
	key := keptPathKey{accessGrant: g, active: active}
	if len(path) > 1 {
		key.holder = path.last()
		key.title, key.innermost = path.entry()
		if key.title == path[0] {
			key.title = engine.Subject{}
		}
	}
	kept, known := r.byKey[key]
	if !known {
		if len(r.paths) < maxEffects {
			kept = &keptPath{g, path, active, map[string]bool{}}
			r.paths = append(r.paths, kept)
		}
		r.byKey[key] = kept
	}
	if kept != nil {
		kept.users[path[0].ID] = true
	}
}

// keptSentence says who keeps what by a path, and how to end it.
func (v *view) keptSentence(p *keptPath) string {
	on := v.called(p.on)
	access := fmt.Sprintf("access to %s as %s", on, p.role)
	remedy := "remove their role on " + on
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
			remedy += fmt.Sprintf(", or remove %s from the %s", v.called(p.route.last().Object), p.on.Type)
		}
	}
	verb := "keep"
	switch {
	case !p.active:
		verb = "would, if reactivated, regain"
	case len(p.users) == 1:
		verb = "keeps"
	}
	return fmt.Sprintf("%s %s %s. To end this, %s.", v.userNames(p.users), verb, access, remedy)
}

// userNames names the first few of many users.
func (v *view) userNames(users map[string]bool) string {
	const named = 5
	ids := slices.Sorted(maps.Keys(users))
	var names []string
	for _, id := range ids[:min(len(ids), named)] {
		names = append(names, v.person(id))
	}
	slices.Sort(names)
	if more := len(ids) - len(names); more > 0 {
		names = append(names, plural.Count(more, "other user"))
	}
	return enumerate(names, "and")
}
