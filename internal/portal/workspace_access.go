package portal

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/format/normalize"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// holding is a role that somebody has on a workspace.
type holding struct {
	who  engine.Subject
	role string
}

// holdings returns who has which role on a workspace, the highest first.
func (v *view) holdings(on engine.Object) ([]holding, error) {
	var out []holding
	for _, role := range workspaceRoles[on.Type] {
		for _, kind := range []engine.Subject{subject(user(""), ""), subject(group(""), "member")} {
			for id, err := range v.subjects(on, role, kind.Type, kind.Relation) {
				if err != nil {
					return nil, err
				}
				kind.ID = id
				out = append(out, holding{kind, role})
			}
		}
	}
	return out, nil
}

// includedOwners returns the owners among a workspace's holdings, without those whose role is only
// retained.
func (v *view) includedOwners(sub string, all []holding) ([]engine.Subject, error) {
	var owners []engine.Subject
	for _, h := range all {
		if h.role != roleOwner {
			continue
		}
		in, err := v.belongsTo(sub, h.who)
		if err != nil {
			return nil, err
		}
		if in {
			owners = append(owners, h.who)
		}
	}
	return owners, nil
}

// effective returns the role that counts for a user on a workspace (rule 9), and who
// gives it: the highest of the user's own role and those of their groups. roles are those
// of the workspace. If the user's own role and a group's are equal, the group's counts,
// because removing the user's own would change nothing.
func (v *view) effective(on engine.Object, who engine.Subject, roles map[engine.Subject]string) (string, engine.Subject, error) {
	in, err := v.belongings(who.ID)
	if err != nil {
		return "", engine.Subject{}, err
	}
	for _, role := range workspaceRoles[on.Type] {
		for i := len(in) - 1; i >= 0; i-- { // the user is the first
			if roles[in[i].as] == role {
				return role, in[i].as, nil
			}
		}
	}
	return "", engine.Subject{}, nil
}

// ListAccess returns who has a role on a workspace, and who else can read it.
func (s *workspaceService) ListAccess(ctx context.Context, r *portalv1.ListAccessRequest) (*portalv1.ListAccessResponse, error) {
	v, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	on, d, _, err := v.findWorkspace(r.Id)
	if err != nil {
		return nil, err
	}
	if err := v.needEvenIfEnded(ctx, on, "read"); err != nil {
		return nil, err
	}
	since, err := v.historySince(d.Created)
	if err != nil {
		return nil, err
	}
	resp := &portalv1.ListAccessResponse{ReadAt: v.token(), HistorySince: timestamppb.New(since)}
	resp.Allowed, err = v.accessPowers(ctx, on)
	if err != nil {
		return nil, err
	}
	powers := slices.Contains(resp.Allowed, "remove_user")
	if len(resp.Allowed) > 0 {
		for _, role := range workspaceRoles[on.Type] {
			if role != roleOwner || powers {
				resp.Roles = append(resp.Roles, role)
			}
		}
	}
	all, err := v.holdings(on)
	if err != nil {
		return nil, err
	}
	owners, err := v.includedOwners(d.Subscription, all)
	if err != nil {
		return nil, err
	}
	roles := map[engine.Subject]string{}
	for _, h := range all {
		roles[h.who] = h.role
	}
	for _, h := range all {
		m, err := v.member(h.who)
		if err != nil {
			return nil, err
		}
		entry := &portalv1.AccessEntry{Member: m, Role: h.role, EffectiveRole: h.role}
		if err := v.howEntryWorks(entry, on, d.Subscription, h.who, roles); err != nil {
			return nil, err
		}
		if h.role != roleOwner || (powers && !lastOwner(h.who, owners, all)) {
			for _, permission := range []string{"change_user_role", "remove_user"} {
				if slices.Contains(resp.Allowed, permission) {
					entry.Allowed = append(entry.Allowed, permission)
				}
			}
		}
		resp.Entries = append(resp.Entries, entry)
	}
	resp.Inherited, err = v.inherited(subscription(d.Subscription))
	return resp, err
}

