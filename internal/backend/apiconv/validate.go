package apiconv

import (
	"errors"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/openfga"
)

// errNoRequirement refuses an empty Consistency message.
var errNoRequirement = errors.New("consistency has no requirement: specify one of minimize_latency, at_least_as_fresh, at_exact_snapshot, fully_consistent, or omit consistency")

// Validate checks the rules in the definition of a message, and returns a
// *RequestError. It skips messages with many objects: convert.go checks those while
// it converts them, which saves a pass.
func Validate(m any) error {
	if c, ok := m.(interface{ GetConsistency() *v1.Consistency }); ok {
		if c := c.GetConsistency(); c != nil && c.GetRequirement() == nil {
			return &RequestError{Err: errNoRequirement}
		}
	}
	if r, ok := m.(*v1.WriteRelationshipsRequest); ok && PlainWrite(r) {
		return nil
	}
	switch m.(type) {
	case *v1.CheckPermissionRequest, *v1.CheckBulkPermissionsRequest, *v1.BulkCheckPermissionRequest,
		*v1.ImportBulkRelationshipsRequest, *v1.BulkImportRelationshipsRequest:
		return nil
	}
	if err := refuseEncodedFilter(m); err != nil {
		return err
	}
	if v, ok := m.(interface {
		proto.Message
		Validate() error
	}); ok {
		if v.ProtoReflect().Descriptor().ParentFile().Package() == "openfga.v1" {
			return openfga.Validate(v)
		}
		if err := v.Validate(); err != nil {
			return &RequestError{Err: brokenRule(v.ProtoReflect(), err)}
		}
	}
	if v, ok := m.(interface {
		proto.Message
		checkedByHand
	}); ok && v.HandwrittenValidate() != nil {
		return &RequestError{Err: misplacedWildcard(v.ProtoReflect(), "")}
	}
	return nil
}

// PlainWrite reports whether a write is valid and has no caveats, expirations, preconditions
// or metadata. The rules in its definition are regular expressions, which cost more than
// storing the updates. So they are only used for other writes, and to say what is wrong.
func PlainWrite(r *v1.WriteRelationshipsRequest) bool {
	for _, u := range r.Updates {
		if op := u.GetOperation(); op < v1.RelationshipUpdate_OPERATION_CREATE || op > v1.RelationshipUpdate_OPERATION_DELETE {
			return false
		}
		if plain, err := ToRelationship(u.Relationship); err != nil || plain.Trait != nil {
			return false
		}
	}
	return len(r.OptionalPreconditions) == 0 && r.OptionalTransactionMetadata == nil
}
