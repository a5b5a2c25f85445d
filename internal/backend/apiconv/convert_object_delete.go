package apiconv

import (
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/proto"

	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// DeletedObject returns the object of a write that previews DeleteObject, and nil for any other.
func DeletedObject(w *pembav1.ProposedWrite) *v1.ObjectReference {
	if !w.GetAtomic() || len(w.Deletes) != 2 || w.Deletes[0].GetOptionalResourceId() == "" {
		return nil
	}
	o := &v1.ObjectReference{ObjectType: w.Deletes[0].ResourceType, ObjectId: w.Deletes[0].OptionalResourceId}
	want := &pembav1.ProposedWrite{Atomic: true, Deletes: []*v1.RelationshipFilter{
		{ResourceType: o.ObjectType, OptionalResourceId: o.ObjectId},
		{OptionalSubjectFilter: &v1.SubjectFilter{SubjectType: o.ObjectType, OptionalSubjectId: o.ObjectId}},
	}}
	if !proto.Equal(w, want) {
		return nil
	}
	return o
}
