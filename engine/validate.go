package engine

import (
	"fmt"
	"strings"

	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// UnknownTypeError means that the schema does not define a type.
type UnknownTypeError struct {
	Type    string
	Nearest string // a defined type with a similar name; may be empty
}

func (e *UnknownTypeError) Error() string {
	return fmt.Sprintf("object definition %#q not found%s", e.Type, didYouMean(e.Nearest)) // clients match SpiceDB's phrase
}

// UnknownRelationError means that a type has no such relation or permission.
type UnknownRelationError struct {
	Type, Relation string
	Nearest        string // a member of the type with a similar name; may be empty
}

func (e *UnknownRelationError) Error() string {
	return fmt.Sprintf("relation/permission %#q not found under definition %#q%s", e.Relation, e.Type, didYouMean(e.Nearest))
}

func didYouMean(name string) string {
	if name == "" {
		return ""
	}
	return fmt.Sprintf(", did you mean %q?", name)
}

// PermissionWriteError means that a relationship names a permission instead of a
// relation.
type PermissionWriteError struct{ Type, Permission string }

func (e *PermissionWriteError) Error() string {
	return fmt.Sprintf("%q of %q is a permission: relationships can be written only to relations", e.Permission, e.Type)
}

// SubjectTypeError means that a relation does not allow this kind of subject.
type SubjectTypeError struct {
	Type, Relation string
	Subject        string   // the kind of the given subject: "user:* with c"
	Allowed        []string // what the relation allows
}

func (e *SubjectTypeError) Error() string {
	return fmt.Sprintf("relation %q of %q does not allow %s: it allows %s", e.Relation, e.Type, e.Subject, strings.Join(e.Allowed, ", "))
}

// Resolve returns the relation or permission of a type, or an
// *UnknownTypeError or *UnknownRelationError.
func Resolve(s *schema.Schema, typeName, relation string) (*schema.Relation, error) {
	t := s.Type(typeName)
	if t == nil {
		return nil, unknownType(s, typeName)
	}
	r := t.Relation(relation)
	if r == nil {
		known := make([]string, len(t.Members))
		for i, m := range t.Members {
			known[i] = m.Name
		}
		return nil, &UnknownRelationError{Type: typeName, Relation: relation, Nearest: syntax.Nearest(relation, known)}
	}
	return r, nil
}

// CheckType returns an *UnknownTypeError if the schema does not define the type.
func CheckType(s *schema.Schema, name string) error {
	if s.Type(name) == nil {
		return unknownType(s, name)
	}
	return nil
}

func unknownType(s *schema.Schema, name string) error {
	known := make([]string, 0, len(s.Types()))
	for _, t := range s.Types() {
		known = append(known, t.Name)
	}
	return &UnknownTypeError{Type: name, Nearest: syntax.Nearest(name, known)}
}

// Validate returns an error if the schema does not allow the relationship: an
// *UnknownTypeError, *UnknownRelationError, *PermissionWriteError,
// *SubjectTypeError, or the caveat's own error if the context does not fit its
// parameters.
func Validate(s *schema.Schema, r Relationship) error { return validate(s, r, currentValues) }

// valueRules selects the caveat values that a cluster version accepts.
type valueRules int

const (
	currentValues valueRules = iota
	valuesBefore6
	valuesBefore4
)

func validate(s *schema.Schema, r Relationship, rules valueRules) error {
	relation, err := Resolve(s, r.Resource.Type, r.Relation)
	if err != nil {
		return err
	}
	if relation.IsPermission() {
		return &PermissionWriteError{Type: r.Resource.Type, Permission: r.Relation}
	}
	if s.Type(r.Subject.Type) == nil {
		return unknownType(s, r.Subject.Type)
	}
	if r.Subject.Relation != "" {
		if _, err := Resolve(s, r.Subject.Type, r.Subject.Relation); err != nil {
			return err
		}
	}
	var caveatName string
	var expires bool
	if r.Trait != nil {
		caveatName = r.Trait.Caveat
		expires = !r.Trait.Expires.IsZero()
	}
	if !relation.Allows(r.Subject.Type, r.Subject.Relation, r.Subject.IsWildcard(), caveatName, expires) {
		return subjectTypeError(relation, r.Subject, caveatName, expires)
	}
	if caveatName == "" || len(r.Trait.Context) == 0 {
		return nil
	}
	program := s.Caveat(caveatName).Program
	switch rules {
	case valuesBefore4:
		err = checkOld(program, r.Trait.Context)
	case valuesBefore6:
		err = checkBefore6(program, r.Trait.Context, nil)
	}
	if err == nil {
		err = program.CheckContext(r.Trait.Context, true)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", r.Key(), err)
	}
	return nil
}

func subjectTypeError(r *schema.Relation, subject Subject, caveatName string, expires bool) error {
	kind := &schema.Allowed{Type: &schema.Type{Name: subject.Type}, Wildcard: subject.IsWildcard(), Expiration: expires}
	if subject.Relation != "" {
		kind.Relation = &schema.Relation{Type: kind.Type, Name: subject.Relation}
	}
	if caveatName != "" {
		kind.Caveat = &schema.Caveat{Name: caveatName}
	}
	allowed := make([]string, len(r.Allowed))
	for i, a := range r.Allowed {
		allowed[i] = a.String()
	}
	return &SubjectTypeError{Type: r.Type.Name, Relation: r.Name, Subject: kind.String(), Allowed: allowed}
}
