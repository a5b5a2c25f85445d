package portal

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// A removal deletes one relationship, but access can have several paths. So its plan ends
// with reportRemaining. The report says what is lost, and then names the paths that remain and how
// to end each; action_report.go says when it is made.

// removal is a member who loses a role or a membership.
type removal struct {
	who   engine.Subject
	keeps string // the lower role that replaces it; "": none
}

// accessRank orders the roles. A lowered role reports only the paths that rank higher.
var accessRank = map[string]int{
	roleUser: 1, roleViewer: 2, roleContributor: 3, roleEditor: 4, roleDeveloper: 4, roleOwner: 5, roleAdministrator: 6,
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

// grantSet is the same grant on one or more objects. The embedded grant is the first.
type grantSet struct {
	accessGrant
	objects []engine.Object
	ids     string // of the objects, for comparison
}

// groupGrants merges the grants of the same role on the workspaces of one subscription.
func groupGrants(grants []accessGrant) []grantSet {
	var sets []grantSet
	for _, g := range grants {
		i := slices.IndexFunc(sets, func(s grantSet) bool { return g.sub != "" && s.sub == g.sub && s.role == g.role })
		if i < 0 {
			i = len(sets)
			sets = append(sets, grantSet{accessGrant: g})
		}
		sets[i].objects = append(sets[i].objects, g.on)
	}
	for i := range sets {
		sets[i].ids = fmt.Sprint(sets[i].objects)
	}
	return sets
}

// keptPath is a set of grants that users keep by the same route.
type keptPath struct {
	grantSet
	route  route // of the first user
	active bool
	users  map[string]bool
}

type keptPathKey struct {
	accessGrant
	ids                      string
	title, innermost, holder engine.Subject // zero for a direct grant
	active                   bool
}

// remainder collects the paths that remain after an action.
type remainder struct {
	*projection
	grants   map[engine.Subject][]accessGrant // by holder; published diagrams are granted to everybody
	read     map[engine.Object]bool           // objects whose grants were added
	included map[engine.Subject][]string      // subscriptions, by participant

	sets    map[engine.Subject][]grantSet // grants, once all are read
	removed []string                      // users

	byKey map[keptPathKey]*keptPath // nil values: beyond maxEffects
	paths []*keptPath
}

// reportUnchanged tells the caller that there was nothing to remove.
func (a *action) reportUnchanged(on engine.Object, reason string) {
	a.effects = append(a.effects, &portalv1.Effect{Kind: "unchanged", Resource: on.String(), Sentence: humanize.Capital(reason) + "; there is nothing to remove."})
}

// reportRemaining asks for the report of the access that is lost and that remains after
// removals from a workspace, group, subscription or company. The plan must be complete.
func (v *view) reportRemaining(ctx context.Context, a *action, from engine.Object, removals ...removal) error {
	if len(removals) > 0 {
		v.planReport(a, []engine.Object{from}, removals)
	}
	return ctx.Err()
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
	if len(groups) > 0 {
		v.planReport(a, groups, []removal{{who: who}})
	}
	return ctx.Err()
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
		sets:       map[engine.Subject][]grantSet{},
		byKey:      map[keptPathKey]*keptPath{},
	}
	for _, from := range objects {
		if err := r.readScope(ctx, from); err != nil {
			return nil, err
		}
	}
	for who, grants := range r.grants {
		r.sets[who] = groupGrants(grants)
	}
	for _, from := range objects {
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
	r.removed = append(r.removed, users...)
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

// effects describes the paths.
func (r *remainder) effects() []*portalv1.Effect {
	var effects []*portalv1.Effect
	for _, path := range r.paths {
		effects = append(effects, &portalv1.Effect{Kind: "role_kept", Resource: path.on.String(), Sentence: r.keptSentence(path),
			Users: uint32(len(path.users)), Predicate: r.keptPredicate(path, "keep")})
	}
	if more := len(r.byKey) - len(r.paths); more > 0 {
		effects = append(effects, &portalv1.Effect{Kind: "role_kept", Sentence: "Access also remains by " + humanize.Count(more, "other path") + "."})
	}
	return effects
}

// usersOf returns the users whom a member stands for, sorted.
func (v *view) usersOf(ctx context.Context, who engine.Subject) ([]string, error) {
	switch who.Type {
	case "user":
		return []string{who.ID}, nil
	case "job_title":
		return v.holders(who.Object, "holder")
	}
	users, err := (&licenseCount{view: v, action: &action{}}).users(ctx, []string{who.ID})
	return slices.Sorted(maps.Keys(users)), err
}

// readScope reads the grants on everything that a removal from an object affects.
func (r *remainder) readScope(ctx context.Context, from engine.Object) error {
	switch from.Type {
	case "subscription":
		return r.readSubscription(from, true)
	case "group":
		return r.readGroup(ctx, from)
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
func (r *remainder) readGroup(ctx context.Context, on engine.Object) error {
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
				if err := ctx.Err(); err != nil {
					return err
				}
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
	published, err := r.firstPublished(on)
	if err != nil {
		return err
	}
	if published != "" {
		r.grants[everybody] = append(r.grants[everybody], accessGrant{on, grantPublished, sub})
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
		grants = append(grants, accessGrant{on: r.company(), role: roleAdministrator})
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
			r.add(grantSet{accessGrant: accessGrant{on: from, role: grantMember}, objects: []engine.Object{from}}, path, active)
		}
		for _, sub := range r.included[path.last()] {
			in[sub] = true
		}
	}
	if stillMember { // they keep everything that the group has
		return nil
	}
	for _, path := range routes {
		for _, g := range r.sets[path.last()] {
			if accessRank[g.role] > accessRank[keeps] && (g.sub == "" || in[g.sub]) {
				r.add(g, path, active)
			}
		}
	}
	for _, g := range r.sets[everybody] {
		if keeps == "" && in[g.sub] {
			r.add(g, routes[0], active)
		}
	}
	return nil
}

func (r *remainder) add(g grantSet, path route, active bool) {
	key := keptPathKey{accessGrant: g.accessGrant, ids: g.ids, active: active}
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
