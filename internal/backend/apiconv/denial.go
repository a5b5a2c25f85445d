package apiconv

import (
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/protocol/reason"
)

// Denial refuses a call because of its caller. It converts to a gRPC status.
type Denial struct {
	Code  codes.Code
	Why   string // label of the metric; has few distinct values
	Msg   string
	Retry time.Duration // when to try again; 0: a retry does not help

	Reason reason.Reason // "" for none
}

func (d *Denial) Error() string { return d.Msg }

// OfToken reports whether the token itself is invalid, as opposed to the role of
// its owner being too low.
func (d *Denial) OfToken() bool {
	return d.Why == WrongToken || d.Why == ExpiredToken || d.Why == ExpiredKey
}

const (
	WrongToken   = "wrong_token"
	ExpiredToken = "expired_token"
	ExpiredKey   = "expired_key"
)

// GRPCStatus returns the status that the caller gets.
func (d *Denial) GRPCStatus() *status.Status {
	v := Verdict{Code: d.Code}
	if d.Reason != "" {
		v.Reason = d.Reason
	}
	if d.Retry > 0 {
		v.retry = &d.Retry
	}
	return v.Status(d.Msg)
}
