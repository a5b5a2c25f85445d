package embedded

import (
	"encoding/json"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/server"
)

// invalid returns err as INVALID_ARGUMENT, or nil if err is nil.
func invalid(what, text string, err error) error {
	if err == nil {
		return nil
	}
	return status.Errorf(codes.InvalidArgument, "invalid %s %.200q: %v", what, text, err)
}

func objectMessage(o engine.Object) *v1.ObjectReference {
	return &v1.ObjectReference{ObjectType: o.Type, ObjectId: o.ID}
}

func subjectMessage(s engine.Subject) *v1.SubjectReference {
	return &v1.SubjectReference{Object: objectMessage(s.Object), OptionalRelation: s.Relation}
}

func parseResource(text string) (*v1.ObjectReference, error) {
	o, err := engine.ParseObject(text)
	return objectMessage(o), invalid("resource", text, err)
}

func parseSubject(text string) (*v1.SubjectReference, error) {
	s, err := engine.ParseSubject(text)
	return subjectMessage(s), invalid("subject", text, err)
}

func parseUpdates(op v1.RelationshipUpdate_Operation, texts []string) ([]*v1.RelationshipUpdate, error) {
	updates := make([]*v1.RelationshipUpdate, len(texts))
	for i, text := range texts {
		r, err := parseRelationship(text)
		if err != nil {
			return nil, invalid("relationship", text, err)
		}
		updates[i] = &v1.RelationshipUpdate{Operation: op, Relationship: r}
	}
	return updates, nil
}

func parseRelationship(text string) (*v1.Relationship, error) {
	r, err := engine.ParseRelationship(text)
	if err != nil {
		return nil, err
	}
	out := &v1.Relationship{Resource: objectMessage(r.Resource), Relation: r.Relation, Subject: subjectMessage(r.Subject)}
	if r.Trait == nil {
		return out, nil
	}
	if !r.Trait.Expires.IsZero() {
		out.OptionalExpiresAt = timestamppb.New(r.Trait.Expires)
	}
	if r.Trait.Caveat != "" {
		out.OptionalCaveat = &v1.ContextualizedCaveat{CaveatName: r.Trait.Caveat}
		out.OptionalCaveat.Context, err = server.StructOf(r.Trait.Context)
	}
	return out, err
}

// message converts by way of JSON, which accepts times and typed slices and keeps integers exact.
func (v Values) message() (*structpb.Struct, error) {
	if len(v) == 0 {
		return nil, nil
	}
	text, err := json.Marshal(v)
	if err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "invalid caveat context: %v", err)
	}
	values, err := engine.ParseContext(string(text))
	if err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "invalid caveat context: %v", err)
	}
	return server.StructOf(values)
}
