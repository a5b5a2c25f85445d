package cli

import (
	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/permsets"
)

func FollowedName(p *pembav1.FollowedPermission) string {
	return permsets.Permission{ResourceType: p.GetResourceType(), Permission: p.GetPermission(), SubjectType: p.GetSubjectType()}.String()
}

func ResolveFollowed(compiled *schema.Schema, f *pembav1.FollowedPermission) (*schema.Relation, *schema.Type, error) {
	r, err := engine.Resolve(compiled, f.GetResourceType(), f.GetPermission())
	t := compiled.Type(f.GetSubjectType())
	if err == nil && t == nil {
		err = &engine.UnknownTypeError{Type: f.GetSubjectType()}
	}
	return r, t, err
}
