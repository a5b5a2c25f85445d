package rpc

import (
	"context"
	"strings"

	"github.com/pemba-authz/pemba/internal/backend"
)

// Role is server.Role, which documents the values.
type Role uint8

const (
	RoleNone Role = iota
	RoleCheck
	RoleRead
	RoleWrite
	RoleAdmin
)

// RoleNames is indexed by Role.
var RoleNames = [...]string{"none", "check", "read", "write", "admin"}

func (r Role) String() string { return RoleNames[r] }

func needs(method string) Role { return PolicyOf(method).Role }

// LeastRole is the role that a caller needs before its request is read. If that is less than Role,
// the request must be a dry run.
func (p Policy) LeastRole() Role {
	if p.Has(HasDryRun) {
		return RoleRead
	}
	return p.Role
}

// IsDryRun reports whether a request of a write asks only for its plan.
func (p Policy) IsDryRun(req any) bool {
	r, ok := req.(interface{ GetDryRun() bool })
	return ok && p.Has(HasDryRun) && r.GetDryRun()
}

// PortalPrefix begins the methods of the Customer Portal.
const PortalPrefix = "/pemba.portal.v1."

// IsPortal reports whether a method belongs to the Customer Portal.
func IsPortal(method string) bool { return strings.HasPrefix(method, PortalPrefix) }

// evaluates reports whether the call of ctx evaluates permissions.
func evaluates(ctx context.Context) bool {
	c := backend.CallOf(ctx)
	return c != nil && PolicyOf(c.Method).Has(Decides)
}