// accessPowers returns what a caller who may list the roles on a workspace may do with them.
func (v *view) accessPowers(ctx context.Context, on engine.Object) ([]string, error) {
	ended, err := v.hasEnded(on)
	if err != nil {
		return nil, err
	}
	if ended { // then the caller is an administrator
		return []string{"change_user_role", "remove_user"}, nil
	}
	return v.allowed(ctx, on, "share", "change_user_role", "remove_user")
}

// lastOwner reports whether a workspace depends on one of its owners (rule 12). A retained owner
// can stand in only for another retained one.
func lastOwner(who engine.Subject, included []engine.Subject, all []holding) bool {
	if slices.Contains(included, who) {
		return len(included) == 1
	}
	return !slices.ContainsFunc(all, func(h holding) bool { return h.role == roleOwner && h.who != who })
}

// howEntryWorks fills in whether a role takes effect, and which role counts.
func (v *view) howEntryWorks(entry *portalv1.AccessEntry, on engine.Object, sub string, who engine.Subject, roles map[engine.Subject]string) error {
	in, err := v.belongsTo(sub, who)
	if err != nil {
		return err
	}
	ended, err := v.hasEnded(subscription(sub))
	entry.Works = in && entry.Member.Active && !ended
	if err != nil || who.Type != "user" {
		return err
	}
	role, by, err := v.effective(on, who, roles)
	if err != nil || by.Type != "group" || role == entry.Role {
		return err
	}
	entry.EffectiveRole = role
	entry.Through, err = v.member(by)
	return err
}

// rolesAbove returns the roles that give rights on every workspace of a subscription, the
// highest first.
func (v *view) rolesAbove(sub engine.Object) []permissionOn {
	return []permissionOn{{v.company(), "administrator"}, {sub, roleOwner}, {sub, roleViewer}}
}

// inherited returns the active people whose rights on a workspace come from the
// subscription or the company, each with the reason.
func (v *view) inherited(sub engine.Object) ([]*portalv1.AccessEntry, error) {
	ended, err := v.hasEnded(sub)
	if err != nil || ended {
		return nil, err
	}
	var out []*portalv1.AccessEntry
	seen := map[engine.Subject]bool{} // people with several reasons are listed with the highest
	for _, from := range v.rolesAbove(sub) {
		for _, kind := range []engine.Subject{subject(user(""), ""), subject(group(""), "member")} {
			for id, err := range v.subjects(from.on, from.permission, kind.Type, kind.Relation) {
				if err != nil {
					return nil, err
				}
				kind.ID = id
				m, err := v.member(kind)
				if err != nil {
					return nil, err
				}
				if !m.Active || seen[kind] {
					continue
				}
				seen[kind] = true
				rel := engine.Relationship{Resource: from.on, Relation: from.permission, Subject: kind}
				out = append(out, &portalv1.AccessEntry{Member: m, Role: from.permission, EffectiveRole: from.permission, Works: true, Inherited: v.sentence(rel)})
			}
		}
	}
	return out, nil
}

// Limits of a search while the user types.
const (
	defaultCandidates = 10
	maxCandidates     = 50
)

func candidatesSize(n uint32) (int, error) {
	switch {
	case n == 0:
		return defaultCandidates, nil
	case n > maxCandidates:
		return 0, invalid("limit", "%d exceeds the maximum of %d results", n, maxCandidates)
	}
	return int(n), nil
}

