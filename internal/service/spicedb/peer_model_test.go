package spicedb_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
)

// This file is a plain model of SpiceDB's writes, deletes and reads. It uses none of Pemba's code,
// and never evaluates a permission, because no write of SpiceDB depends on one.

// peerStatus is the code and the reason of a response. The zero value is success.
type peerStatus struct {
	code   codes.Code
	reason string
}

var (
	unknownType     = peerStatus{codes.FailedPrecondition, "UNKNOWN_DEFINITION"}
	unknownRelation = peerStatus{codes.FailedPrecondition, "UNKNOWN_RELATION_OR_PERMISSION"}
	conditionFailed = peerStatus{codes.FailedPrecondition, "WRITE_OR_DELETE_PRECONDITION_FAILURE"}
	badFilter       = peerStatus{codes.InvalidArgument, "INVALID_FILTER"}
	badSubject      = peerStatus{codes.InvalidArgument, "INVALID_SUBJECT_TYPE"}
	notARelation    = peerStatus{codes.InvalidArgument, "CANNOT_UPDATE_PERMISSION"}
	updatedTwice    = peerStatus{codes.InvalidArgument, "UPDATES_ON_SAME_RELATIONSHIP"}
	exceedsLimit    = peerStatus{codes.InvalidArgument, "TOO_MANY_RELATIONSHIPS_FOR_TRANSACTIONAL_DELETE"}
	schemaInUse     = peerStatus{codes.InvalidArgument, "SCHEMA_TYPE_ERROR"}
	alreadyExists   = peerStatus{codes.AlreadyExists, "ATTEMPT_TO_RECREATE_RELATIONSHIP"}
)

// peerType has the allowed subjects of each relation, and the expression of each permission.
type peerType struct {
	relations   map[string][]string
	permissions map[string]string
}

type peerSchema map[string]peerType

const peerCaveat = "on_site"

func (s peerSchema) String() string {
	lines := []string{"caveat " + peerCaveat + "(floor int) { floor > 0 }"}
	for _, name := range slices.Sorted(maps.Keys(s)) {
		t := s[name]
		lines = append(lines, "definition "+name+" {")
		for _, relation := range slices.Sorted(maps.Keys(t.relations)) {
			lines = append(lines, fmt.Sprintf("relation %s: %s", relation, strings.Join(t.relations[relation], " | ")))
		}
		for _, permission := range slices.Sorted(maps.Keys(t.permissions)) {
			lines = append(lines, fmt.Sprintf("permission %s = %s", permission, t.permissions[permission]))
		}
		lines = append(lines, "}")
	}
	return strings.Join(lines, "\n")
}

// nameFaults looks up a type and, unless it is "", a relation or permission.
func (s peerSchema) nameFaults(typeName, member string) []peerStatus {
	t, ok := s[typeName]
	switch {
	case !ok:
		return []peerStatus{unknownType}
	case member != "" && t.relations[member] == nil && t.permissions[member] == "":
		return []peerStatus{unknownRelation}
	}
	return nil
}

// allows reports whether r may be stored. With anyCaveat, its own caveat does not count.
func (s peerSchema) allows(r *v1.Relationship, anyCaveat bool) bool {
	subject := r.Subject.Object.ObjectType
	if r.Subject.Object.ObjectId == "*" {
		subject += ":*"
	}
	if r.Subject.OptionalRelation != "" {
		subject += "#" + r.Subject.OptionalRelation
	}
	return slices.ContainsFunc(s[r.Resource.ObjectType].relations[r.Relation], func(allowed string) bool {
		kind, caveat, _ := strings.Cut(allowed, " with ")
		return kind == subject && (anyCaveat || caveat == r.OptionalCaveat.GetCaveatName())
	})
}

// peerModel is the state of a server. Its methods return every fault of a request, because a server
// may report any of them. A request with a fault changes nothing.
type peerModel struct {
	schema peerSchema
	stored map[string]*v1.Relationship // by peerKey
}

func peerKey(r *v1.Relationship) string {
	return fmt.Sprintf("%s:%s#%s@%s:%s#%s", r.Resource.ObjectType, r.Resource.ObjectId, r.Relation,
		r.Subject.Object.ObjectType, r.Subject.Object.ObjectId, r.Subject.OptionalRelation)
}

