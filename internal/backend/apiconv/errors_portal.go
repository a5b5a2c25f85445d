package apiconv

import (
	"time"

	"google.golang.org/grpc/codes"
)

// These begin the keys of the portal's documents. They are here for packages that must not link the portal.
const (
	PortalDocuments = "portal/"
	PortalCompanies = PortalDocuments + "c/"
	ErasedDocuments = PortalDocuments + "erased/"
)

// PortalError is the status of a portal.Error.
type PortalError struct {
	Code       codes.Code
	Reason     string
	Metadata   map[string]string
	RetryAfter time.Duration
}

func (e *PortalError) Error() string { return e.Reason }

func portalVerdict(e *PortalError) Verdict {
	v := Verdict{Code: e.Code, Reason: portalReason(e.Reason), metadata: e.Metadata}
	if e.RetryAfter > 0 {
		v.retry = &e.RetryAfter
	}
	return v
}
