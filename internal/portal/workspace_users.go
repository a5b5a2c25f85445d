package portal

import (
	"context"
	"slices"
	"sync"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
)

// countedRelationships are those on which the number of a workspace's users depends.
var countedRelationships = store.Select(
	store.Filter{ResourceType: "company", Relation: "deactivated"},
	store.Filter{ResourceType: "group", Relation: "direct_member"},
	store.Filter{ResourceType: "job_title", Relation: "holder"},
	store.Filter{ResourceType: "subscription", Relation: "participant"},
	store.Filter{ResourceType: "model"},
	store.Filter{ResourceType: "project"},
)

// cachedUserCount is countUsersWithRole for lists, whose cost should not depend on the size of
// groups.
func (l *listing) cachedUserCount(ctx context.Context, on engine.Object) (uint32, error) {
	entry, _ := l.listIndex.userCounts.LoadOrStore(l.caller.Company, &sync.Map{})
	counts, _ := entry.(*sync.Map)
	cached, _ := counts.Load(on)
	if count, ok := cached.(uint32); ok {
		return count, nil
	}
	count, err := l.countUsersWithRole(ctx, on)
	if err == nil {
		counts.Store(on, count)
	}
	return count, err
}

// invalidateUserCounts discards the counts of the companies that own the changed objects.
func (d *listIndex) invalidateUserCounts(v *view, changed map[engine.Object]bool) error {
	for on := range changed {
		of, err := v.owningCompany(on)
		if err != nil {
			return err
		}
		if of == "" { // deleted, so it may have belonged to any company
			d.userCounts.Clear()
			return nil
		}
		d.userCounts.Delete(of)
	}
	return nil
}

// owningCompany returns the company of an object other than a user or diagram; "" if it is deleted.
func (v *view) owningCompany(on engine.Object) (string, error) {
	switch on.Type {
	case "company":
		return on.ID, nil
	case "subscription":
		return v.companyOf(on.ID)
	case "model", "project":
		sub, err := v.single(on, "subscription", "subscription")
		if err != nil {
			return "", err
		}
		return v.companyOf(sub)
	}
	return v.single(on, "company", "company")
}

// countUsersWithRole counts the active users who have a role on a workspace, directly or
// through groups. Retained roles do not count.
func (v *view) countUsersWithRole(ctx context.Context, on engine.Object) (uint32, error) {
	all, err := v.holdings(on)
	if err != nil {
		return 0, err
	}
	sub, err := v.single(on, "subscription", "subscription")
	if err != nil {
		return 0, err
	}
	direct := map[string]bool{}
	sets := []map[string]bool{direct}
	for _, h := range all {
		if h.who.Type == "group" {
			members, err := v.activeMembersOf(ctx, h.who.ID)
			if err != nil {
				return 0, err
			}
			sets = append(sets, members)
			continue
		}
		works, err := v.worksIn(sub, h.who.ID)
		if err != nil {
			return 0, err
		}
		if works {
			direct[h.who.ID] = true
		}
	}
	return uint32(unionSize(sets)), nil
}

// unionSize does not visit the largest set, which is often the whole company.
func unionSize(sets []map[string]bool) int {
	slices.SortFunc(sets, func(a, b map[string]bool) int { return len(b) - len(a) })
	others := map[string]bool{}
	for _, set := range sets[1:] {
		for id := range set {
			if !sets[0][id] {
				others[id] = true
			}
		}
	}
	return len(sets[0]) + len(others)
}

// activeMembersOf returns the active users of a group and its nested groups. The view
// caches them, because the workspaces of a list share groups.
func (v *view) activeMembersOf(ctx context.Context, id string) (map[string]bool, error) {
	if users, ok := v.activeMembers[id]; ok {
		return users, nil
	}
	users, err := (&licenseCount{view: v, action: &action{}}).users(ctx, []string{id})
	if err != nil {
		return nil, err
	}
	for userID := range users {
		active, err := v.active(userID)
		if err != nil {
			return nil, err
		}
		if !active {
			delete(users, userID)
		}
	}
	if v.activeMembers == nil {
		v.activeMembers = map[string]map[string]bool{}
	}
	v.activeMembers[id] = users
	return users, nil
}
