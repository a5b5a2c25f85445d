package portal

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/store"
)

// Users who drop out of a subscription lose every role in it (rule 8). That happens when
// they are removed, when they leave the group that included them, when this group is
// removed or emptied, or when their job title changes. subscription_license.go finds these users as
// it counts licenses. The same transaction deletes their roles and check-outs, and gives
// workspaces that would have no owner to a successor. After a move by SCIM or an import,
// that is deferred; see leaver_retained.go.
//
// What does not fit into one transaction is deleted in further ones, as is a role that
// was granted at the same moment. Until then these roles grant nothing. If the process
// ends before that, they are deleted when their holder is included again, so they never
// come back.

// clearedAtOnce is how many roles and check-outs one transaction deletes, so that the
// record of its revision stays small.
const clearedAtOnce = 300

// clearing is the name of the action that deletes the rest.
const clearing = "subscription.user.clear"

// leaver is a user or group that is not in a subscription, or will not be after an
// action.
type leaver struct {
	sub string
	who engine.Subject
}

// departures are the effects of an action on those who drop out of subscriptions.
type departures struct {
	leavers    []*leaving
	successors []*succession
}

// leaving is what a leaver loses.
type leaving struct {
	leaver
	roles []held
	locks []string // diagrams that they have checked out

	retention retention
	retains   bool   // the retention goes on
	retained  []held // roles that stay stored, and so are not in roles
}

// succession says who gets the workspaces of a subscription that would have no owner.
type succession struct {
	sub, to    string // to is "" if nobody can
	workspaces []engine.Object
}

// leaving collects the roles and check-outs that a leaver has in a subscription.
func (v *view) leaving(of leaver) (*leaving, error) {
	l := &leaving{leaver: of}
	var err error
	if l.roles, err = v.rolesIn(of.sub, of.who); err != nil || of.who.Type != "user" {
		return l, err
	}
	l.retention, err = v.retentionOf(of)
	if err != nil {
		return nil, err
	}
	l.locks, err = v.locksIn(of.sub, of.who.ID)
	return l, err
}

func (l *leaving) empty() bool { return len(l.roles)+len(l.locks) == 0 }

// depart plans the changes for those who drop out of subscriptions.
func (v *view) depart(ctx context.Context, a *action, leavers []leaver) error {
	d := &departures{}
	a.departures = d
	if len(leavers) == 0 {
		return nil
	}
	goes := map[leaver]bool{}
	deleted, inherited := a.planned()
	for _, of := range leavers {
		goes[of] = true
		l, err := v.leaving(of)
		if err != nil {
			return err
		}
		l.roles = slices.DeleteFunc(l.roles, func(h held) bool {
			return deleted[engine.Relationship{Resource: h.on, Relation: h.role, Subject: l.who}]
		})
		l.locks = slices.DeleteFunc(l.locks, func(id string) bool {
			return deleted[engine.Relationship{Resource: diagram(id), Relation: "checked_out_by", Subject: l.who}]
		})
		if err := v.applyRetention(ctx, a, l); err != nil {
			return err
		}
		d.leavers = append(d.leavers, l)
	}
	if err := v.rememberMoves(a); err != nil {
		return err
	}
	heirs := map[engine.Object]string{}
	for _, l := range d.leavers {
		for _, h := range l.roles {
			if h.role == roleOwner && !inherited[h.on] {
				if err := v.planSuccession(ctx, a, l, h.on, goes, heirs); err != nil {
					return err
				}
			}
		}
	}
	if err := v.judgeSuccessors(a, d); err != nil {
		return err
	}
	v.tellDepartures(a)
	return v.clearDepartures(a, heirs)
}

// planned returns the relationships that an action already deletes and the objects that
// it already gives an owner. A transaction may update each relationship only once.
func (a *action) planned() (deleted map[engine.Relationship]bool, inherited map[engine.Object]bool) {
	deleted = map[engine.Relationship]bool{}
	inherited = map[engine.Object]bool{}
	for _, u := range a.tx.Updates {
		if u.Op == store.Delete {
			deleted[u.Relationship] = true
		} else if u.Relationship.Relation == roleOwner {
			inherited[u.Relationship.Resource] = true
		}
	}
	return deleted, inherited
}

