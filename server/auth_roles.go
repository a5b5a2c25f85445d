package server

import (
	"context"
	"fmt"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/service/rpc"
)

// Role says which calls a caller may make. Each role includes the roles before it.
type Role uint8

const (
	RoleNone  = Role(rpc.RoleNone)  // health and reflection, which need no token
	RoleCheck = Role(rpc.RoleCheck) // check and look up permissions
	RoleRead  = Role(rpc.RoleRead)  // read the schema, relationships, documents and their changes
	RoleWrite = Role(rpc.RoleWrite) // change relationships and documents
	RoleAdmin = Role(rpc.RoleAdmin) // change the schema and the cluster
)

// String returns the name of the role, as ParseRole reads it.
func (r Role) String() string { return rpc.RoleNames[r] }

// ParseRole reads "check", "read", "write" or "admin".
func ParseRole(text string) (Role, error) {
	for i, name := range rpc.RoleNames[RoleCheck:] {
		if text == name {
			return RoleCheck + Role(i), nil
		}
	}
	return RoleNone, fmt.Errorf("%q is not a role; the roles are %s", text, strings.Join(rpc.RoleNames[RoleCheck:], ", "))
}

// needs returns the role that a method requires.
func needs(method string) Role { return Role(rpc.PolicyOf(method).Role) }

// isAdmin is for handlers whose required role depends on stored data.
func (s *Server) isAdmin(ctx context.Context) bool {
	c := backend.CallOf(ctx)
	return s.config.Auth == nil || (c != nil && Role(c.Role) >= RoleAdmin)
}

// hasTrait returns a function that reports whether a method has any of the traits.
func hasTrait(traits rpc.MethodFlag) func(protoreflect.MethodDescriptor) bool {
	return func(m protoreflect.MethodDescriptor) bool {
		return rpc.PolicyOf(fmt.Sprintf("/%s/%s", m.Parent().FullName(), m.Name())).Has(traits)
	}
}
