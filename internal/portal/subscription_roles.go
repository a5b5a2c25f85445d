package portal

import (
	"context"
	"fmt"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// maxMembers is how many members one request names.
const maxMembers = 100

// begin names an action and refuses callers who may not do it, before it checks anything
// else.
func (v *view) begin(ctx context.Context, a *action, name string, on engine.Object, permission string) error {
	a.name = name
	a.on = on
	a.permission = permission
	return v.need(ctx, on, permission)
}

// requirePermission adds a permission that the caller of an action must have too.
func (v *view) requirePermission(ctx context.Context, a *action, on engine.Object, permission string) error {
	if q := (permissionOn{on, permission}); !slices.Contains(a.also, q) {
		a.also = append(a.also, q)
	}
	return v.need(ctx, on, permission)
}

// IncludeUsers includes users and groups of the company, all or none.
func (s *subscriptionService) IncludeUsers(ctx context.Context, r *portalv1.IncludeUsersRequest) (*portalv1.Written, error) {
	tell, err := checkInclusion(r)
	if err != nil {
		return nil, err
	}
	written, err := s.answer(ctx, tell, func(v *view, a *action) error { return v.planIncludeUsers(ctx, a, r, tell) })
	if err != nil || r.NoMail {
		return written.Written, err
	}
	written.Link = s.tell(after(ctx, written.Written), tell)
	return written.Written, nil
}

// PreviewInclusion returns the effects that IncludeUsers would have.
func (s *subscriptionService) PreviewInclusion(ctx context.Context, r *portalv1.IncludeUsersRequest) (*portalv1.PreviewResponse, error) {
	tell, err := checkInclusion(r)
	if err != nil {
		return nil, err
	}
	return s.preview(ctx, func(v *view, a *action) error { return v.planIncludeUsers(ctx, a, r, tell) })
}

// checkInclusion checks the bounds of a request, and begins its notice.
func checkInclusion(r *portalv1.IncludeUsersRequest) (*notice, error) {
	if n := len(r.Members); n == 0 || n > maxMembers {
		return nil, invalid("members", "the list has %d entries; 1 to %d are allowed", n, maxMembers)
	}
	message, err := prose("message", r.Message, 0, 1_000)
	return &notice{message: message}, err
}

func (v *view) planIncludeUsers(ctx context.Context, a *action, r *portalv1.IncludeUsersRequest, tell *notice) error {
	d, _, err := v.findSubscription(r.Id)
	if err != nil {
		return err
	}
	a.service = d.Service
	a.restores = r.RestoreRoles
	if err := v.begin(ctx, a, "subscription.user.include", subscription(r.Id), "include_user"); err != nil {
		return err
	}
	var names, ids []string
	var members []engine.Subject
	for i, m := range r.Members {
		s, err := v.asSubject(fmt.Sprintf("members[%d]", i), m)
		if err != nil {
			return err
		}
		if err := v.include(ctx, a, r.Id, s, r.Role); err != nil {
			return err
		}
		names = append(names, v.called(s.Object))
		ids = append(ids, s.String())
		members = append(members, s)
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	if len(ids) < len(r.Members) {
		return invalid("members", "a member is listed twice")
	}
	a.unchanged = len(a.tx.Updates) == 0
	a.after = included{ids, r.Role, tell.message}
	a.sentence = fmt.Sprintf("included %s in %s as %s", enumerate(few(names), "and"), v.called(a.on), r.Role)
	tell.includes(v, r.Id, d.Service, r.Role, members)
	if a.unchanged {
		tell.Path = ""
	}
	return v.planLicenses(ctx, a)
}

type included struct {
	Members []string `json:"members"`
	Role    string   `json:"role"`
	Message string   `json:"message,omitempty"`
}

// few shortens a list of names for a sentence.
func few(names []string) []string {
	const most = 5
	if len(names) <= most {
		return names
	}
	return append(slices.Clone(names[:most-1]), fmt.Sprintf("%d others", len(names)-most+1))
}

// include plans to include a user or group. Those who are already included in the same
// role are left unchanged.
func (v *view) include(ctx context.Context, a *action, sub string, s engine.Subject, role string) error {
	if err := v.subscriptionRoleFor(ctx, a, sub, s, role); err != nil {
		return err
	}
	switch has, err := v.subscriptionRole(sub, s); {
	case err != nil:
		return err
	case has == role:
		return nil
	case has != "":
		return &Error{Code: Taken, Rule: "9", Field: "members", Msg: fmt.Sprintf("members: %s is already included, as %s; change the role instead", v.called(s.Object), has)}
	}
	if s.Type == "group" {
		var d groupDoc
		if _, err := v.document(groupKey(v.caller.Company, s.ID), &d); err != nil {
			return err
		}
		if d.Subscription != "" && d.Subscription != sub {
			return ruleViolation("10", "%s belongs to another subscription; use a group of the company", v.called(s.Object))
		}
	}
	if err := v.onlyActive(s); err != nil {
		return err
	}
	if s.Type == "user" {
		a.requireRelationship(v.company(), "deactivated", s, false)
	}
	a.relation(store.Create, subscription(sub), "participant", s)
	if role != roleUser {
		a.relation(store.Create, subscription(sub), role, s)
	}
	return nil
}

// subscriptionRoleFor refuses a role that somebody cannot be given in a
// subscription, and whatever else giving it needs.
func (v *view) subscriptionRoleFor(ctx context.Context, a *action, sub string, s engine.Subject, role string) error {
	switch {
	case !isSubscriptionRole(role):
		return invalid("role", "%.40q is unknown; use owner, viewer or user", role)
	case s.Type == "job_title":
		return ruleViolation("10", "a job title cannot hold a role; add it to a group")
	case role != roleOwner:
		return nil
	case s.Type != "user":
		return ruleViolation("10", "a group cannot be owner; assign the role to its members individually")
	case s.ID == v.caller.User:
		return ruleViolation("12", "nobody can make themselves owner; ask another owner")
	}
	return v.requirePermission(ctx, a, subscription(sub), "set_owner")
}

// onlyActive refuses to give a role to a deactivated user.
func (v *view) onlyActive(s engine.Subject) error {
	if s.Type != "user" {
		return nil
	}
	if active, err := v.active(s.ID); err != nil || active {
		return err
	}
	return ruleViolation("5", "%s is deactivated; an administrator can activate them first", v.called(s.Object))
}

// SetSubscriptionRole makes an included user or group an owner, viewer or plain user.
func (s *subscriptionService) SetSubscriptionRole(ctx context.Context, r *portalv1.SetSubscriptionRoleRequest) (*portalv1.Written, error) {
	return s.act(ctx, func(v *view, a *action) error { return v.planSetRole(ctx, a, r) })
}

func (v *view) planSetRole(ctx context.Context, a *action, r *portalv1.SetSubscriptionRoleRequest) error {
	d, _, err := v.findSubscription(r.Id)
	if err != nil {
		return err
	}
	who, err := v.asSubject("member", r.Member)
	if err != nil {
		return err
	}
	a.service = d.Service
	a.target = who.Object
	sub := subscription(r.Id)
	if err := v.beginReduction(ctx, a, "subscription.role.set", sub, "change_user_role"); err != nil {
		return err
	}
	if err := v.subscriptionRoleFor(ctx, a, r.Id, who, r.Role); err != nil {
		return err
	}
	has, err := v.subscriptionRole(r.Id, who)
	if err != nil {
		return err
	}
	switch {
	case d.ended() && accessRank[r.Role] > accessRank[has]:
		return v.lacks(ctx, sub, "change_user_role")
	case has == "":
		return ruleViolation("7", "%s is not included in %s directly; include them first", v.called(who.Object), v.called(sub))
	case r.PresentRole != "" && r.PresentRole != has:
		return conflict("%s is %s now, not %s; reload and try again", v.called(who.Object), has, r.PresentRole)
	case has == roleOwner && r.Role != roleOwner:
		if err := v.requireOtherOwner(a, r.Id, who.ID); err != nil {
			return err
		}
		if err := v.requireEvenIfEnded(ctx, a, sub, "set_owner"); err != nil {
			return err
		}
	}
	a.unchanged = has == r.Role
	if r.Role == roleOwner && !a.unchanged {
		if err := v.onlyActive(who); err != nil {
			return err
		}
		a.requireRelationship(v.company(), "deactivated", who, false)
	}
	a.before = map[string]any{"role": has}
	a.after = map[string]any{"role": r.Role}
	a.sentence = fmt.Sprintf("made %s %s of %s", v.called(who.Object), subscriptionRoleName(r.Role), v.called(sub))
	a.requireRelationship(sub, "participant", who, true)
	if has != roleUser {
		a.requireRelationship(sub, has, who, true)
		a.relation(store.Delete, sub, has, who)
	}
	if r.Role != roleUser {
		a.relation(store.Create, sub, r.Role, who)
	}
	if accessRank[r.Role] >= accessRank[has] {
		return nil
	}
	return v.reportRemaining(ctx, a, sub, removal{who, r.Role})
}

func subscriptionRoleName(role string) string {
	if role == roleUser {
		return "a plain user"
	}
	return role
}

// requireOtherOwner refuses an action if a subscription has no other active owner, and makes the
// action fail if that owner changes meanwhile.
func (v *view) requireOtherOwner(a *action, sub, without string) error {
	if ok, err := v.another(a, subscription(sub), roleOwner, without); err != nil || ok {
		return err
	}
	return ruleViolation("12", "%s is the last active owner of %s; make another user owner first", v.person(without), v.called(subscription(sub)))
}

// SetSwitches changes the policy switches of a subscription.
func (s *subscriptionService) SetSwitches(ctx context.Context, r *portalv1.SetSwitchesRequest) (*portalv1.Written, error) {
	wanted := []*bool{r.CreateOpen, r.PublishOpen, r.EditorShareOpen}
	if !slices.ContainsFunc(wanted, func(w *bool) bool { return w != nil }) {
		return nil, invalid("switches", "specify at least one of create_open, publish_open or editor_share_open")
	}
	return s.act(ctx, func(v *view, a *action) error {
		d, _, err := v.findSubscription(r.Id)
		if err != nil {
			return err
		}
		a.service = d.Service
		sub := subscription(r.Id)
		if err := v.begin(ctx, a, "subscription.switches", sub, "manage_settings"); err != nil {
			return err
		}
		before, after := map[string]bool{}, map[string]bool{}
		var words []string
		for i, name := range switchNames {
			on, err := v.has(sub, name, everybody)
			if err != nil {
				return err
			}
			if wanted[i] == nil || *wanted[i] == on {
				continue
			}
			before[name] = on
			after[name] = *wanted[i]
			op := store.Delete
			word := "off"
			if *wanted[i] {
				op = store.Touch
				word = "on"
			}
			words = append(words, "“"+switchLabels[name]+"” "+word)
			a.relation(op, sub, name, everybody)
		}
		a.unchanged = len(words) == 0
		a.before = before
		a.after = after
		a.sentence = fmt.Sprintf("turned %s in %s", enumerate(words, "and"), v.called(sub))
		return nil
	})
}
