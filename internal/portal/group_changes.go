package portal

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// maxGroupMembers is how many members one request may add and remove.
const maxGroupMembers = 100

// CreateGroup creates a group, with members if the request names any.
func (s *groupService) CreateGroup(ctx context.Context, r *portalv1.CreateGroupRequest) (*portalv1.CreateGroupResponse, error) {
	name, err := line("name", r.Name, 1, maxName)
	if err != nil {
		return nil, err
	}
	description, err := prose("description", r.Description, 0, maxDescription)
	if err != nil {
		return nil, err
	}
	if n := len(r.Members); n > maxGroupMembers {
		return nil, invalid("members", "the list has %d entries; at most %d are allowed", n, maxGroupMembers)
	}
	made := createdGroup{created: created{newID()}}
	written, err := s.answer(ctx, &made, func(v *view, a *action) error {
		id := made.ID
		a.name = "group.create"
		a.permission = "manage_groups"
		home, err := v.groupHome(r.SubscriptionId)
		if err != nil {
			return err
		}
		a.on = home
		a.target = group(id)
		a.called = name
		if err := v.need(ctx, home, a.permission); err != nil {
			return err
		}
		d := groupDoc{Name: name, Description: description, Subscription: r.SubscriptionId, Created: v.engine.Now}
		made.Group = d
		a.sentence = fmt.Sprintf("created the group “%s”", name)
		a.after = d
		if err := v.takeGroupName(a, name, id); err != nil {
			return err
		}
		a.document(at(0, put(groupKey(v.caller.Company, id), d)))
		a.relation(store.Create, group(id), "company", subject(v.company(), ""))
		if r.SubscriptionId != "" {
			a.relation(store.Create, group(id), "subscription", subject(subscription(r.SubscriptionId), ""))
		}
		if err := v.changeMembers(a, id, r.SubscriptionId, r.Members, nil); err != nil {
			return err
		}
		return v.planLicenses(ctx, a)
	})
	if err != nil {
		return nil, err
	}
	version, err := s.replica.ParseToken(written.WrittenAt.Token)
	out := made.Group.message(made.ID, version)
	out.Members = uint32(len(r.Members))
	return &portalv1.CreateGroupResponse{Group: out, WrittenAt: written.WrittenAt, Audit: written.Audit}, err
}

// createdGroup is the remembered answer of CreateGroup.
type createdGroup struct {
	created
	Group groupDoc `json:"group"`
}

// UpdateGroup changes the name and description of a group.
func (s *groupService) UpdateGroup(ctx context.Context, r *portalv1.UpdateGroupRequest) (*portalv1.Written, error) {
	var name, description string
	var err error
	if r.Name != nil {
		if name, err = line("name", *r.Name, 1, maxName); err != nil {
			return nil, err
		}
	}
	if r.Description != nil {
		if description, err = prose("description", *r.Description, 0, maxDescription); err != nil {
			return nil, err
		}
	}
	return s.act(ctx, func(v *view, a *action) error {
		a.name = "group.edit"
		a.permission = "manage"
		on, d, version, err := v.findGroup(r.Id)
		if err != nil {
			return err
		}
		a.on = on
		if err := v.need(ctx, on, a.permission); err != nil {
			return err
		}
		if r.IfVersion != 0 && store.Revision(r.IfVersion) != version {
			return conflict("another user has changed the group; its name is now “%s”", d.Name)
		}
		was := d
		if r.Name != nil {
			d.Name = name
		}
		if r.Description != nil {
			d.Description = description
		}
		a.unchanged = d == was
		if err := v.moveGroupName(a, r.Id, was.Name, d.Name); err != nil {
			return err
		}
		a.before = was
		a.after = d
		a.called = d.Name
		a.sentence = fmt.Sprintf("changed the group “%s”", was.Name)
		a.document(at(version, put(groupKey(v.caller.Company, r.Id), d)))
		return nil
	})
}

