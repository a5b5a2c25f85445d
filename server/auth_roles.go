package server

import (
	"context"
	"fmt"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/pemba-authz/pemba/server/internal/core"
)

// Role says which calls a caller may make. Each role includes the roles before it.
type Role uint8

const (
	RoleNone  Role = iota // health and reflection, which need no token
	RoleCheck             // check and look up permissions
	RoleRead              // read the schema, relationships, documents and their changes
	RoleWrite             // change relationships and documents
	RoleAdmin             // change the schema and the cluster
)

var roleNames = [...]string{"none", "check", "read", "write", "admin"}

// String returns the name of the role, as ParseRole reads it.
func (r Role) String() string { return roleNames[r] }

// ParseRole reads "check", "read", "write" or "admin".
func ParseRole(text string) (Role, error) {
	for i, name := range roleNames[RoleCheck:] {
		if text == name {
			return RoleCheck + Role(i), nil
		}
	}
	return RoleNone, fmt.Errorf("%q is not a role; the roles are %s", text, strings.Join(roleNames[RoleCheck:], ", "))
}

// needs returns the role that a method requires.
func needs(method string) Role { return policyOf(method).role }

// isAdmin is for handlers whose required role depends on stored data.
func (s *Server) isAdmin(ctx context.Context) bool {
	c := core.CallOf(ctx)
	return s.config.Auth == nil || c != nil && Role(c.Role) >= RoleAdmin
}

// evaluates reports whether the call of ctx evaluates permissions.
func evaluates(ctx context.Context) bool {
	c := core.CallOf(ctx)
	return c != nil && policyOf(c.Method).has(decides)
}

// isWrite reports whether a method refuses unknown JSON fields.
func isWrite(m protoreflect.MethodDescriptor) bool {
	return policyOf(fmt.Sprintf("/%s/%s", m.Parent().FullName(), m.Name())).has(writes | strict)
}
