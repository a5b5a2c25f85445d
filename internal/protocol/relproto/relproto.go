// Package relproto converts the engine's relationships and values to the messages of
// authzed.api.v1, and selects the RPC for a lookup of resources.
package relproto

import (
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/engine"
)

// Object converts an object.
func Object(o engine.Object) *v1.ObjectReference {
	return &v1.ObjectReference{ObjectType: o.Type, ObjectId: o.ID}
}

// Subject converts a subject.
func Subject(s engine.Subject) *v1.SubjectReference {
	return &v1.SubjectReference{Object: Object(s.Object), OptionalRelation: s.Relation}
}

// Relationship converts a relationship. The caller converts its caveat context, because requests
// and responses encode large numbers differently.
func Relationship(r engine.Relationship, context func(map[string]any) (*structpb.Struct, error)) (*v1.Relationship, error) {
	out := &v1.Relationship{Resource: Object(r.Resource), Relation: r.Relation, Subject: Subject(r.Subject)}
	if r.Trait == nil {
		return out, nil
	}
	if r.Trait.Caveat != "" {
		values, err := context(r.Trait.Context)
		if err != nil {
			return nil, err
		}
		out.OptionalCaveat = &v1.ContextualizedCaveat{CaveatName: r.Trait.Caveat, Context: values}
	}
	if !r.Trait.Expires.IsZero() {
		out.OptionalExpiresAt = timestamppb.New(r.Trait.Expires)
	}
	return out, nil
}