// DeleteGroup deletes a group that has no members and is not used anywhere.
func (s *groupService) DeleteGroup(ctx context.Context, r *portalv1.DeleteGroupRequest) (*portalv1.Written, error) {
	return s.act(ctx, func(v *view, a *action) error {
		a.name = "group.delete"
		a.permission = "manage"
		on, d, version, err := v.findGroup(r.Id)
		if err != nil {
			return err
		}
		a.on = on
		a.called = d.Name
		if err := v.need(ctx, on, a.permission); err != nil {
			return err
		}
		n, err := v.countMembers(r.Id)
		if err != nil {
			return err
		}
		if n > 0 {
			return ruleViolation("10", "the group “%s” has %s; remove them first", d.Name, humanize.Count(int(n), "member"))
		}
		if err := v.releaseGroup(a, on); err != nil {
			return err
		}
		return v.planDeleteGroup(a, r.Id, d, version)
	})
}

// bumpGroups writes the group graph, so that the action conflicts with all other changes
// of groups.
func (v *view) bumpGroups(a *action) error {
	var d groupGraphDoc
	key := groupGraphKey(v.caller.Company)
	version, err := v.document(key, &d)
	if err != nil {
		return err
	}
	d.Changes++
	a.document(at(version, put(key, d)))
	return nil
}

// ChangeMembers adds and removes members in one transaction.
func (s *groupService) ChangeMembers(ctx context.Context, r *portalv1.ChangeMembersRequest) (*portalv1.Written, error) {
	if err := nameMembers(r); err != nil {
		return nil, err
	}
	return s.act(ctx, func(v *view, a *action) error { return v.planChangeMembers(ctx, a, r) })
}

// nameMembers refuses a request that names no members, or too many.
func nameMembers(r *portalv1.ChangeMembersRequest) error {
	if n := len(r.Add) + len(r.Remove); n == 0 || n > maxGroupMembers {
		return invalid("add", "there are %d members to add and remove; 1 to %d are allowed", n, maxGroupMembers)
	}
	return nil
}

func (v *view) planChangeMembers(ctx context.Context, a *action, r *portalv1.ChangeMembersRequest) error {
	a.name = "group.members"
	a.permission = "manage"
	a.successors = r.Successors
	a.restores = r.RestoreRoles
	on, d, _, err := v.findGroup(r.Id)
	if err != nil {
		return err
	}
	a.on = on
	a.called = d.Name
	if err := v.need(ctx, on, a.permission); err != nil {
		return err
	}
	if err := v.changeMembers(a, r.Id, d.Subscription, r.Add, r.Remove); err != nil {
		return err
	}
	a.unchanged = len(a.tx.Updates) == 0
	removals, err := v.groupRemovals(a, on, r.Remove)
	if err != nil {
		return err
	}
	if err := v.planLicenses(ctx, a); err != nil {
		return err
	}
	return v.reportRemaining(ctx, a, on, removals...)
}

// groupRemovals returns the direct members that an action removes from a group. It refuses
// to remove an indirect member, who would stay. Removing a non-member succeeds, so that a
// request can be repeated.
//
// SCIM does not come here: a directory sees only direct members, and retries an error
// forever.
func (v *view) groupRemovals(a *action, on engine.Object, members []*portalv1.Member) ([]removal, error) {
	var removals []removal
	after := v.afterAction(a)
	for _, m := range members {
		who, err := v.memberSubject("remove", m, on.ID, store.Delete)
		if err != nil {
			return nil, err
		}
		direct, err := v.has(on, "direct_member", who)
		if err != nil {
			return nil, err
		}
		if direct {
			removals = append(removals, removal{who: who})
			continue
		}
		indirect, err := after.describeRoutes(who, on, func(as engine.Subject) bool { return as.Object == on })
		if err != nil {
			return nil, err
		}
		name := v.called(who.Object)
		if indirect != "" {
			return nil, ruleViolation("10", "%s is not a direct member of %s, but is included %s", name, v.called(on), indirect)
		}
		a.reportUnchanged(on, name+" is not a member of "+v.called(on))
	}
	return removals, nil
}

