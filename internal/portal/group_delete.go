package portal

import (
	"context"
	"fmt"

	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// groupUses are the relations that can hold a group.
var groupUses = []typeRelation{
	{"subscription", "participant"}, {"subscription", roleViewer}, {"model", roleEditor}, {"model", roleContributor},
	{"project", roleDeveloper}, {"diagram", "audience"}, {"group", "direct_member"},
}

// deleteGroup removes the members of a group, then its roles, then the group. After a
// failure the group still exists and can be deleted again. It checks no permission.
func (p *Portal) deleteGroup(ctx context.Context, id string) error {
	return p.actUntilDone(ctx, func(v *view, a *action) error {
		var d groupDoc
		version, err := v.document(groupKey(v.caller.Company, id), &d)
		v.followUp(a, "group.clear", group(id))
		a.unchanged = version == 0
		if a.unchanged {
			return err
		}
		a.called = d.Name
		err = v.planEmptyGroup(a, id)
		if err == nil && len(a.tx.Updates) == 0 {
			a.sentence = fmt.Sprintf("removed the roles of the group “%s”", d.Name)
			err = v.planRemoveSubject(a, subject(group(id), "member"), groupUses)
		}
		if err != nil {
			return err
		}
		if len(a.tx.Updates) > 0 {
			return v.planLicenses(ctx, a)
		}
		a.name = "group.delete"
		return v.planDeleteGroup(a, id, d, version)
	})
}

// planEmptyGroup plans to remove as many members as one transaction allows.
func (v *view) planEmptyGroup(a *action, id string) error {
	var members []*portalv1.Member
	for _, who := range groupKinds {
		for member, err := range v.subjects(group(id), "direct_member", who.Type, who.Relation) {
			if err != nil {
				return err
			}
			if len(members) == scimMembers {
				break
			}
			who.ID = member
			m, err := v.member(who)
			if err != nil {
				return err
			}
			members = append(members, m)
		}
	}
	return v.changeMembers(a, id, "", nil, members)
}

// planDeleteGroup plans to delete a group that is empty and unused.
func (v *view) planDeleteGroup(a *action, id string, d groupDoc, version store.Revision) error {
	a.sentence = fmt.Sprintf("deleted the group “%s”", d.Name)
	a.before = d
	a.removeAll(group(id))
	a.tx.Preconditions = append(a.tx.Preconditions, store.Precondition{Filter: store.Filter{ResourceType: "group", ResourceID: id, Relation: "direct_member"}})
	a.document(at(version, drop(groupKey(v.caller.Company, id))))
	if err := v.releaseGroupName(a, d.Name); err != nil {
		return err
	}
	// This also fails if another change gives the group a role at the same time.
	return v.bumpGroups(a)
}
