package embedded

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
)

// Values is the caveat context of a request; it may be nil. Values are converted as by
// encoding/json. Give a duration as a string, such as "90m".
type Values map[string]any

// ErrMissingContext means that a result depends on a caveat parameter that was not supplied.
var ErrMissingContext = errors.New("missing caveat context")

// Check reports whether subject ("user:ana") has permission on resource ("document:plan").
// The result is false whenever there is an error.
func (db *DB) Check(ctx context.Context, resource, permission, subject string, values Values) (bool, error) {
	r, resourceErr := parseResource(resource)
	s, subjectErr := parseSubject(subject)
	v, valuesErr := values.message()
	if err := cmp.Or(resourceErr, subjectErr, valuesErr); err != nil {
		return false, err
	}
	answer, err := db.permissions.CheckPermission(ctx, &v1.CheckPermissionRequest{
		Consistency: fullyConsistent(), Resource: r, Permission: permission, Subject: s, Context: v,
	})
	if err != nil {
		return false, err
	}
	if answer.Permissionship == v1.CheckPermissionResponse_PERMISSIONSHIP_CONDITIONAL_PERMISSION {
		return false, missingContext(answer.PartialCaveatInfo)
	}
	return answer.Permissionship == v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION, nil
}

// LookupResources returns the sorted IDs of all resources of a type on which subject has
// permission. It never returns a partial result.
func (db *DB) LookupResources(ctx context.Context, resourceType, permission, subject string, values Values) ([]string, error) {
	s, subjectErr := parseSubject(subject)
	v, valuesErr := values.message()
	if err := cmp.Or(subjectErr, valuesErr); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := db.permissions.LookupResources(ctx, &v1.LookupResourcesRequest{
		Consistency: fullyConsistent(), ResourceObjectType: resourceType, Permission: permission, Subject: s, Context: v,
	})
	if err != nil {
		return nil, err
	}
	var ids []string
	for {
		found, err := stream.Recv()
		switch {
		case errors.Is(err, io.EOF):
			slices.Sort(ids)
			return ids, nil
		case err != nil:
			return nil, err
		case found.Permissionship == conditional:
			return nil, missingContext(found.PartialCaveatInfo)
		}
		ids = append(ids, found.ResourceObjectId)
	}
}

// Subjects is the result of LookupSubjects. Its lists are sorted.
type Subjects struct {
	IDs      []string // subjects that have the permission individually
	Wildcard bool     // every subject of the type has it, unless it is in Excluded
	Excluded []string
}

// LookupSubjects returns all subjects of a type ("user" or "group#member") that have
// permission on resource. It never returns a partial result.
func (db *DB) LookupSubjects(ctx context.Context, resource, permission, subjectType string, values Values) (Subjects, error) {
	r, resourceErr := parseResource(resource)
	v, valuesErr := values.message()
	if err := cmp.Or(resourceErr, valuesErr); err != nil {
		return Subjects{}, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	name, relation, _ := strings.Cut(subjectType, "#")
	stream, err := db.permissions.LookupSubjects(ctx, &v1.LookupSubjectsRequest{
		Consistency: fullyConsistent(), Resource: r, Permission: permission,
		SubjectObjectType: name, OptionalSubjectRelation: relation, Context: v,
	})
	if err != nil {
		return Subjects{}, err
	}
	var all Subjects
	for {
		found, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			slices.Sort(all.IDs)
			slices.Sort(all.Excluded)
			return all, nil
		}
		if err == nil {
			err = all.add(found)
		}
		if err != nil {
			return Subjects{}, err
		}
	}
}

func (s *Subjects) add(found *v1.LookupSubjectsResponse) error {
	switch subject := found.Subject; {
	case subject.Permissionship == conditional:
		return missingContext(subject.PartialCaveatInfo)
	case subject.SubjectObjectId == engine.Wildcard:
		s.Wildcard = true
	default:
		s.IDs = append(s.IDs, subject.SubjectObjectId)
	}
	for _, excluded := range found.ExcludedSubjects {
		if excluded.Permissionship == conditional {
			return missingContext(excluded.PartialCaveatInfo)
		}
		s.Excluded = append(s.Excluded, excluded.SubjectObjectId)
	}
	return nil
}

const conditional = v1.LookupPermissionship_LOOKUP_PERMISSIONSHIP_CONDITIONAL_PERMISSION

func missingContext(info *v1.PartialCaveatInfo) error {
	return fmt.Errorf("%w: %s", ErrMissingContext, strings.Join(info.GetMissingRequiredContext(), ", "))
}

func fullyConsistent() *v1.Consistency {
	return &v1.Consistency{Requirement: &v1.Consistency_FullyConsistent{FullyConsistent: true}}
}