// clearDepartures plans to delete as many roles and check-outs as one transaction allows.
func (v *view) clearDepartures(a *action, heirs map[engine.Object]string) error {
	room := clearedAtOnce
	if len(a.tx.Documents) >= retainedAtOnce { // audit records with long names might not fit too
		room = 0
	}
	handed := map[engine.Object]bool{}
	for _, l := range a.departures.leavers {
		a.endRetention(l, len(l.roles)+len(l.locks) <= room)
		for _, h := range l.roles {
			if room == 0 {
				break
			}
			room--
			a.requireRelationship(h.on, h.role, l.who, true)
			a.relation(store.Delete, h.on, h.role, l.who)
			if to, ok := heirs[h.on]; ok && !handed[h.on] {
				handed[h.on] = true
				if err := v.handOver(a, h.on, subject(user(to), "")); err != nil {
					return err
				}
			}
		}
		for _, id := range l.locks {
			if room == 0 {
				break
			}
			room--
			if err := v.unlock(a, id, l.who); err != nil {
				return err
			}
		}
	}
	return nil
}

// planSuccession decides who gets a workspace that an owner leaves, unless it has another
// active owner.
func (v *view) planSuccession(ctx context.Context, a *action, l *leaving, on engine.Object, goes map[leaver]bool, heirs map[engine.Object]string) error {
	if _, known := heirs[on]; known {
		return nil
	}
	owned, err := v.ownedBeside(ctx, a, l.sub, on, func(id string) bool { return goes[leaver{l.sub, subject(user(id), "")}] })
	if err != nil || owned {
		return err
	}
	s := a.departures.of(l.sub)
	if s == nil {
		s = &succession{sub: l.sub}
		if s.to, err = v.successorIn(ctx, a, l.sub, goes); err != nil {
			return err
		}
		a.departures.successors = append(a.departures.successors, s)
	}
	s.workspaces = append(s.workspaces, on)
	heirs[on] = s.to
	return nil
}

func (d *departures) of(sub string) *succession {
	i := slices.IndexFunc(d.successors, func(s *succession) bool { return s.sub == sub })
	if i < 0 {
		return nil
	}
	return d.successors[i]
}

// ownedBeside reports whether a workspace has another owner who is active and in the
// subscription, apart from those that but excludes. If so, the action depends on it.
func (v *view) ownedBeside(ctx context.Context, a *action, sub string, on engine.Object, but func(id string) bool) (bool, error) {
	owners, err := v.holders(on, roleOwner)
	if err != nil {
		return false, err
	}
	for _, id := range owners {
		if but(id) {
			continue
		}
		works, err := v.worksIn(sub, id)
		if err != nil {
			return false, err
		}
		if works {
			a.requireRelationship(on, roleOwner, subject(user(id), ""), true)
			a.requireRelationship(v.company(), "deactivated", subject(user(id), ""), false)
			return true, nil
		}
	}
	return false, ctx.Err()
}

// worksIn reports whether a user is active and in a subscription. It checks no
// permission, because an ended subscription denies them all but keeps its users.
func (v *view) worksIn(sub, userID string) (bool, error) {
	if active, err := v.active(userID); err != nil || !active {
		return false, err
	}
	return v.belongsTo(sub, subject(user(userID), ""))
}

// successorIn returns who gets workspaces of a subscription; "": nobody can. It must be
// an active owner of the subscription: the first of the named successors who is one,
// otherwise the caller. If the portal itself or a machine acts, any other owner will do.
func (v *view) successorIn(ctx context.Context, a *action, sub string, goes map[leaver]bool) (string, error) {
	for _, id := range a.successors {
		if err := v.exists("successor", "user", id, userKey(v.caller.Company, id)); err != nil {
			return "", err
		}
	}
	from := slices.Clone(a.successors)
	if v.caller.User != "" {
		from = append(from, v.caller.User)
	}
	if a.system || v.caller.User == "" {
		owners, err := v.holders(subscription(sub), roleOwner)
		if err != nil {
			return "", err
		}
		from = append(from, owners...)
	}
	for _, id := range from {
		who := subject(user(id), "")
		if goes[leaver{sub, who}] {
			continue
		}
		owns, err := v.has(subscription(sub), roleOwner, who)
		if err != nil {
			return "", err
		}
		if active, err := v.active(id); err != nil || !owns || !active {
			if err != nil {
				return "", err
			}
			continue
		}
		a.requireRelationship(subscription(sub), roleOwner, who, true)
		a.requireRelationship(v.company(), "deactivated", who, false)
		return id, nil
	}
	return "", ctx.Err()
}

