// Package reason defines the error reasons for which the APIs of SpiceDB and OpenFGA have no name.
package reason

import (
	"fmt"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Domain is the domain of these reasons in an ErrorInfo.
const Domain = "pemba"

// Reason is the reason in an ErrorInfo. docs/reference/errors.md describes each.
type Reason string

// The reasons. Clients match them, so they never change.
const (
	NoSafeOrder Reason = "NO_SAFE_ORDER"
	PlanChanged Reason = "PLAN_CHANGED"
	Suspended   Reason = "SUSPENDED"
	StaleCopy   Reason = "STALE_COPY"
	StaleNode   Reason = "STALE_NODE"

	// Paused refuses a write that may have waited for a paused server. Nothing of it was applied.
	Paused Reason = "SERVER_PAUSED"

	BreaksAssertions Reason = "BREAKS_ASSERTIONS"

	// WouldGrant refuses a delete before it writes. The other two fail one after it has deleted what it
	// could, which is nothing if Incomplete refuses the flags of a tenant.
	WouldGrant  Reason = "WOULD_GRANT"
	Incomplete  Reason = "INCOMPLETE"
	NotCompared Reason = "NOT_COMPARED"

	ImportBesideSource Reason = "IMPORT_BESIDE_SOURCE"

	// EvaluationLimit fails a query in a store that would fail again if it were repeated.
	EvaluationLimit Reason = "EVALUATION_LIMIT_EXCEEDED"

	// The command line tells refusals apart by these; see internal/cli/refusal.
	KeyRate        Reason = "KEY_RATE_EXCEEDED"
	InvalidToken   Reason = "INVALID_TOKEN"
	OutOfScope     Reason = "OUT_OF_SCOPE"
	StoresDisabled Reason = "STORES_DISABLED"
	ImportDiverged Reason = "IMPORT_DIVERGED"
	Condition      Reason = "CONDITION_FAILED"
	ConditionCost  Reason = "CONDITION_COST_EXCEEDED"
)

func (r Reason) String() string { return string(r) }

// Status returns a status that has the reason as its detail.
func (r Reason) Status(code codes.Code, message string) *status.Status {
	return r.StatusWith(code, message, nil)
}

// StatusWith is Status with metadata, from which a program can word its own message.
func (r Reason) StatusWith(code codes.Code, message string, metadata map[string]string) *status.Status {
	plain := status.New(code, message)
	detailed, err := plain.WithDetails(&errdetails.ErrorInfo{Reason: string(r), Domain: Domain, Metadata: metadata})
	if err != nil {
		return plain
	}
	return detailed
}

// Errorf is status.Errorf with the reason.
func (r Reason) Errorf(code codes.Code, format string, args ...any) error {
	return r.Status(code, fmt.Sprintf(format, args...)).Err()
}

// Matches reports whether an error has the reason.
func (r Reason) Matches(err error) bool {
	for _, detail := range status.Convert(err).Details() {
		if info, ok := detail.(*errdetails.ErrorInfo); ok && info.Domain == Domain && info.Reason == string(r) {
			return true
		}
	}
	return false
}

// OrderRefusal refuses a change that has no safe order. It ends the message with the way to
// proceed without one, which every such change has.
func OrderRefusal(format string, args ...any) error {
	return NoSafeOrder.Errorf(codes.FailedPrecondition, "%s. With --unordered (the header pemba-unordered: true) it is written in any order: "+
		"until it is complete, and if it is interrupted, checks may allow what neither the old nor the new state allows", fmt.Sprintf(format, args...))
}
