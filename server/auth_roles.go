package server

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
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

// leastRole is needs for a dry run, if the method has one.
func leastRole(method string) Role { return Role(rpc.PolicyOf(method).LeastRole()) }

const whyRole = "role"

// refuseRole is the error for a role that is too low for a method.
func refuseRole(has Role, method string) error {
	message := fmt.Sprintf("this token has the role %s; %s needs the role %s", has, method, needs(method))
	if least := leastRole(method); least < needs(method) {
		message += fmt.Sprintf(", or %s for a dry run", least)
	}
	return &apiconv.Denial{Code: codes.PermissionDenied, Why: whyRole, Msg: message}
}

func lacksRole(err error) bool {
	d, ok := errors.AsType[*apiconv.Denial](err)
	return ok && d.Why == whyRole
}

// onlyDryRuns reports whether a role allows the dry run of a method, but not its write.
func (r Role) onlyDryRuns(method string) bool { return r >= leastRole(method) && r < needs(method) }

// admitRole completes the check of the role, once the request is known.
func (s *Server) admitRole(c *backend.Call, req any) error {
	if c == nil || !Role(c.Role).onlyDryRuns(c.Method) {
		return nil
	}
	c.OnlyDryRun = true
	if rpc.PolicyOf(c.Method).IsDryRun(req) {
		return nil
	}
	s.backend.Metrics.Denials.WithLabelValues(whyRole).Inc()
	return refuseRole(Role(c.Role), c.Method)
}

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
