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

// Bounds of one change of access.
const (
	maxChanges = 100
	maxMessage = 500 // characters

	// guardedTargets is how many people who are in the subscription only through a group
	// get a guard each. The caller's own permissions need up to three.
	guardedTargets = store.MaxGuards - 3
)

// ChangeAccess gives, changes and removes roles in one transaction.
func (s *workspaceService) ChangeAccess(ctx context.Context, r *portalv1.ChangeAccessRequest) (*portalv1.Written, error) {
	message, err := checkAccessRequest(r)
	if err != nil {
		return nil, err
	}
	tell := &notice{message: message}
	written, err := s.answer(ctx, tell, func(v *view, a *action) error {
		c, err := v.newAccessPlan(ctx, a, r)
		if err != nil {
			return err
		}
		if err := c.addAll(ctx, r.Changes); err != nil {
			return err
		}
		if err := c.finish(ctx, message); err != nil {
			return err
		}
		told := maps.Clone(c.given)
		maps.DeleteFunc(told, func(who engine.Subject, _ string) bool { return c.dormant[who] })
		tell.shares(v, c.sub.ID, c.on, a.called, told)
		return nil
	})
	if err != nil || r.NoMail {
		return written.Written, err
	}
	written.Link = s.tell(after(ctx, written.Written), tell)
	return written.Written, nil
}

// checkAccessRequest checks the bounds of a request, and returns its cleaned message.
func checkAccessRequest(r *portalv1.ChangeAccessRequest) (string, error) {
	if n := len(r.Changes); n == 0 || n > maxChanges {
		return "", invalid("changes", "the list has %d entries; 1 to %d are allowed", n, maxChanges)
	}
	return prose("message", r.Message, 0, maxMessage)
}

// accessPlan collects the changes of one request.
type accessPlan struct {
	*view
	action        *action
	on, sub       engine.Object
	ended         bool                      // the subscription has ended, so roles can only be reduced
	roles         map[engine.Subject]string // that there are after the changes so far
	given         map[engine.Subject]string // by this action
	dormant       map[engine.Subject]bool   // their lowered role has no effect, so they are not notified
	seen          map[engine.Subject]bool
	needs         map[string]bool // permissions
	guarded       int
	owners        int  // in the subscription, after the changes so far
	removesOwner  bool // who is in the subscription
	handsOver     bool // a retained owner returns in a lower role, so a successor steps in if needed
	words         []string
	before, after []string
	removals      []removal
	absent        []engine.Subject // to be removed, but without a direct role
}

// newAccessPlan starts a plan from the current roles on a workspace.
func (v *view) newAccessPlan(ctx context.Context, a *action, r *portalv1.ChangeAccessRequest) (*accessPlan, error) {
	on, d, _, err := v.findWorkspace(r.Id)
	if err != nil {
		return nil, err
	}
	a.target = on
	a.called = d.Name
	a.restores = r.RestoreRoles
	if err := v.beginReduction(ctx, a, "workspace.access", on, "read"); err != nil {
		return nil, err
	}
	a.service, err = v.serviceOf(d.Subscription)
	if err != nil {
		return nil, err
	}
	present, err := v.holdings(on)
	if err != nil {
		return nil, err
	}
	c := &accessPlan{
		view: v, action: a, on: on, sub: subscription(d.Subscription), roles: map[engine.Subject]string{}, seen: map[engine.Subject]bool{},
		needs: map[string]bool{}, given: map[engine.Subject]string{}, dormant: map[engine.Subject]bool{},
	}
	c.ended, err = v.hasEnded(c.sub)
	if err != nil {
		return nil, err
	}
	for _, h := range present {
		c.roles[h.who] = h.role
	}
	owners, err := v.includedOwners(d.Subscription, present)
	if err != nil {
		return nil, err
	}
	c.owners = len(owners)
	return c, nil
}

func (c *accessPlan) addAll(ctx context.Context, changes []*portalv1.AccessChange) error {
	for i, change := range changes {
		if err := c.add(ctx, fmt.Sprintf("changes[%d]", i), change); err != nil {
			return err
		}
	}
	return nil
}

