package cli

import (
	"github.com/pemba-authz/pemba/internal/backend/permsets"
	"github.com/pemba-authz/pemba/schema"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func FollowedName(p *pembav1.FollowedPermission) string {
	return permsets.Permission{ResourceType: p.GetResourceType(), Permission: p.GetPermission(), SubjectType: p.GetSubjectType()}.String()
}

// ResolveFollowed is permsets.ResolveFollowed for a permission of the API.
func ResolveFollowed(compiled *schema.Schema, f *pembav1.FollowedPermission) (*schema.Relation, *schema.Type, error) {
	return permsets.ResolveFollowed(compiled, f.GetResourceType(), f.GetPermission(), f.GetSubjectType())
}
