package client

import (
	"cmp"
	"encoding/json"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/protocol/relproto"
)

func (o Object) message() (*v1.ObjectReference, error) {
	switch o.ID {
	case "":
		return nil, invalid("the ID of an object of type %.200q is empty", o.Type)
	case engine.Wildcard:
		return nil, invalid(`"*" is not an ID of type %.200q; use EncodeID for arbitrary text, or Subject.Wildcard for all subjects`, o.Type)
	}
	return &v1.ObjectReference{ObjectType: o.Type, ObjectId: o.ID}, nil
}

func (s Subject) message() (*v1.SubjectReference, error) {
	if !s.Wildcard {
		object, err := Object{s.Type, s.ID}.message()
		return &v1.SubjectReference{Object: object, OptionalRelation: s.Relation}, err
	}
	if s.ID != "" || s.Relation != "" {
		return nil, invalid("the wildcard of type %.200q cannot have an ID or a relation", s.Type)
	}
	return &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: s.Type, ObjectId: engine.Wildcard}}, nil
}

// message converts by way of JSON, which accepts times and typed slices and keeps integers exact.
func (v Values) message() (*structpb.Struct, error) {
	if len(v) == 0 {
		return nil, nil
	}
	text, err := json.Marshal(v)
	if err != nil {
		return nil, invalid("invalid caveat context: %v", err)
	}
	values, err := engine.ParseContext(string(text))
	if err != nil {
		return nil, invalid("invalid caveat context: %v", err)
	}
	converted, err := relproto.Convert(values, relproto.Number)
	return converted.GetStructValue(), err
}

func (q Query) message() (*v1.CheckBulkPermissionsRequestItem, error) {
	resource, resourceErr := q.Resource.message()
	subject, subjectErr := q.Subject.message()
	values, valuesErr := q.Context.message()
	return &v1.CheckBulkPermissionsRequestItem{Resource: resource, Permission: q.Permission, Subject: subject, Context: values},
		cmp.Or(resourceErr, subjectErr, valuesErr)
}

func (r Relationship) message() (*v1.Relationship, error) {
	parts, err := Query{r.Resource, r.Relation, r.Subject, r.Context}.message()
	switch {
	case err != nil:
		return nil, err
	case r.Caveat == "" && r.Context != nil:
		return nil, invalid("the name of the caveat is empty")
	case r.Expires != nil && r.Expires.IsZero():
		return nil, invalid("the expiration is the zero time; omit it for a permanent relationship")
	}
	m := &v1.Relationship{Resource: parts.Resource, Relation: r.Relation, Subject: parts.Subject}
	if r.Caveat != "" {
		m.OptionalCaveat = &v1.ContextualizedCaveat{CaveatName: r.Caveat, Context: parts.Context}
	}
	if r.Expires != nil {
		m.OptionalExpiresAt = timestamppb.New(*r.Expires)
	}
	return m, nil
}

func (f Filter) message() (*v1.RelationshipFilter, error) {
	resource := *cmp.Or(f.ResourceID, new(""))
	subject := *cmp.Or(f.SubjectID, new(""))
	if (f.ResourceID != nil && resource == "") || (f.SubjectID != nil && subject == "") {
		return nil, invalid("an ID in the filter is empty; omit it to match all")
	}
	m := &v1.RelationshipFilter{ResourceType: f.ResourceType, OptionalResourceId: resource, OptionalRelation: f.Relation}
	if f.SubjectType != "" || subject != "" {
		name, relation, isUserset := strings.Cut(f.SubjectType, "#")
		m.OptionalSubjectFilter = &v1.SubjectFilter{SubjectType: name, OptionalSubjectId: subject}
		if isUserset {
			m.OptionalSubjectFilter.OptionalRelation = &v1.SubjectFilter_RelationFilter{Relation: relation}
		}
	}
	return m, nil
}

// matches selects as the server does.
func (f Filter) matches(r Relationship) bool {
	subjectID := r.Subject.ID
	if r.Subject.Wildcard {
		subjectID = engine.Wildcard
	}
	return (f.ResourceType == "" || f.ResourceType == r.Resource.Type) && (f.ResourceID == nil || *f.ResourceID == r.Resource.ID) &&
		(f.Relation == "" || f.Relation == r.Relation) &&
		(f.SubjectType == "" || f.SubjectType == r.Subject.Type || f.SubjectType == r.Subject.Type+"#"+r.Subject.Relation) &&
		(f.SubjectID == nil || *f.SubjectID == subjectID)
}

func relationshipOf(m *v1.Relationship) Relationship {
	subject := m.GetSubject().GetObject()
	r := Relationship{
		Resource: Object{m.GetResource().GetObjectType(), m.GetResource().GetObjectId()},
		Relation: m.GetRelation(),
		Subject:  Subject{Type: subject.GetObjectType(), ID: subject.GetObjectId(), Relation: m.GetSubject().GetOptionalRelation()},
	}
	if r.Subject.ID == engine.Wildcard {
		r.Subject.ID = ""
		r.Subject.Wildcard = true
	}
	if caveat := m.GetOptionalCaveat(); caveat != nil {
		r = r.With(caveat.CaveatName, valuesOf(caveat.Context))
	}
	if expires := m.GetOptionalExpiresAt(); expires != nil {
		r = r.Until(expires.AsTime())
	}
	return r
}

// valuesOf returns a json.Number where a double would round, so that a value can be written back.
func valuesOf(s *structpb.Struct) map[string]any {
	values := make(map[string]any, len(s.GetFields()))
	for name, v := range s.GetFields() {
		values[name] = valueOf(v)
	}
	return values
}

func valueOf(v *structpb.Value) any {
	switch text := relproto.ExactText(v); {
	case text != "":
		return json.Number(text)
	case v.GetStructValue() != nil:
		return valuesOf(v.GetStructValue())
	case v.GetListValue() != nil:
		list := []any{}
		for _, item := range v.GetListValue().Values {
			list = append(list, valueOf(item))
		}
		return list
	}
	return v.AsInterface()
}
