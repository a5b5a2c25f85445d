package apiconv

import (
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/engine"
)

// CheckQuestion is the question of a check: does the subject have the permission on
// the resource?
type CheckQuestion struct {
	Resource   engine.Object
	Permission string
	Subject    engine.Subject
}

// checkParts are the fields that all requests for a check have.
type checkParts interface {
	GetResource() *v1.ObjectReference
	GetPermission() string
	GetSubject() *v1.SubjectReference
	GetContext() *structpb.Struct
}

func ToCheck(r checkParts) (CheckQuestion, error) {
	resource, err := ToObject(r.GetResource(), "resource")
	if err != nil {
		return CheckQuestion{}, err
	}
	if err := CheckPermissionName(r.GetPermission()); err != nil {
		return CheckQuestion{}, err
	}
	subject, err := ToSubject(r.GetSubject(), "subject")
	return CheckQuestion{resource, r.GetPermission(), subject}, err
}

// FullyConsistent is the consistency of a linearizable read.
var FullyConsistent = &v1.Consistency{Requirement: &v1.Consistency_FullyConsistent{FullyConsistent: true}}

// Acknowledged is the default consistency: see replica.Acknowledged. SpiceDB's message has no field
// for it, so ToConsistency recognizes this pointer. A copy is fully consistent, which is only slower.
var Acknowledged = &v1.Consistency{Requirement: &v1.Consistency_FullyConsistent{FullyConsistent: true}}

// MinimizeLatency asks for the node's local state, whatever the default. It must not be changed.
var MinimizeLatency = &v1.Consistency{Requirement: &v1.Consistency_MinimizeLatency{MinimizeLatency: true}}
