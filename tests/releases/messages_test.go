package releases

import (
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/engine"
)

const (
	opCreate = v1.RelationshipUpdate_OPERATION_CREATE
	opTouch  = v1.RelationshipUpdate_OPERATION_TOUCH
	opDelete = v1.RelationshipUpdate_OPERATION_DELETE
)

func latest() *v1.Consistency {
	return &v1.Consistency{Requirement: &v1.Consistency_FullyConsistent{FullyConsistent: true}}
}

func objectMessage(o engine.Object) *v1.ObjectReference {
	return &v1.ObjectReference{ObjectType: o.Type, ObjectId: o.ID}
}

func subjectMessage(s engine.Subject) *v1.SubjectReference {
	return &v1.SubjectReference{Object: objectMessage(s.Object), OptionalRelation: s.Relation}
}

func structMessage(values object) *structpb.Struct {
	if len(values) == 0 {
		return nil
	}
	message, err := structpb.NewStruct(values)
	if err != nil {
		panic(err) // the work has only JSON values
	}
	return message
}

func relationshipMessage(r engine.Relationship) *v1.Relationship {
	message := &v1.Relationship{Resource: objectMessage(r.Resource), Relation: r.Relation, Subject: subjectMessage(r.Subject)}
	if r.Trait == nil {
		return message
	}
	if r.Trait.Caveat != "" {
		message.OptionalCaveat = &v1.ContextualizedCaveat{CaveatName: r.Trait.Caveat, Context: structMessage(r.Trait.Context)}
	}
	if !r.Trait.Expires.IsZero() {
		message.OptionalExpiresAt = timestamppb.New(r.Trait.Expires)
	}
	return message
}

func fromMessage(message *v1.Relationship) engine.Relationship {
	subject := message.GetSubject().GetObject()
	r := engine.Relationship{
		Resource: engine.Object{Type: message.GetResource().GetObjectType(), ID: message.GetResource().GetObjectId()},
		Relation: message.Relation,
		Subject: engine.Subject{
			Object:   engine.Object{Type: subject.GetObjectType(), ID: subject.GetObjectId()},
			Relation: message.GetSubject().GetOptionalRelation(),
		},
	}
	if message.OptionalCaveat == nil && message.OptionalExpiresAt == nil {
		return r
	}
	r.Trait = &engine.Trait{Caveat: message.OptionalCaveat.GetCaveatName(), Context: message.OptionalCaveat.GetContext().AsMap()}
	if message.OptionalExpiresAt != nil {
		r.Trait.Expires = message.OptionalExpiresAt.AsTime()
	}
	return r
}

func update(operation v1.RelationshipUpdate_Operation, r engine.Relationship) *v1.RelationshipUpdate {
	if operation == opDelete {
		r = r.Key()
	}
	return &v1.RelationshipUpdate{Operation: operation, Relationship: relationshipMessage(r)}
}

func updates(operation v1.RelationshipUpdate_Operation, relationships []engine.Relationship) []*v1.RelationshipUpdate {
	list := make([]*v1.RelationshipUpdate, len(relationships))
	for i, r := range relationships {
		list[i] = update(operation, r)
	}
	return list
}

func texts(relationships []engine.Relationship) []string {
	list := make([]string, len(relationships))
	for i, r := range relationships {
		list[i] = r.String()
	}
	return list
}

func keys(relationships []engine.Relationship) []engine.Relationship {
	list := make([]engine.Relationship, len(relationships))
	for i, r := range relationships {
		list[i] = r.Key()
	}
	return list
}

// filter selects relationships. Only the resource type is required.
type filter struct {
	resourceType string
	id, prefix   string // at most one of them
	relation     string
	subject      engine.Subject
}

func exactly(r engine.Relationship) filter {
	return filter{resourceType: r.Resource.Type, id: r.Resource.ID, relation: r.Relation, subject: r.Subject}
}

func (f filter) matches(r engine.Relationship) bool {
	return r.Resource.Type == f.resourceType &&
		(f.id == "" || r.Resource.ID == f.id) &&
		strings.HasPrefix(r.Resource.ID, f.prefix) &&
		(f.relation == "" || r.Relation == f.relation) &&
		(f.subject.Type == "" || r.Subject.Object == f.subject.Object) &&
		(f.subject.Relation == "" || r.Subject.Relation == f.subject.Relation)
}

func (f filter) message() *v1.RelationshipFilter {
	message := &v1.RelationshipFilter{
		ResourceType: f.resourceType, OptionalResourceId: f.id, OptionalResourceIdPrefix: f.prefix, OptionalRelation: f.relation,
	}
	if f.subject.Type != "" {
		message.OptionalSubjectFilter = &v1.SubjectFilter{SubjectType: f.subject.Type, OptionalSubjectId: f.subject.ID}
	}
	if f.subject.Relation != "" {
		message.OptionalSubjectFilter.OptionalRelation = &v1.SubjectFilter_RelationFilter{Relation: f.subject.Relation}
	}
	return message
}

// arguments returns the filter as the commands read and bulk-delete take it.
func (f filter) arguments() []string {
	args := []string{f.resourceType}
	if f.id != "" {
		args[0] += ":" + f.id
	}
	if f.prefix != "" {
		args[0] += ":" + f.prefix + "%"
	}
	if f.relation != "" {
		args = append(args, f.relation)
	}
	if f.subject.Type != "" {
		args = append(args, "--subject-filter", f.subject.String())
	}
	return args
}

func (f filter) String() string { return strings.Join(f.arguments(), " ") }

// keyOf returns the text of a relationship in JSON, without its caveat and expiration.
func keyOf(relationship any) string {
	objectAt := func(path ...string) engine.Object {
		o := field(relationship, path...)
		return engine.Object{Type: textField(o, "objectType"), ID: textField(o, "objectId")}
	}
	subject := engine.Subject{Object: objectAt("subject", "object"), Relation: textField(relationship, "subject", "optionalRelation")}
	return engine.Relationship{Resource: objectAt("resource"), Relation: textField(relationship, "relation"), Subject: subject}.String()
}