func peerMatches(f *v1.RelationshipFilter, r *v1.Relationship) bool {
	fits := func(wanted, value string) bool { return wanted == "" || wanted == value }
	subject := f.OptionalSubjectFilter
	if relation := subject.GetOptionalRelation(); relation != nil && relation.Relation != r.Subject.OptionalRelation {
		return false
	}
	return fits(f.ResourceType, r.Resource.ObjectType) &&
		fits(f.OptionalResourceId, r.Resource.ObjectId) &&
		strings.HasPrefix(r.Resource.ObjectId, f.OptionalResourceIdPrefix) &&
		fits(f.OptionalRelation, r.Relation) &&
		fits(subject.GetSubjectType(), r.Subject.Object.ObjectType) &&
		fits(subject.GetOptionalSubjectId(), r.Subject.Object.ObjectId)
}

func (m *peerModel) matching(f *v1.RelationshipFilter) map[string]*v1.Relationship {
	found := maps.Clone(m.stored)
	maps.DeleteFunc(found, func(_ string, r *v1.Relationship) bool { return !peerMatches(f, r) })
	return found
}

// filterFaults accepts a filter that can match nothing, and any relation without a resource type.
func (m *peerModel) filterFaults(f *v1.RelationshipFilter) (faults []peerStatus) {
	if f.ResourceType != "" {
		faults = m.schema.nameFaults(f.ResourceType, f.OptionalRelation)
	}
	subject := f.OptionalSubjectFilter
	if subject != nil {
		faults = append(faults, m.schema.nameFaults(subject.SubjectType, subject.OptionalRelation.GetRelation())...)
	}
	isEmpty := subject == nil && f.ResourceType+f.OptionalResourceId+f.OptionalResourceIdPrefix+f.OptionalRelation == ""
	hasBothIDs := f.OptionalResourceId != "" && f.OptionalResourceIdPrefix != ""
	if isEmpty || hasBothIDs || m.schema[f.ResourceType].permissions[f.OptionalRelation] != "" {
		faults = append(faults, badFilter)
	}
	return faults
}

func (m *peerModel) preconditionFaults(preconditions []*v1.Precondition) (faults []peerStatus) {
	for _, p := range preconditions {
		invalid := m.filterFaults(p.Filter)
		faults = append(faults, invalid...)
		mustMatch := p.Operation == v1.Precondition_OPERATION_MUST_MATCH
		if invalid == nil && mustMatch != (len(m.matching(p.Filter)) > 0) {
			faults = append(faults, conditionFailed)
		}
	}
	return faults
}

func (m *peerModel) updateFaults(u *v1.RelationshipUpdate) []peerStatus {
	r := u.Relationship
	faults := slices.Concat(
		m.schema.nameFaults(r.Resource.ObjectType, r.Relation),
		m.schema.nameFaults(r.Subject.Object.ObjectType, r.Subject.OptionalRelation),
	)
	switch {
	case m.schema[r.Resource.ObjectType].permissions[r.Relation] != "":
		return append(faults, notARelation)
	case faults != nil:
		return faults
	case !m.schema.allows(r, u.Operation == v1.RelationshipUpdate_OPERATION_DELETE && r.OptionalCaveat == nil):
		return []peerStatus{badSubject}
	case u.Operation == v1.RelationshipUpdate_OPERATION_CREATE && m.stored[peerKey(r)] != nil:
		return []peerStatus{alreadyExists}
	}
	return nil
}

func (m *peerModel) write(r *v1.WriteRelationshipsRequest) []peerStatus {
	faults := m.preconditionFaults(r.OptionalPreconditions)
	seen := map[string]bool{}
	for _, u := range r.Updates {
		faults = append(faults, m.updateFaults(u)...)
		if seen[peerKey(u.Relationship)] {
			faults = append(faults, updatedTwice)
		}
		seen[peerKey(u.Relationship)] = true
	}
	if faults != nil {
		return faults
	}
	for _, u := range r.Updates {
		if u.Operation == v1.RelationshipUpdate_OPERATION_DELETE {
			delete(m.stored, peerKey(u.Relationship))
		} else {
			m.stored[peerKey(u.Relationship)] = u.Relationship
		}
	}
	return nil
}

// deleteFaults changes nothing, because the server chooses the matches of a page.
func (m *peerModel) deleteFaults(r *v1.DeleteRelationshipsRequest) []peerStatus {
	faults := slices.Concat(m.filterFaults(r.RelationshipFilter), m.preconditionFaults(r.OptionalPreconditions))
	if r.OptionalLimit > 0 && !r.OptionalAllowPartialDeletions && len(m.matching(r.RelationshipFilter)) > int(r.OptionalLimit) {
		faults = append(faults, exceedsLimit)
	}
	return faults
}

func (m *peerModel) writeSchema(next peerSchema) []peerStatus {
	for _, r := range m.stored {
		if !next.allows(r, false) {
			return []peerStatus{schemaInUse}
		}
	}
	m.schema = next
	return nil
}
