package engine

import (
	"github.com/pemba-authz/pemba/schema"
)

// Old log entries are applied again by the rules of their cluster version.

// ValidateBefore6 is Validate by the rules of cluster versions 4 and 5, which refuse null
// for a parameter of type any, infinities, and times that are not strictly RFC 3339.
func ValidateBefore6(s *schema.Schema, r Relationship) error { return validate(s, r, valuesBefore6) }

// ValidateOld is Validate by the rules of clusters before version 4, which refuse
// null among the items of a collection of any.
func ValidateOld(s *schema.Schema, r Relationship) error { return validate(s, r, valuesBefore4) }

// checkOld applies the rules of clusters before version 4, if the program has them.
func checkOld(p schema.Program, values map[string]any) error {
	if p, ok := p.(interface{ CheckOld(map[string]any) error }); ok {
		return p.CheckOld(values)
	}
	return nil
}

// checkBefore6 applies the rules of clusters before version 6, if the program has them.
func checkBefore6(p schema.Program, stored, request map[string]any) error {
	if p, ok := p.(interface {
		CheckBefore6(stored, request map[string]any) error
	}); ok {
		return p.CheckBefore6(stored, request)
	}
	return nil
}
