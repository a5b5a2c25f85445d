package portal

import (
	"context"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/internal/format/normalize"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// maxListedRoles is how many retained roles are listed for one user.
const maxListedRoles = 50

// ListRetainedRoles returns the users who have retained roles in a subscription, by name.
func (s *subscriptionService) ListRetainedRoles(ctx context.Context, r *portalv1.ListRetainedRolesRequest) (*portalv1.ListRetainedRolesResponse, error) {
	l, err := s.list(ctx)
	if err != nil {
		return nil, err
	}
	defer l.close()
	if _, _, err := l.findSubscription(r.Id); err != nil {
		return nil, err
	}
	if err := l.needEvenIfEnded(ctx, subscription(r.Id), "list_users"); err != nil {
		return nil, err
	}
	rows, err := l.retainedUsers(ctx, r.Id, normalize.Fold(r.Search))
	if err != nil {
		return nil, err
	}
	page, next, err := cut(rows, r.Paging, false)
	if err != nil {
		return nil, err
	}
	resp := &portalv1.ListRetainedRolesResponse{Page: l.page(next, len(rows))}
	for _, row := range page {
		u, err := l.retainedUser(row)
		if err != nil {
			return nil, err
		}
		resp.Users = append(resp.Users, u)
	}
	return resp, nil
}

func (l *listing) retainedUsers(ctx context.Context, sub, search string) ([]sorted[*leaving], error) {
	var rows []sorted[*leaving]
	prefix := retentionKey(l.caller.Company, sub, "")
	for doc, err := range l.snap.Documents(ctx, prefix, "") {
		if err != nil {
			return nil, err
		}
		p := l.listIndex.people[l.caller.Company][doc.Key[len(prefix):]]
		if p == nil || !matchesWords(p.search, search) {
			continue
		}
		row, err := l.leaving(leaver{sub, subject(user(p.id), "")})
		if err != nil {
			return nil, err
		}
		in, err := l.belongsTo(sub, row.who)
		if err != nil {
			return nil, err
		}
		if !in && len(row.roles) > 0 && l.unexpired(row.retention.retentionDoc) {
			rows = append(rows, sorted[*leaving]{p.byName, p.id, row})
		}
	}
	return rows, nil
}

func (v *view) retainedUser(l *leaving) (*portalv1.RetainedUser, error) {
	m, err := v.member(l.who)
	if err != nil {
		return nil, err
	}
	u := &portalv1.RetainedUser{Member: m, ExpiresAt: timestamppb.New(l.retention.Expires), RoleCount: uint64(len(l.roles))}
	for _, h := range l.roles[:min(len(l.roles), maxListedRoles)] {
		var d workspaceDoc
		if _, err := v.document(workspaceKey(v.caller.Company, h.on.ID), &d); err != nil {
			return nil, err
		}
		u.Roles = append(u.Roles, &portalv1.RetainedRole{WorkspaceId: h.on.ID, WorkspaceName: d.Name, Role: h.role})
	}
	return u, nil
}
