package portal

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/errtype"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// scimMembers is how many members one transaction adds and removes. A directory may
// change more at once; that takes several transactions.
const scimMembers = 500

// DirectoryGroup is a group of the company as its directory sees it. The directory neither
// sees nor changes groups of subscriptions, which belong to the subscriptions' owners.
type DirectoryGroup struct {
	ID, Name, ExternalID string
	Members              []DirectoryMember // people and groups, in the order of their ids; not the holders of job titles
	Created              time.Time
}

// DirectoryMember is who is in a group.
type DirectoryMember struct {
	ID    string
	Group bool // the member is a group, not a user
}

func (m DirectoryMember) member() *portalv1.Member {
	if m.Group {
		return &portalv1.Member{Member: &portalv1.Member_Group{Group: m.ID}}
	}
	return &portalv1.Member{Member: &portalv1.Member_User{User: m.ID}}
}

func compareMembers(a, b DirectoryMember) int { return strings.Compare(a.ID, b.ID) }

// Called returns the names of members, by id.
func (r *Directory) Called(ctx context.Context, members []DirectoryMember) (map[string]string, error) {
	v, err := r.portal.read(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	out := make(map[string]string, len(members))
	for _, m := range members {
		if !m.Group {
			out[m.ID] = v.person(m.ID)
			continue
		}
		var d groupDoc
		if _, err := v.document(groupKey(v.caller.Company, m.ID), &d); err != nil {
			return nil, err
		}
		out[m.ID] = d.Name
	}
	return out, nil
}

// Member returns the user or group of an id.
func (r *Directory) Member(ctx context.Context, id string) (DirectoryMember, error) {
	v, err := r.portal.read(ctx)
	if err != nil {
		return DirectoryMember{}, err
	}
	defer v.close()
	if engine.CheckObjectID(id) == nil {
		for _, isGroup := range []bool{false, true} {
			key := userKey(v.caller.Company, id)
			if isGroup {
				key = groupKey(v.caller.Company, id)
			}
			if _, there, err := v.snap.Document(key); err != nil || there {
				return DirectoryMember{id, isGroup}, err
			}
		}
	}
	return DirectoryMember{}, invalid("members", "there is neither a user nor a group %.64q", id)
}

// DirectoryGroupQuery selects groups; empty fields select all.
type DirectoryGroupQuery struct {
	ID, Name, ExternalID string // exact matches; Name ignores case
	Also                 func(*DirectoryGroup) bool
	Members              bool // groups come with their members
}

// Groups returns the groups that a query selects, in the order of their ids, without
// the first skip, and how many there are.
func (r *Directory) Groups(ctx context.Context, q DirectoryGroupQuery, skip, most int) (page []*DirectoryGroup, total int, err error) {
	v, err := r.portal.acknowledged(ctx)
	if err != nil {
		return nil, 0, err
	}
	defer v.close()
	if err := v.reads(ctx, "group.list", permissionOn{v.company(), "manage_groups"}); err != nil {
		return nil, 0, err
	}
	for doc, err := range v.snap.Documents(ctx, groupKey(v.caller.Company, ""), "") {
		if err != nil {
			return nil, 0, err
		}
		var d groupDoc
		if err := decode(doc, &d); err != nil {
			return nil, 0, err
		}
		_, _, id := splitKey(doc.Key)
		if d.Subscription != "" || d.Removed || (q.ID != "" && q.ID != id) || (q.Name != "" && !strings.EqualFold(q.Name, d.Name)) ||
			(q.ExternalID != "" && q.ExternalID != d.ExternalID) {
			continue
		}
		g := &DirectoryGroup{ID: id, Name: d.Name, ExternalID: d.ExternalID, Created: d.Created}
		if q.Members {
			if g.Members, err = v.directoryMembers(id); err != nil {
				return nil, 0, err
			}
		}
		if !q.Also(g) {
			continue
		}
		if total >= skip && len(page) < most {
			page = append(page, g)
		}
		total++
	}
	return page, total, nil
}

func (v *view) directoryMembers(id string) ([]DirectoryMember, error) {
	var out []DirectoryMember
	for _, kind := range groupKinds[:2] {
		ids, err := collect(v.subjects(group(id), "direct_member", kind.Type, kind.Relation))
		if err != nil {
			return nil, err
		}
		for _, id := range ids {
			out = append(out, DirectoryMember{ID: id, Group: kind.Type == "group"})
		}
	}
	slices.SortFunc(out, compareMembers)
	return out, nil
}

// directoryGroup reads a group that the directory sees.
func (v *view) directoryGroup(id string) (*DirectoryGroup, groupDoc, store.Revision, error) {
	var d groupDoc
	if engine.CheckObjectID(id) != nil {
		return nil, d, 0, notFound("group", id)
	}
	version, err := v.document(groupKey(v.caller.Company, id), &d)
	if err == nil && (version == 0 || d.Subscription != "" || d.Removed) {
		err = notFound("group", id)
	}
	if err != nil {
		return nil, d, 0, err
	}
	g := &DirectoryGroup{ID: id, Name: d.Name, ExternalID: d.ExternalID, Created: d.Created}
	g.Members, err = v.directoryMembers(id)
	return g, d, version, err
}

// Group returns one group with its members.
func (r *Directory) Group(ctx context.Context, id string) (*DirectoryGroup, error) {
	v, err := r.portal.acknowledged(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	if err := v.reads(ctx, "group.get", permissionOn{v.company(), "manage_groups"}); err != nil {
		return nil, err
	}
	g, _, _, err := v.directoryGroup(id)
	return g, err
}

// CreateGroup creates a group. It inherits nothing from a deleted group of that name.
func (r *Directory) CreateGroup(ctx context.Context, g DirectoryGroup) (*DirectoryGroup, error) {
	name, external, err := g.clean()
	if err != nil {
		return nil, err
	}
	if err := r.portal.freeClaims(ctx, groupNameKey(CallerOf(ctx).Company, name)); err != nil {
		return nil, err
	}
	id := newID()
	_, err = r.portal.act(ctx, func(v *view, a *action) error {
		a.target = group(id)
		a.called = name
		a.sentence = fmt.Sprintf("created the group “%s”", name)
		if err := v.begin(ctx, a, "group.create", v.company(), "manage_groups"); err != nil {
			return err
		}
		if err := v.takeGroupName(a, name, id); err != nil {
			return err
		}
		d := groupDoc{Name: name, ExternalID: external, Created: v.engine.Now}
		a.after = d
		a.relation(store.Create, group(id), "company", subject(v.company(), ""))
		a.document(at(0, put(groupKey(v.caller.Company, id), d)))
		return v.bumpGroups(a)
	})
	if err != nil {
		return nil, err
	}
	if len(g.Members) == 0 {
		return r.Group(ctx, id)
	}
	made, err := r.ChangeGroup(ctx, id, nil, func(now *DirectoryGroup) error {
		now.Members = g.Members
		return nil
	})
	if errtype.Is[*Error](err) { // then the group was not created at all
		if undo := r.RemoveGroup(ctx, id, nil); undo != nil {
			return nil, undo
		}
	}
	return made, err
}

func (g *DirectoryGroup) clean() (name, external string, err error) {
	if name, err = line("name", g.Name, 1, maxName); err != nil {
		return "", "", err
	}
	external, err = line("external_id", g.ExternalID, 0, maxEmail)
	return name, external, err
}

// ChangeGroup changes a group as change says. change may be called several times, each
// time with the current group; what it adds and removes must not depend on that. check
// (nil: none) may refuse the change, given the group before it. If there are too few licenses,
// the members who need none are changed despite the error.
func (r *Directory) ChangeGroup(ctx context.Context, id string, check, change func(*DirectoryGroup) error) (*DirectoryGroup, error) {
	err := r.changeGroup(ctx, id, check, func(_ *view, now *DirectoryGroup) (*DirectoryGroup, error) { return now.changed(change) })
	if refusal, ok := errors.AsType[*Error](err); ok && refusal.full != "" {
		err = r.changeWithinLicenses(ctx, id, change, refusal)
	}
	if err != nil {
		return nil, err
	}
	return r.Group(ctx, id)
}

// changed returns a changed copy of a group.
func (g *DirectoryGroup) changed(change func(*DirectoryGroup) error) (*DirectoryGroup, error) {
	want := *g
	want.Members = slices.Clone(g.Members)
	return &want, change(&want)
}

// changeGroup makes a group what wanted returns, in as many transactions as that takes.
func (r *Directory) changeGroup(ctx context.Context, id string, check func(*DirectoryGroup) error, wanted func(*view, *DirectoryGroup) (*DirectoryGroup, error)) error {
	for more := true; more; check = nil {
		_, err := r.portal.act(ctx, func(v *view, a *action) error {
			if err := v.begin(ctx, a, "group.edit", v.company(), "manage_groups"); err != nil {
				return err
			}
			now, d, version, err := v.directoryGroup(id)
			if err != nil {
				return err
			}
			if check != nil {
				if err := check(now); err != nil {
					return err
				}
			}
			a.target = group(id)
			a.called = d.Name
			want, err := wanted(v, now)
			if err != nil {
				return err
			}
			more, err = v.planUpdateGroup(ctx, a, now, want, d, version)
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// planUpdateGroup plans to make a group what the directory says, and reports whether more
// members change than one transaction can hold.
func (v *view) planUpdateGroup(ctx context.Context, a *action, now, want *DirectoryGroup, d groupDoc, version store.Revision) (more bool, err error) {
	was := d
	if d.Name, d.ExternalID, err = want.clean(); err != nil {
		return false, err
	}
	remove := membersBut(now.Members, want.Members)
	add, err := v.withoutDeleted(membersBut(want.Members, now.Members))
	if err != nil {
		return false, err
	}
	more = len(add)+len(remove) > scimMembers
	if more {
		add, err = v.returnsFirst(ctx, add)
		if err != nil {
			return false, err
		}
	}
	remove = remove[:min(len(remove), scimMembers)]
	add = add[:min(len(add), scimMembers-len(remove))]
	if err := v.changeMembers(a, now.ID, "", add, remove); err != nil {
		return false, err
	}
	if d != was {
		if err := v.moveGroupName(a, now.ID, was.Name, d.Name); err != nil {
			return false, err
		}
		if a.sentence != "" {
			a.sentence = "; " + a.sentence
		}
		a.sentence = fmt.Sprintf("changed the group “%s”", was.Name) + a.sentence
		a.before = was
		a.after = map[string]any{"group": d, "members": a.after}
		a.document(at(version, put(groupKey(v.caller.Company, now.ID), d)))
	}
	a.unchanged = a.sentence == ""
	if a.unchanged {
		return false, nil
	}
	return more, v.planLicenses(ctx, a)
}

// membersBut returns the members that are not among others, each once.
func membersBut(members, others []DirectoryMember) []*portalv1.Member {
	seen := make(map[DirectoryMember]bool, len(others))
	for _, m := range others {
		seen[m] = true
	}
	var out []*portalv1.Member
	for _, m := range members {
		if !seen[m] {
			seen[m] = true
			out = append(out, m.member())
		}
	}
	return out
}

// withoutDeleted leaves out deleted users, whom a directory may go on listing as members.
func (v *view) withoutDeleted(members []*portalv1.Member) ([]*portalv1.Member, error) {
	var out []*portalv1.Member
	for _, m := range members {
		deleted, err := v.deleted(m.GetUser())
		if err != nil {
			return nil, err
		}
		if !deleted {
			out = append(out, m)
		}
	}
	return out, nil
}

// RemoveGroup deletes a group with its memberships and roles, unless check refuses.
func (r *Directory) RemoveGroup(ctx context.Context, id string, check func(*DirectoryGroup) error) error {
	if _, err := r.ChangeGroup(ctx, id, check, func(g *DirectoryGroup) error {
		g.Members = nil
		return nil
	}); err != nil {
		return err
	}
	return r.portal.deleteGroup(ctx, id)
}
