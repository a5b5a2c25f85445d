package permsets

import (
	"errors"
	"fmt"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/protocol/importstate"
	"github.com/pemba-authz/pemba/schema"
)

// The server and the sync process must agree on whether a followed permission can have rows: if
// one requested rows that the other refused, no revocation would arrive any more.
//
// A schema change may take all rows from a permission, but never stops the other permissions. So
// a permission without rows is refused only when it is first selected, as a probable mistake.

// emptyError says that a permission is defined, but that no subject of a type can have it.
type emptyError struct {
	relation *schema.Relation
	subjects *schema.Type
}

func (e *emptyError) Error() string {
	return fmt.Sprintf("%s can never contain a %s: no relation on any path allows one", e.relation, e.subjects.Name)
}

// ResolveFollowed returns a permission's relation and the type of its subjects, or why it has no rows:
// either it is empty (see IsEmpty), or the schema lacks one of its names.
func ResolveFollowed(s *schema.Schema, resourceType, permission, subjectType string) (*schema.Relation, *schema.Type, error) {
	r, err := engine.Resolve(s, resourceType, permission)
	if err != nil {
		return nil, nil, err
	}
	t := s.Type(subjectType)
	if t == nil {
		return nil, nil, &engine.UnknownTypeError{Type: subjectType}
	}
	if !r.ReachesType(t) {
		return nil, nil, &emptyError{r, t}
	}
	return r, t, nil
}

// IsEmpty reports whether an error of Resolve means that nobody can have the permission, as with
// nil. Checks then deny, whereas they fail for a name that the schema lacks.
func IsEmpty(err error) bool {
	_, ok := errors.AsType[*emptyError](err)
	return ok
}

// FollowRefusal returns an error of ResolveFollowed if it forbids selecting the permission for the first time,
// and otherwise nil. A suspended schema has nil in place of rules that will return.
func FollowRefusal(s *schema.Schema, err error) error {
	suspended := s.Type(importstate.CopyInProgress) != nil || s.Type(importstate.WriteInProgress) != nil
	if suspended && IsEmpty(err) {
		return nil
	}
	return err
}