// add plans one change.
func (c *accessPlan) add(ctx context.Context, field string, change *portalv1.AccessChange) error {
	who, err := c.asSubject(field+".member", change.GetMember())
	if err != nil {
		return err
	}
	if who.Type == "job_title" {
		return invalid(field+".member", "a job title cannot hold a role on a workspace; add its holders to a group")
	}
	if c.seen[who] {
		return invalid(field+".member", "the member is listed twice; keep one of the changes")
	}
	c.seen[who] = true
	role := change.Role
	was := c.roles[who]
	if role != "" && !slices.Contains(workspaceRoles[c.on.Type], role) {
		return invalid(field+".role", "%.40q is not a role of a %s; the roles are %s", role, c.on.Type, strings.Join(workspaceRoles[c.on.Type], ", "))
	}
	name := c.view.called(who.Object)
	returns := false // the change includes a user who has a retained role here
	if change.Include && role != "" && was != "" {
		in, err := c.belongsTo(c.sub.ID, who)
		if err != nil {
			return err
		}
		returns = !in
	}
	if c.ended && (returns || accessRank[role] > accessRank[was]) {
		return c.lacks(ctx, c.on, "share")
	}
	if returns {
		return c.regrant(ctx, who, role, was)
	}
	if was != change.PresentRole {
		if was != "" && change.PresentRole == "" {
			return conflict("%s is already %s; change that role instead of giving another", name, humanize.Indefinite(was))
		}
		return conflict("%s has a different role than expected: %s", name, orNone(was))
	}
	if role == "" && was == "" {
		c.absent = append(c.absent, who)
	}
	if role == was {
		return nil
	}
	if err := c.allow(name, who, role, was); err != nil {
		return err
	}
	if accessRank[role] < accessRank[was] {
		err = c.reduce(who, role)
	} else {
		err = c.within(ctx, name, who, change.Include)
	}
	if err != nil {
		return err
	}
	c.replace(who, role, was)
	return nil
}

// regrant plans to include a member who has a retained role on the workspace, in the role that
// the change names. Only that role survives the inclusion.
func (c *accessPlan) regrant(ctx context.Context, who engine.Subject, role, was string) error {
	name := c.view.called(who.Object)
	if err := c.allow(name, who, role, ""); err != nil {
		return err
	}
	if err := c.within(ctx, name, who, true); err != nil {
		return err
	}
	c.handsOver = c.handsOver || (was == roleOwner && role != roleOwner)
	c.replace(who, role, was)
	return nil
}

// reduce notes a lowered or removed role. That grants nothing, so the role need not work now.
func (c *accessPlan) reduce(who engine.Subject, role string) error {
	c.removals = append(c.removals, removal{who, role})
	in, err := c.belongsTo(c.sub.ID, who)
	c.dormant[who] = !in || c.ended
	return err
}

// replace plans to replace a member's direct role; "": none.
func (c *accessPlan) replace(who engine.Subject, role, was string) {
	name := c.view.called(who.Object)
	op := store.Create
	switch {
	case was == role:
		op = store.Touch
	case was != "":
		c.action.relation(store.Delete, c.on, was, who)
		c.action.requireRelationship(c.on, was, who, true)
		c.before = append(c.before, name+": "+was)
	}
	delete(c.roles, who)
	if role != "" {
		c.roles[who] = role
		c.given[who] = role
		c.action.relation(op, c.on, role, who)
		c.after = append(c.after, name+": "+role)
	}
	switch {
	case role == "":
		c.words = append(c.words, fmt.Sprintf("removed %s (%s)", name, was))
	case was == "" || was == role:
		c.words = append(c.words, fmt.Sprintf("made %s %s", name, role))
	default:
		c.words = append(c.words, fmt.Sprintf("made %s %s instead of %s", name, role, was))
	}
}

func orNone(role string) string {
	if role == "" {
		return "none"
	}
	return role
}

