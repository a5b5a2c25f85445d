package store

import "github.com/pemba-authz/pemba/engine"

// FilterFor returns the filter that matches only one relationship.
func FilterFor(in Namespace, r engine.Relationship) Filter {
	subject := &SubjectFilter{Type: r.Subject.Type, ID: r.Subject.ID, Relation: &r.Subject.Relation}
	return Filter{Namespace: in, ResourceType: r.Resource.Type, ResourceID: r.Resource.ID, Relation: r.Relation, Subject: subject}
}
