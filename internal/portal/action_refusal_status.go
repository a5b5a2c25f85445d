package portal

import (
	"maps"
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
)

// faultStatuses are the codes and reasons of the portal's refusals.
var faultStatuses = [...]struct {
	code   codes.Code
	reason string
}{
	NotSignedIn: {codes.Unauthenticated, "NOT_SIGNED_IN"},
	NotAllowed:  {codes.PermissionDenied, "NOT_ALLOWED"},
	NotFound:    {codes.NotFound, "NOT_FOUND"},
	Invalid:     {codes.InvalidArgument, "INVALID_FIELD"},
	Taken:       {codes.AlreadyExists, "TAKEN"},
	Rule:        {codes.FailedPrecondition, "RULE"},
	Conflict:    {codes.Aborted, "CONFLICT"},
	Locked:      {codes.ResourceExhausted, "LOCKED"},
}

// As lets the server convert r to a gRPC status without importing this package.
func (r *Error) As(target any) bool {
	to, ok := target.(**apiconv.PortalError)
	if !ok {
		return false
	}
	metadata := map[string]string{"field": r.Field, "rule": r.Rule, "permission": r.Permission, "grantors": strings.Join(r.Grantors, "; ")}
	if r.Permission != "" {
		metadata["resource"] = r.Resource.String()
	}
	maps.DeleteFunc(metadata, func(_, value string) bool { return value == "" })
	s := faultStatuses[r.Code]
	*to = &apiconv.PortalError{Code: s.code, Reason: s.reason, Metadata: metadata, RetryAfter: r.RetryAfter}
	return true
}