// allow adds the permissions that a change needs. Giving or taking away ownership needs
// the permission to remove people, which editors who may share do not have.
func (c *accessPlan) allow(name string, who engine.Subject, role, was string) error {
	switch {
	case role == "":
		c.needs["remove_user"] = true
	case was == "":
		c.needs["share"] = true
	default:
		c.needs["change_user_role"] = true
	}
	if role != roleOwner && was != roleOwner {
		return nil
	}
	c.needs["remove_user"] = true
	switch {
	case role == roleOwner && who.Type != "user":
		return ruleViolation("10", "a group cannot be owner; assign the role to its members individually")
	case role == roleOwner && who.ID == c.caller.User:
		return ruleViolation("12", "nobody can make themselves owner; ask another owner of %s", c.view.called(c.on))
	case role == roleOwner:
		c.owners++
	default:
		in, err := c.belongsTo(c.sub.ID, who)
		if err != nil {
			return err
		}
		if in { // a retained owner was not counted
			c.owners--
			c.removesOwner = true
		}
	}
	return nil
}

// within makes sure that everyone who gets a role is in the subscription (rule 13), also
// at the revision of the transaction. With include, the transaction includes those who
// are not.
func (c *accessPlan) within(ctx context.Context, name string, who engine.Subject, include bool) error {
	if include {
		in, err := c.belongsTo(c.sub.ID, who)
		if err != nil {
			return err
		}
		if !in {
			c.words = append(c.words, "included "+name)
			if err := c.needsToo(ctx, "include_user"); err != nil {
				return err
			}
			return c.include(ctx, c.action, c.sub.ID, who, roleUser)
		}
	}
	if who.Type == "group" {
		in, err := c.ofSubscription(c.sub, who.ID)
		if err != nil {
			return err
		}
		if !in {
			return ruleViolation("13", "%s is not in this subscription; include it first", name)
		}
		return c.relyOnGroup(c.action, c.sub, who.ID)
	}
	in, err := c.can(ctx, who.ID, c.sub, "member")
	if err != nil {
		return err
	}
	if !in {
		if active, err := c.active(who.ID); err != nil || !active {
			if err != nil {
				return err
			}
			return ruleViolation("5", "%s is deactivated; an administrator can activate them", name)
		}
		return ruleViolation("13", "%s is not in this subscription; include them first", name)
	}
	direct, err := c.has(c.sub, "participant", who)
	if err != nil {
		return err
	}
	if direct {
		c.action.requireRelationship(c.sub, "participant", who, true)
		c.action.requireRelationship(c.company(), "deactivated", who, false)
		return nil
	}
	c.guarded++
	if c.guarded <= guardedTargets {
		c.action.requirePermission(who.ID, c.sub, "member", true)
		return nil
	}
	// The guards are used up. Every change of who is included writes the seatsDoc, so its
	// version protects the remaining users, at the price of more conflicts.
	c.action.requireRelationship(c.company(), "deactivated", who, false)
	if c.guarded > guardedTargets+1 {
		return nil
	}
	key := seatsKey(c.caller.Company, c.sub.ID)
	version, err := c.document(key, &seatsDoc{})
	c.action.requireVersion(key, version)
	return err
}

// relyOnGroup makes the transaction fail if a group stops belonging to a subscription
// meanwhile.
func (v *view) relyOnGroup(a *action, sub engine.Object, id string) error {
	s := subject(group(id), "member")
	for _, relation := range []string{"participant", roleViewer} {
		has, err := v.has(sub, relation, s)
		if err != nil {
			return err
		}
		if has {
			a.requireRelationship(sub, relation, s, true)
			return nil
		}
	}
	a.requireRelationship(group(id), "subscription", subject(sub, ""), true)
	return nil
}

// finish sets the conditions of the transaction and the name of the action.
func (c *accessPlan) finish(ctx context.Context, message string) error {
	a := c.action
	if err := c.checkAbsent(ctx); err != nil {
		return err
	}
	if len(c.needs) == 0 {
		a.unchanged = true
		return c.reportRemaining(ctx, a, c.on, c.removals...)
	}
	owned := c.handsOver || slices.Contains(slices.Collect(maps.Values(c.roles)), roleOwner)
	if !owned || (c.owners == 0 && c.removesOwner) {
		return ruleViolation("12", "%s would be left without an owner; make another user owner first", c.view.called(c.on))
	}
	if err := c.reportGroupRoles(); err != nil {
		return err
	}
	if !c.ended { // otherwise the action needs an administrator, and nothing else
		c.setPermissions()
	}
	a.sentence = strings.Join(c.words, ", ") + " on " + c.view.called(c.on)
	if len(c.before) > 0 {
		a.before = map[string]any{"roles": c.before}
	}
	after := map[string]any{}
	if len(c.after) > 0 {
		after["roles"] = c.after
	}
	if message != "" {
		after["message"] = message
	}
	if len(after) > 0 {
		a.after = after
	}
	if err := c.planLicenses(ctx, a); err != nil {
		return err
	}
	return c.reportRemaining(ctx, a, c.on, c.removals...)
}

