// Package apiconv converts between the messages of the APIs and the types of the engine and the
// store: values (convert*.go), cursors, errors (errors*.go), headers and HTTP bodies.
package apiconv

import (
	"fmt"
	"slices"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/protocol/objectid"
	"github.com/pemba-authz/pemba/internal/protocol/relproto"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// ToConsistency converts the consistency of a request. The default is
// minimize_latency.
func ToConsistency(c *v1.Consistency) (replica.Consistency, error) {
	if c == nil {
		return replica.Consistency{Mode: replica.MinimizeLatency}, nil
	}
	if c == Acknowledged {
		return replica.Consistency{Mode: replica.Acknowledged}, nil
	}
	switch r := c.Requirement.(type) {
	case *v1.Consistency_MinimizeLatency:
		if !r.MinimizeLatency {
			return replica.Consistency{}, Invalid("minimize_latency must be true if it is given")
		}
		return replica.Consistency{Mode: replica.MinimizeLatency}, nil
	case *v1.Consistency_FullyConsistent:
		if !r.FullyConsistent {
			return replica.Consistency{}, Invalid("fully_consistent must be true if it is given")
		}
		return replica.Consistency{Mode: replica.FullyConsistent}, nil
	case *v1.Consistency_AtLeastAsFresh:
		return withToken(replica.AtLeastAsFresh, r.AtLeastAsFresh)
	case *v1.Consistency_AtExactSnapshot:
		return withToken(replica.AtExactSnapshot, r.AtExactSnapshot)
	}
	return replica.Consistency{}, &RequestError{Err: errNoRequirement}
}

func withToken(mode replica.Mode, t *v1.ZedToken) (replica.Consistency, error) {
	if t.GetToken() == "" {
		return replica.Consistency{}, Invalid("this consistency needs a token, but the token is empty")
	}
	return replica.Consistency{Mode: mode, Token: t.GetToken()}, nil
}

func FromToken(token string) *v1.ZedToken { return &v1.ZedToken{Token: token} }

// ToObject converts an object and refuses the wildcard. field is the name of the
// object in the request, for errors.
func ToObject(o *v1.ObjectReference, field string) (engine.Object, error) {
	if o.GetObjectId() == engine.Wildcard {
		return engine.Object{}, Invalid("%s must be one object: the wildcard * is allowed only as a subject", field)
	}
	return toObjectOrWildcard(o, field)
}

func toObjectOrWildcard(o *v1.ObjectReference, field string) (engine.Object, error) {
	if o == nil {
		return engine.Object{}, Invalid("%s is missing", field)
	}
	if err := engine.CheckTypeName(o.ObjectType); err != nil {
		return engine.Object{}, Invalid("%s: %w", field, err)
	}
	if o.ObjectId != engine.Wildcard {
		if err := objectid.WithHint(engine.CheckObjectID(o.ObjectId)); err != nil {
			return engine.Object{}, Invalid("%s: %w", field, err)
		}
	}
	return engine.Object{Type: o.ObjectType, ID: o.ObjectId}, nil
}

// ToSubject converts a subject, which can be a wildcard.
func ToSubject(s *v1.SubjectReference, field string) (engine.Subject, error) {
	if s == nil {
		return engine.Subject{}, Invalid("%s is missing", field)
	}
	o, err := toObjectOrWildcard(s.Object, field)
	if err != nil {
		return engine.Subject{}, err
	}
	if s.OptionalRelation != "" {
		if o.ID == engine.Wildcard {
			return engine.Subject{}, Invalid("%s is a wildcard with the relation %q: a wildcard cannot have a relation", field, s.OptionalRelation)
		}
		if err := engine.CheckRelationName(s.OptionalRelation); err != nil {
			return engine.Subject{}, Invalid("%s: %w", field, err)
		}
	}
	return engine.Subject{Object: o, Relation: s.OptionalRelation}, nil
}

// CheckPermissionName checks the syntax of a name. It accepts "", for which the
// schema later reports an unknown permission.
func CheckPermissionName(name string) error {
	if name == "" {
		return nil
	}
	if err := engine.CheckRelationName(name); err != nil {
		return Invalid("permission: %w", err)
	}
	return nil
}

// ToRelationship converts a relationship to write or delete.
func ToRelationship(r *v1.Relationship) (engine.Relationship, error) {
	if r == nil {
		return engine.Relationship{}, Invalid("the relationship is missing")
	}
	resource, err := ToObject(r.Resource, "resource")
	if err != nil {
		return engine.Relationship{}, err
	}
	if err := engine.CheckRelationName(r.Relation); err != nil {
		return engine.Relationship{}, Invalid("relation: %w", err)
	}
	subject, err := ToSubject(r.Subject, "subject")
	if err != nil {
		return engine.Relationship{}, err
	}
	out := engine.Relationship{Resource: resource, Relation: r.Relation, Subject: subject}
	out.Trait, err = toTrait(r)
	if err != nil {
		return engine.Relationship{}, fmt.Errorf("%s: %w", out, err)
	}
	return out, nil
}

func toTrait(r *v1.Relationship) (*engine.Trait, error) {
	if r.OptionalCaveat == nil && r.OptionalExpiresAt == nil {
		return nil, nil
	}
	t := &engine.Trait{}
	if c := r.OptionalCaveat; c != nil {
		if err := checkCaveatName(c.CaveatName); err != nil {
			return nil, err
		}
		t.Caveat = c.CaveatName
		var err error
		if t.Context, err = ToMap(c.Context); err != nil {
			return nil, fmt.Errorf("context of caveat %s: %w", c.CaveatName, err)
		}
	}
	if at := r.OptionalExpiresAt; at != nil {
		if err := at.CheckValid(); err != nil {
			return nil, Invalid("optional_expires_at: %w", err)
		}
		t.Expires = at.AsTime()
		if t.Expires.IsZero() {
			return nil, Invalid("optional_expires_at is %s, which means that no time is set; specify a later time", t.Expires.Format(time.RFC3339))
		}
	}
	return t, nil
}

// checkCaveatName checks the syntax of a caveat's name. The schema decides whether
// the caveat exists.
func checkCaveatName(name string) error {
	const most = 128 // bytes
	ok := name != "" && len(name) <= most
	for i := 0; ok && i < len(name); i++ {
		c := name[i]
		ok = ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z') || ('0' <= c && c <= '9') || c == '_' ||
			(i > 0 && (c == '/' || c == '|' || c == '-'))
	}
	if !ok {
		return Invalid("%.80q is not a caveat name: 1 to %d letters, digits and _ / | -", name, most)
	}
	return nil
}

func FromRelationship(r engine.Relationship) (*v1.Relationship, error) {
	out, err := relproto.Relationship(r, FromMap)
	if err != nil {
		return nil, fmt.Errorf("%s: stored context: %w", r.Key(), err)
	}
	return out, nil
}

// FromTime converts a time. The zero time becomes nil.
func FromTime(t time.Time) *timestamppb.Timestamp {
	if t.IsZero() {
		return nil
	}
	return timestamppb.New(t)
}

// ToFilter converts a filter of relationships.
func ToFilter(f *v1.RelationshipFilter) (store.Filter, error) {
	out := store.Filter{
		ResourceType: f.GetResourceType(), ResourceID: f.GetOptionalResourceId(),
		ResourceIDPrefix: f.GetOptionalResourceIdPrefix(), Relation: f.GetOptionalRelation(),
	}
	if s := f.GetOptionalSubjectFilter(); s != nil {
		out.Subject = &store.SubjectFilter{Type: s.SubjectType, ID: s.OptionalSubjectId}
		if s.OptionalRelation != nil {
			relation := s.OptionalRelation.Relation
			out.Subject.Relation = &relation
		}
	}
	switch {
	case out == store.Filter{}:
		return out, invalidFilter(out, "selects everything: specify at least one field")
	case out.ResourceID != "" && out.ResourceIDPrefix != "":
		return out, invalidFilter(out, "has both a resource id and a prefix of it: specify one")
	}
	return out, nil
}

// RefuseMissingIDs refuses an unbounded delete that looks as if its subject id was empty. remedy says
// how the caller can delete the relationships of all subjects.
func RefuseMissingIDs(deletes []store.FilterDelete, remedy string) error {
	for _, d := range deletes {
		if d.Limit == 0 && d.Filter.LacksIDs() {
			return invalidFilter(d.Filter, "has a subject type but no id, so it would delete the relationships of all such subjects: specify an id, or "+remedy)
		}
	}
	return nil
}

func ToPreconditions(preconditions []*v1.Precondition, limit int) ([]store.Precondition, error) {
	if len(preconditions) > limit {
		return nil, TooMany(v1.ErrorReason_ERROR_REASON_TOO_MANY_PRECONDITIONS_IN_REQUEST, "precondition", len(preconditions), limit)
	}
	out := make([]store.Precondition, len(preconditions))
	for i, p := range preconditions {
		f, err := ToFilter(p.GetFilter())
		if err != nil {
			return nil, fmt.Errorf("precondition %d: %w", i, err)
		}
		out[i] = store.Precondition{Filter: f, MustMatch: p.Operation == v1.Precondition_OPERATION_MUST_MATCH}
	}
	return out, nil
}

func ToUpdate(u *v1.RelationshipUpdate) (store.Update, error) {
	r, err := ToRelationship(u.GetRelationship())
	if err != nil {
		return store.Update{}, err
	}
	switch u.Operation {
	case v1.RelationshipUpdate_OPERATION_CREATE:
		return store.Update{Op: store.Create, Relationship: r}, nil
	case v1.RelationshipUpdate_OPERATION_TOUCH:
		return store.Update{Op: store.Touch, Relationship: r}, nil
	case v1.RelationshipUpdate_OPERATION_DELETE:
		return store.Update{Op: store.Delete, Relationship: r.Key()}, nil
	}
	return store.Update{}, Invalid("operation %d is not one of CREATE, TOUCH and DELETE", u.Operation)
}

func FromState(s engine.State) v1.CheckPermissionResponse_Permissionship {
	switch s {
	case engine.Yes:
		return v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION
	case engine.Conditional:
		return v1.CheckPermissionResponse_PERMISSIONSHIP_CONDITIONAL_PERMISSION
	default:
		return v1.CheckPermissionResponse_PERMISSIONSHIP_NO_PERMISSION
	}
}

func FromFoundState(s engine.State) v1.LookupPermissionship {
	if s == engine.Conditional {
		return v1.LookupPermissionship_LOOKUP_PERMISSIONSHIP_CONDITIONAL_PERMISSION
	}
	return v1.LookupPermissionship_LOOKUP_PERMISSIONSHIP_HAS_PERMISSION
}

// FromMissing converts the caveat parameters that an answer still needs; nil if
// there are none.
func FromMissing(missing []string) *v1.PartialCaveatInfo {
	if len(missing) == 0 {
		return nil
	}
	return &v1.PartialCaveatInfo{MissingRequiredContext: slices.Clone(missing)}
}

// FromTree converts an expansion.
func FromTree(t *engine.Tree) *v1.PermissionRelationshipTree {
	out := &v1.PermissionRelationshipTree{ExpandedObject: relproto.Object(t.Resource), ExpandedRelation: t.Relation}
	if t.Op == engine.TreeLeaf {
		leaf := &v1.DirectSubjectSet{}
		for _, s := range t.Subjects {
			leaf.Subjects = append(leaf.Subjects, relproto.Subject(s.Subject))
		}
		out.TreeType = &v1.PermissionRelationshipTree_Leaf{Leaf: leaf}
		return out
	}
	set := &v1.AlgebraicSubjectSet{Operation: fromTreeOp(t.Op)}
	for _, c := range t.Children {
		set.Children = append(set.Children, FromTree(c))
	}
	out.TreeType = &v1.PermissionRelationshipTree_Intermediate{Intermediate: set}
	return out
}

func fromTreeOp(op engine.TreeOp) v1.AlgebraicSubjectSet_Operation {
	switch op {
	case engine.TreeIntersection:
		return v1.AlgebraicSubjectSet_OPERATION_INTERSECTION
	case engine.TreeExclusion:
		return v1.AlgebraicSubjectSet_OPERATION_EXCLUSION
	default:
		return v1.AlgebraicSubjectSet_OPERATION_UNION
	}
}

// FromFoundSubject converts a result of a lookup. It also sets the deprecated
// fields, because clients still read them.
func FromFoundSubject(found engine.SubjectResult) *v1.LookupSubjectsResponse {
	subject := fromResolved(found)
	resp := &v1.LookupSubjectsResponse{Subject: subject}
	//lint:ignore SA1019 clients read it
	resp.SubjectObjectId = subject.SubjectObjectId
	//lint:ignore SA1019 clients read it
	resp.Permissionship = subject.Permissionship
	//lint:ignore SA1019 clients read it
	resp.PartialCaveatInfo = subject.PartialCaveatInfo
	for _, x := range found.Excluded {
		resp.ExcludedSubjects = append(resp.ExcludedSubjects, fromResolved(x))
		//lint:ignore SA1019 clients read it
		resp.ExcludedSubjectIds = append(resp.ExcludedSubjectIds, x.ID)
	}
	return resp
}

// fromResolved converts one subject. For a subject that a wildcard excludes, the
// permissionship says whether the exclusion is certain or conditional.
func fromResolved(found engine.SubjectResult) *v1.ResolvedSubject {
	return &v1.ResolvedSubject{
		SubjectObjectId: found.ID, Permissionship: FromFoundState(found.State), PartialCaveatInfo: FromMissing(found.Missing),
	}
}

// ClusterName returns the name of a cluster for people, or "" for 0.
func ClusterName(id uint64) string {
	if id == 0 {
		return ""
	}
	return fmt.Sprintf("%016x", id)
}