// judgeSuccessors refuses to leave workspaces without an owner, and refuses named
// successors who cannot own them.
func (v *view) judgeSuccessors(a *action, d *departures) error {
	for _, id := range a.successors {
		if len(d.successors) > 0 && !a.system && !slices.ContainsFunc(d.successors, func(s *succession) bool { return s.to == id }) {
			s := d.successors[0]
			return ruleViolation("8", "successor: %s is not an active owner of %s; specify an active owner to take over %s", v.person(id), v.called(subscription(s.sub)), v.names(s.workspaces))
		}
	}
	for _, s := range d.successors {
		if s.to == "" {
			return ruleViolation("8", "%s would have no owner; name an owner of %s as successor", v.names(s.workspaces), v.called(subscription(s.sub)))
		}
	}
	return nil
}

// names lists the first few of many workspaces.
func (v *view) names(all []engine.Object) string {
	var names []string
	for _, on := range all[:min(len(all), 3)] {
		names = append(names, v.called(on))
	}
	if more := len(all) - len(names); more > 0 {
		names = append(names, humanize.Count(more, "other workspace"))
	}
	return enumerate(names, "and")
}

// tellDepartures adds to the audit record of an action who drops out because of it.
func (v *view) tellDepartures(a *action) {
	d := a.departures
	var names, words []string
	var roles, locks int
	for _, l := range d.leavers {
		if l.who.Type == "user" {
			names = append(names, v.called(l.who.Object))
		}
		roles += len(l.roles)
		locks += len(l.locks)
	}
	if n := d.retainedRoles(); n > 0 && a.name != clearing {
		words = append(words, "retained "+humanize.Count(n, "role")+" for seven days")
	}
	if roles > 0 {
		words = append(words, "cleared "+humanize.Count(roles, "role"))
	}
	if locks > 0 {
		words = append(words, "released "+humanize.Count(locks, "check-out"))
	}
	for _, s := range d.successors {
		words = append(words, fmt.Sprintf("gave %s to %s", humanize.Count(len(s.workspaces), "workspace"), v.person(s.to)))
	}
	if len(words) == 0 || a.sentence == "" {
		return
	}
	record := a.membershipRecord()
	slices.Sort(names)
	names = slices.Compact(names)
	if len(names) > 0 && !strings.Contains(record.sentence, names[0]) {
		record.sentence += "; " + enumerate(few(names), "and") + " dropped out of a subscription"
	}
	record.sentence += ", " + enumerate(words, "and")
}

// membershipRecord returns the action whose audit record reports departures or returns. If
// each part has its own record, that is an additional part.
func (a *action) membershipRecord() *action {
	if len(a.parts) == 0 {
		return a
	}
	part := &action{name: clearing, on: a.on, permission: a.permission, sentence: "changed subscription membership"}
	a.parts = append(a.parts, part)
	return part
}

// locksIn returns the diagrams of a subscription that a user has checked out.
func (v *view) locksIn(sub, userID string) ([]string, error) {
	var out []string
	for id, err := range v.resources(subject(user(userID), ""), "diagram", "checked_out_by") {
		if err != nil {
			return nil, err
		}
		model, err := v.single(diagram(id), "model", "model")
		if err != nil {
			return nil, err
		}
		in, err := v.has(engine.Object{Type: "model", ID: model}, "subscription", subject(subscription(sub), ""))
		if err != nil {
			return nil, err
		}
		if in {
			out = append(out, id)
		}
	}
	return out, nil
}