// setPermissions makes the action need the permissions of its changes.
func (c *accessPlan) setPermissions() {
	a := c.action
	a.permission = ""
	for _, permission := range []string{"share", "change_user_role", "remove_user"} {
		switch {
		case !c.needs[permission]:
		case a.permission == "":
			a.permission = permission
		default:
			a.also = append(a.also, permissionOn{c.on, permission})
		}
	}
}

// checkAbsent refuses to remove a member who has a role only through groups. For other
// members without a role, it reports that nothing changes.
func (c *accessPlan) checkAbsent(ctx context.Context) error {
	if len(c.absent) == 0 {
		return nil
	}
	// The answer describes the member's groups, which readers of a workspace may not see.
	if may, err := c.may(ctx, c.on, "remove_user"); err != nil || (!may && !c.ended) {
		return err
	}
	after := c.view.afterAction(c.action)
	for _, who := range c.absent {
		indirect, err := after.describeRoutes(who, c.on, func(as engine.Subject) bool { return c.roles[as] != "" })
		if err != nil {
			return err
		}
		name := c.called(who.Object)
		if indirect != "" {
			other, err := c.otherAccess(ctx, c.action, c.on, who)
			if err != nil {
				return err
			}
			return ruleViolation("9", "%s has no direct role on %s, but has one %s%s", name, c.called(c.on), indirect, other)
		}
		c.action.reportUnchanged(c.on, name+" has no role on "+c.called(c.on))
		c.removals = append(c.removals, removal{who: who})
	}
	return nil
}

// needsToo adds a permission on the subscription.
func (c *accessPlan) needsToo(ctx context.Context, permission string) error {
	return c.view.requirePermission(ctx, c.action, c.sub, permission)
}

// reportGroupRoles names the groups that give users as much as their new direct role, or
// more (rule 9).
func (c *accessPlan) reportGroupRoles() error {
	covered := map[engine.Subject]map[string]bool{} // users, by group
	for who, given := range c.given {
		if who.Type != "user" {
			continue
		}
		highest, by, err := c.effective(c.on, who, c.roles)
		if err != nil {
			return err
		}
		reportedAsRemaining := highest != given && slices.Contains(c.removals, removal{who, given})
		if by.Type != "group" || reportedAsRemaining {
			continue
		}
		if covered[by] == nil {
			covered[by] = map[string]bool{}
		}
		covered[by][who.ID] = true
	}
	for _, by := range slices.SortedFunc(maps.Keys(covered), engine.Subject.Compare) {
		c.action.effects = append(c.action.effects, &portalv1.Effect{Kind: "role_through_group", Resource: c.on.String(),
			Sentence: fmt.Sprintf("%s also gives the role %s to %s.", humanize.Capital(c.called(by.Object)), c.roles[by], c.userNames(covered[by]))})
	}
	return nil
}

// ListWorkspaceActivity returns the audit records about a workspace.
func (s *workspaceService) ListWorkspaceActivity(ctx context.Context, r *portalv1.ListWorkspaceActivityRequest) (*portalv1.ListWorkspaceActivityResponse, error) {
	v, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	on, _, _, err := v.findWorkspace(r.Id)
	if err != nil {
		return nil, err
	}
	if err := v.need(ctx, on, "share"); err != nil {
		return nil, err
	}
	diagrams, err := v.diagramsOf(r.Id)
	if err != nil {
		return nil, err
	}
	about := map[string]bool{on.String(): true}
	for _, id := range diagrams {
		about[diagram(id).String()] = true
	}
	records, page, err := v.auditPage(ctx, r.Paging, 0, 0, func(e *auditEntry) bool { return about[e.doc.Target] })
	return &portalv1.ListWorkspaceActivityResponse{Records: records, Page: page}, err
}
