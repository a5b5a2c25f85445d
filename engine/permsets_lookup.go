package engine

import (
	"slices"

	"github.com/pemba-authz/pemba/schema"
)

// KnownResources returns candidates that need no check, because permission sets say that
// exactly these resources hold the subject. It sorts the ids.
func KnownResources(r *schema.Relation, subject Subject, ids []string) *ResourceCandidates {
	return newResourceCandidates(r, subject, certainly(ids))
}

// KnownSubjects is KnownResources for the subjects of a resource. None may be a wildcard.
func KnownSubjects(r *schema.Relation, resourceID, subjectType string, ids []string) *SubjectCandidates {
	subject := Subject{Object: Object{Type: subjectType}}
	c := &SubjectCandidates{relation: r, resource: resourceID, subject: subject}
	c.take(certainly(ids))
	return c
}

// certainly sorts ids, and returns their set.
func certainly(ids []string) *idSet {
	slices.Sort(ids)
	list := make([]listed, len(ids))
	for i, id := range ids {
		list[i].id = id
	}
	return &idSet{rest: outside, list: list}
}