// SearchCandidates finds people and groups of the subscription (rule 13).
func (s *workspaceService) SearchCandidates(ctx context.Context, r *portalv1.SearchCandidatesRequest) (*portalv1.SearchCandidatesResponse, error) {
	limit, err := candidatesSize(r.Limit)
	if err != nil {
		return nil, err
	}
	l, err := s.list(ctx)
	if err != nil {
		return nil, err
	}
	defer l.close()
	on, d, _, err := l.findWorkspace(r.Id)
	if err != nil {
		return nil, err
	}
	if err := l.need(ctx, on, "share"); err != nil {
		return nil, err
	}
	resp := &portalv1.SearchCandidatesResponse{ReadAt: l.token()}
	sub := subscription(d.Subscription)
	search := normalize.Fold(strings.TrimSpace(r.Search))
	if resp.Members, err = l.candidateGroups(sub, search, limit); err != nil {
		return nil, err
	}
	wide, err := l.may(ctx, sub, "include_user")
	if err != nil {
		return nil, err
	}
	if wide && search != "" {
		if resp.Outside, err = l.otherGroups(ctx, sub, search, limit); err != nil {
			return nil, err
		}
	}
	for _, row := range l.matching(search) {
		in, err := l.can(ctx, row.id, sub, "member")
		if err != nil {
			return nil, err
		}
		m := &portalv1.Member{Member: &portalv1.Member_User{User: row.id}, Name: row.doc.name(), Email: row.doc.Email, Active: !row.deactivated}
		switch {
		case in && len(resp.Members) < limit:
			resp.Members = append(resp.Members, m)
		case !in && wide && m.Active && search != "" && len(resp.Outside) < limit:
			resp.Outside = append(resp.Outside, m)
		}
		if len(resp.Members) == limit {
			break
		}
	}
	return resp, nil
}

// otherGroups returns the groups of the company that a search finds and that are not in a
// subscription yet.
func (l *listing) otherGroups(ctx context.Context, sub engine.Object, search string, limit int) ([]*portalv1.Member, error) {
	rows, err := l.findGroups(ctx, search, func(id string, d *groupDoc) (bool, error) {
		in, err := l.ofSubscription(sub, id)
		return !in && d.Subscription == "", err
	})
	if err != nil {
		return nil, err
	}
	return l.members(rows, &portalv1.Paging{Size: uint32(limit)})
}

// matching returns the people of the company that a search finds, by name.
func (l *listing) matching(search string) []*personRow {
	var rows []sorted[*personRow]
	for id, row := range l.listIndex.people[l.caller.Company] {
		if !row.deactivated && matchesWords(row.search, search) {
			rows = append(rows, sorted[*personRow]{nearest(search, row.byName, normalize.Fold(row.doc.Email)), id, row})
		}
	}
	slices.SortFunc(rows, func(a, b sorted[*personRow]) int {
		if c := strings.Compare(a.key, b.key); c != 0 {
			return c
		}
		return strings.Compare(a.id, b.id)
	})
	out := make([]*personRow, len(rows))
	for i, r := range rows {
		out[i] = r.row
	}
	return out
}

// ofSubscription reports whether a group may have a role in a subscription: it is
// included, or one of its own.
func (v *view) ofSubscription(sub engine.Object, groupID string) (bool, error) {
	for _, relation := range []string{"participant", roleViewer} {
		if has, err := v.has(sub, relation, subject(group(groupID), "member")); err != nil || has {
			return has, err
		}
	}
	return v.has(group(groupID), "subscription", subject(sub, ""))
}

// candidateGroups returns the groups of a subscription whose name a search finds.
func (v *view) candidateGroups(sub engine.Object, search string, limit int) ([]*portalv1.Member, error) {
	found := map[string]bool{}
	for _, relation := range []string{"participant", roleViewer} {
		for id, err := range v.subjects(sub, relation, "group", "member") {
			if err != nil {
				return nil, err
			}
			found[id] = true
		}
	}
	for id, err := range v.resources(subject(sub, ""), "group", "subscription") {
		if err != nil {
			return nil, err
		}
		found[id] = true
	}
	var out []*portalv1.Member
	for id := range found {
		m, err := v.member(subject(group(id), "member"))
		if err != nil {
			return nil, err
		}
		if matchesWords(normalize.Fold(m.Name), search) {
			out = append(out, m)
		}
	}
	slices.SortFunc(out, func(a, b *portalv1.Member) int {
		return strings.Compare(nearest(search, normalize.Fold(a.Name), ""), nearest(search, normalize.Fold(b.Name), ""))
	})
	return out[:min(len(out), limit)], nil
}
