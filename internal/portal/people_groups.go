package portal

import (
	"context"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// countGroups makes the service and role of a filter match access through groups too.
func (v *view) countGroups(ctx context.Context, f *peopleFilter) error {
	if f.role == roleOwner || (!f.in && f.role != roleViewer) {
		return nil // groups cannot change the result
	}
	subs, err := v.bought()
	if err != nil {
		return err
	}
	f.grouped = map[string]bool{}
	for _, sub := range subs {
		if f.in && sub.id != f.sub {
			continue
		}
		roles, err := v.rolesThroughGroups(ctx, sub.id)
		if err != nil {
			return err
		}
		for id, role := range roles {
			if f.role != roleViewer || role == roleViewer {
				f.grouped[id] = true
			}
		}
	}
	return nil
}

// userQuery is a request for a list or an export of users.
type userQuery interface {
	GetService() portalv1.Service
	GetRole() string
	GetIndirect() bool
	GetDirectOnly() bool
}

// countsGroups reports whether a request counts access through groups. One for a service's
// users does so unasked, because with a directory nearly everybody is included that way.
func countsGroups(r userQuery) bool {
	return !r.GetDirectOnly() && (r.GetIndirect() || r.GetService() != portalv1.Service_SERVICE_UNSPECIFIED || r.GetRole() == roleViewer)
}
