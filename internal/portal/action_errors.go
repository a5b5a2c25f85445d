package portal

import (
	"fmt"
	"time"

	"github.com/pemba-authz/pemba/engine"
)

// Code is the kind of a *Error.
type Code uint8

const (
	NotSignedIn Code = iota // nobody is signed in, or the credentials were wrong
	NotAllowed              // a permission is missing
	NotFound                // it does not exist, or belongs to another company
	Invalid                 // a field of the request is not valid
	Taken                   // it already exists
	Rule                    // a domain rule forbids it in the current state
	Conflict                // another user changed something that the request relied on
	Locked                  // too many attempts; try again later
)

// Error is the error for a request that was refused. Nothing was changed.
type Error struct {
	Code Code
	Msg  string // what was wrong, and what would be right

	Field      string        // of the request; for Invalid and Taken
	Rule       string        // number in docs/portal/overview.md#rules: "12"
	Resource   engine.Object // object on which the permission is missing
	Permission string        // the missing permission
	Grantors   []string      // who can grant it: names and e-mail addresses, at most 5
	RetryAfter time.Duration // for Locked

	full string // the subscription that has too few licenses
}

func (r *Error) Error() string { return r.Msg }

// invalid refuses a request because of one of its fields.
func invalid(field, format string, args ...any) error {
	return &Error{Code: Invalid, Field: field, Msg: field + ": " + fmt.Sprintf(format, args...)}
}

// ruleViolation refuses a request that a domain rule forbids in the current state. rule is its
// number in docs/portal/overview.md#rules.
func ruleViolation(rule, format string, args ...any) error {
	return &Error{Code: Rule, Rule: rule, Msg: fmt.Sprintf(format, args...)}
}

// notFound refuses a request for an id that does not exist in the caller's company.
func notFound(what, id string) error {
	return &Error{Code: NotFound, Msg: fmt.Sprintf("there is no %s %.64q in this company", what, id)}
}

// conflict refuses a request because another user changed something it relied on.
func conflict(format string, args ...any) error {
	return &Error{Code: Conflict, Msg: fmt.Sprintf(format, args...)}
}