// changeMembers plans who is added to a group and removed from it. in is the subscription
// that the group belongs to; "": the company.
func (v *view) changeMembers(a *action, id, in string, add, remove []*portalv1.Member) error {
	seen := map[engine.Subject]bool{}
	var words []string
	changes := map[string][]string{}
	for _, list := range []struct {
		field   string
		members []*portalv1.Member
		op      store.Op
		word    string
	}{{"add", add, store.Create, "added"}, {"remove", remove, store.Delete, "removed"}} {
		for i, m := range list.members {
			field := fmt.Sprintf("%s[%d]", list.field, i)
			who, err := v.memberSubject(field, m, id, list.op)
			if err != nil {
				return err
			}
			if seen[who] {
				return invalid(field, "the member is listed twice; keep one")
			}
			seen[who] = true
			has, err := v.has(group(id), "direct_member", who)
			if err != nil {
				return err
			}
			if has == (list.op == store.Create) {
				continue
			}
			if who.Type == "group" && list.op == store.Create {
				if err := v.mayContain(id, in, who.ID); err != nil {
					return err
				}
			}
			if err := v.titleMoves(a, who, id, list.op); err != nil {
				return err
			}
			a.relation(list.op, group(id), "direct_member", who)
			changes[list.word] = append(changes[list.word], who.Object.String())
			words = append(words, list.word+" "+v.called(who.Object))
		}
	}
	if len(words) > 0 && a.sentence == "" {
		a.sentence = strings.Join(few(words), ", ") + fmt.Sprintf(" (group “%s”)", a.called)
		a.after = changes
	}
	return nil
}

// memberSubject is asSubject for a change to a group. It also accepts the removal of a
// member whose deletion is under way.
func (v *view) memberSubject(field string, m *portalv1.Member, id string, op store.Op) (engine.Subject, error) {
	who, err := v.asSubject(field, m)
	if refusal, ok := errors.AsType[*Error](err); ok && refusal.Code == NotFound && op == store.Delete {
		if member, err := v.has(group(id), "direct_member", who); err != nil || member {
			return who, err
		}
	}
	return who, err
}

// mayContain refuses to put a group into itself, and to put a group of a subscription
// into a group outside it. Otherwise the subscription's owner would decide who is in
// groups that they do not manage.
func (v *view) mayContain(id, in, child string) error {
	var d groupDoc
	if _, err := v.document(groupKey(v.caller.Company, child), &d); err != nil {
		return err
	}
	if d.Subscription != "" && d.Subscription != in {
		return ruleViolation("10", "the group “%s” belongs to %s, and can only be in other groups of that subscription", d.Name, v.called(subscription(d.Subscription)))
	}
	return v.noCycle(id, child)
}

// titleMoves deletes a job title that nobody has when it leaves its last group. When a
// title is added to a group, it makes the action depend on it, because the title may be
// deleted at the same time.
func (v *view) titleMoves(a *action, who engine.Subject, id string, op store.Op) error {
	if who.Type != "job_title" {
		return nil
	}
	s := titleState{id: who.ID}
	var err error
	if s.version, err = v.document(titleKey(v.caller.Company, s.id), &s.doc); err != nil {
		return err
	}
	if op == store.Create || s.doc.Holders > 0 {
		a.requireVersion(titleKey(v.caller.Company, s.id), s.version)
		return nil
	}
	in, err := collect(v.resources(who, "group", "direct_member"))
	if err != nil || len(in) != 1 || in[0] != id {
		return err
	}
	if s.named, err = v.document(groupNameKey(v.caller.Company, s.doc.Name), &s.claim); err != nil {
		return err
	}
	v.titles(a).ends(&s)
	return nil
}

// noCycle refuses to put a group into one of its own members, directly or not, and names
// the groups in between (rule 10). It relies on the version of the group graph.
func (v *view) noCycle(into, child string) error {
	if into == child {
		return ruleViolation("10", "a group cannot contain itself: %s", v.cyclePath([]string{into, into}))
	}
	// Search from the child down to everything that it contains.
	from := map[string]string{child: ""}
	queue := []string{child}
	for len(queue) > 0 {
		g := queue[0]
		queue = queue[1:]
		for id, err := range v.subjects(group(g), "direct_member", "group", "member") {
			if err != nil {
				return err
			}
			if _, known := from[id]; known {
				continue
			}
			from[id] = g
			if id != into {
				queue = append(queue, id)
				continue
			}
			path := []string{into}
			for at := into; at != ""; at = from[at] {
				path = append(path, at)
			}
			path = slices.Compact(path)
			return ruleViolation("10", "this would create a cycle of groups: %s in %s", v.cyclePath(path), v.cyclePath([]string{into}))
		}
	}
	return nil
}
