package cli

import (
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/protocol/relproto"
)

// Between the messages of the API and what is read and printed here.

func WireRelationship(r engine.Relationship) (*v1.Relationship, error) {
	return relproto.Relationship(r, StructOf)
}

// StructOf converts what a JSON decoder gave, nil for nothing.
func StructOf(values map[string]any) (*structpb.Struct, error) { return apiconv.StructOf(values) }

// ValuesOf converts it back. What a server sends can be converted; of anything
// else the doubles are left.
func ValuesOf(s *structpb.Struct) map[string]any {
	values, err := apiconv.ToMap(s)
	if err != nil {
		return s.AsMap()
	}
	return values
}

func ObjectOf(o *v1.ObjectReference) engine.Object {
	return engine.Object{Type: o.GetObjectType(), ID: o.GetObjectId()}
}

func SubjectOf(s *v1.SubjectReference) engine.Subject {
	return engine.Subject{Object: ObjectOf(s.GetObject()), Relation: s.GetOptionalRelation()}
}

func RelationshipFrom(r *v1.Relationship) engine.Relationship {
	out := engine.Relationship{Resource: ObjectOf(r.GetResource()), Relation: r.GetRelation(), Subject: SubjectOf(r.GetSubject())}
	if r.GetOptionalCaveat() == nil && r.GetOptionalExpiresAt() == nil {
		return out
	}
	out.Trait = &engine.Trait{Caveat: r.GetOptionalCaveat().GetCaveatName()}
	if values := r.GetOptionalCaveat().GetContext(); len(values.GetFields()) > 0 {
		out.Trait.Context = ValuesOf(values)
	}
	if at := r.GetOptionalExpiresAt(); at != nil {
		out.Trait.Expires = at.AsTime()
	}
	return out
}

// StateOf converts an answer; one that a walk did not reach is No.
func StateOf(p v1.CheckPermissionResponse_Permissionship) engine.State {
	switch p {
	case v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION:
		return engine.Yes
	case v1.CheckPermissionResponse_PERMISSIONSHIP_CONDITIONAL_PERMISSION:
		return engine.Conditional
	}
	return engine.No
}

// FoundState converts the answer for something that a lookup found.
func FoundState(p v1.LookupPermissionship) engine.State {
	if p == v1.LookupPermissionship_LOOKUP_PERMISSIONSHIP_CONDITIONAL_PERMISSION {
		return engine.Conditional
	}
	return engine.Yes
}
