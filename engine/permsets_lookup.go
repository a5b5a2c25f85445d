package engine

import (
	"slices"

	"github.com/pemba-authz/pemba/schema"
)

// KnownResources returns candidates that need no check, because permission sets say that
// exactly these resources hold the subject. It sorts the ids.
func KnownResources(r *schema.Relation, subject Subject, ids []string) *ResourceCandidates {
	slices.Sort(ids)
	c := &ResourceCandidates{relation: r, subject: subject, sorted: make([]listed, len(ids))}
	for i, id := range ids {
		c.sorted[i].id = id
		c.bytes += int64(len(id))
	}
	return c
}

// KnownSubjects is KnownResources for the subjects of a resource. None may be a wildcard.
func KnownSubjects(r *schema.Relation, resourceID, subjectType string, ids []string) *SubjectCandidates {
	subject := Subject{Object: Object{Type: subjectType}}
	c := &SubjectCandidates{relation: r, resource: resourceID, subject: subject}
	c.take(KnownResources(r, subject, ids).sorted)
	return c
}