// unlock plans the end of a check-out.
func (v *view) unlock(a *action, id string, holder engine.Subject) error {
	a.requireRelationship(diagram(id), "checked_out_by", holder, true)
	a.relation(store.Delete, diagram(id), "checked_out_by", holder)
	var d diagramDoc
	version, err := v.document(diagramKey(v.caller.Company, id), &d)
	if err != nil {
		return err
	}
	// The flag has no effect without a holder. Under contention
	// it stays, so that a holder who keeps saving cannot delay their own removal.
	if d.Offline && !a.contended {
		d.Offline = false
		a.document(at(version, put(diagramKey(v.caller.Company, id), d)))
	}
	return nil
}

// handOver plans that a workspace gets an owner. This replaces any other role they have
// on it.
func (v *view) handOver(a *action, on engine.Object, to engine.Subject) error {
	role, err := v.directRole(on, to)
	if err != nil || role == roleOwner {
		return err
	}
	if role != "" {
		a.requireRelationship(on, role, to, true)
		a.relation(store.Delete, on, role, to)
	}
	a.relation(store.Create, on, roleOwner, to)
	return nil
}

// directRole returns the role that a user or group has directly on a workspace; "": none.
func (v *view) directRole(on engine.Object, s engine.Subject) (string, error) {
	for _, role := range workspaceRoles[on.Type] {
		if ok, err := v.has(on, role, s); err != nil || ok {
			return role, err
		}
	}
	return "", nil
}

// settleDepartures deletes what is left of those who are no longer included, except roles
// that are still retained. It needs no permission: those who removed them had it.
func (p *Portal) settleDepartures(ctx context.Context, leavers []leaver, successors []string) error {
	ctx = further(ctx)
	return p.actUntilDone(ctx, func(v *view, a *action) error {
		v.followUp(a, clearing, v.company())
		due, err := v.unsettled(a, leavers)
		if err != nil {
			return err
		}
		if len(due) == 0 {
			a.quiet = true
			a.unchanged = len(a.tx.Documents) == 0
			return nil
		}
		first := due[0]
		preferred, err := v.preferredSuccessors(first.retention)
		if err != nil {
			return err
		}
		a.successors = slices.Concat(successors, preferred)
		var gone []leaver
		var names []string
		for _, l := range due {
			if l.retention.Successor == first.retention.Successor { // the others follow in later transactions
				gone = append(gone, l.leaver)
				names = append(names, v.called(l.who.Object))
			}
		}
		slices.Sort(names)
		a.target = first.who.Object
		a.sentence = "removed the remaining roles of " + enumerate(few(slices.Compact(names)), "and")
		return v.depart(ctx, a, gone)
	})
}

// unsettled returns the leavers who have something to clear. It plans to delete the expired
// retentions of the others.
func (v *view) unsettled(a *action, leavers []leaver) ([]*leaving, error) {
	var due []*leaving
	for _, of := range leavers {
		in, err := v.belongsTo(of.sub, of.who)
		if err != nil {
			return nil, err
		}
		l, err := v.leaving(of)
		if err != nil {
			return nil, err
		}
		if v.unexpired(l.retention.retentionDoc) {
			l.retainRoles()
		}
		if in || l.empty() {
			a.endRetention(l, true)
		} else {
			due = append(due, l)
		}
	}
	return due, nil
}

// belongsTo reports whether a user or group may have roles in a subscription: users who
// are included directly or through a group, and groups of the subscription.
func (v *view) belongsTo(sub string, who engine.Subject) (bool, error) {
	if who.Type == "group" {
		return v.ofSubscription(subscription(sub), who.ID)
	}
	if in, err := v.has(subscription(sub), "participant", who); err != nil || in {
		return in, err
	}
	groups, err := v.groupsWith(sub, who.ID)
	return len(groups) > 0, err
}

// groupsWith returns the groups through which a user is included in a subscription,
// nearest first.
func (v *view) groupsWith(sub, userID string) ([]string, error) {
	all, err := v.belongings(userID)
	if err != nil {
		return nil, err
	}
	var with []string
	for _, b := range all {
		if b.as.Type != "group" {
			continue
		}
		in, err := v.has(subscription(sub), "participant", b.as)
		if err != nil {
			return nil, err
		}
		if in {
			with = append(with, b.as.ID)
		}
	}
	return with, nil
}
