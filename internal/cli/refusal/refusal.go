// Package refusal recognizes the errors of a Pemba server to which a command reacts.
package refusal

import (
	"strings"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/status"
)

// Kind is one cause of errors.
type Kind struct {
	reason   string
	metadata string // a key, where the reason has other causes too
	fragment string // of the message
}

// The reasons are those of internal/protocol/reason.
var (
	KeyRate        = Kind{reason: "KEY_RATE_EXCEEDED"}
	InvalidToken   = Kind{reason: "INVALID_TOKEN"}
	OutOfScope     = Kind{reason: "OUT_OF_SCOPE"}
	StoresDisabled = Kind{reason: "STORES_DISABLED"}
	ImportDiverged = Kind{reason: "IMPORT_DIVERGED"}
	UndefinedName  = Kind{metadata: "has_undefined_name", fragment: "is not defined"}
	Condition      = Kind{reason: "CONDITION_FAILED", fragment: "condition "}
	CostLimit      = Kind{reason: "CONDITION_COST_EXCEEDED", metadata: "exceeds_cost_limit", fragment: "costs more than"}

	ImportBesideSource = Kind{reason: "IMPORT_BESIDE_SOURCE"}
	NoGrantsReached    = Kind{fragment: "grants anything to the type"}
)

// Matches leaves the status code to the caller, because OpenFGA's API has codes of its own.
func (k Kind) Matches(err error) bool {
	s := status.Convert(err)
	for _, detail := range s.Details() {
		info, ok := detail.(*errdetails.ErrorInfo)
		if ok && ((k.reason != "" && info.Reason == k.reason) || info.Metadata[k.metadata] != "") {
			return true
		}
	}
	return k.fragment != "" && strings.Contains(s.Message(), k.fragment)
}
