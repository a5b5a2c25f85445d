package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/cli/refusal"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
)

// ServerError is what a server answered instead of what was asked for.
type ServerError struct {
	where  string // the server
	Status *status.Status
}

// CallError turns the error of a call into a *serverError; nil stays nil.
func CallError(where string, err error) error {
	if err == nil {
		return nil
	}
	p := status.Convert(err).Proto()
	p.Code = int32(openfga.PlainCode(codes.Code(p.Code)))
	return &ServerError{where, status.FromProto(p)}
}

// GRPCStatus makes the status be found by package status.
func (e *ServerError) GRPCStatus() *status.Status { return e.Status }

// Is finds what a context ended with.
func (e *ServerError) Is(target error) bool {
	return (target == context.Canceled && e.Status.Code() == codes.Canceled) ||
		(target == context.DeadlineExceeded && e.Status.Code() == codes.DeadlineExceeded)
}

func (e *ServerError) Error() string {
	msg := e.Status.Message()
	if e.ofPortal() {
		return msg
	}
	if e.tooLargeForProxy() {
		return fmt.Sprintf("the proxy at %s rejected the request as too large (HTTP 413): raise its limit, in nginx client_max_body_size", e.where)
	}
	if StreamReset(e) {
		return fmt.Sprintf("%s; a proxy at %s may have lost its server, or may limit the size of a stream (in nginx, client_max_body_size)", msg, e.where)
	}
	switch e.Status.Code() {
	case codes.Unavailable:
		if detail, ok := transportFault(msg); ok {
			if strings.Contains(detail, "looked like an HTTP/1.1 header") {
				return fmt.Sprintf("%s is an HTTP port; use the server's gRPC port (50051 by default)", e.where)
			}
			return fmt.Sprintf("the server at %s cannot be reached: %s%s", e.where, detail, transportHint(detail))
		}
	case codes.Unauthenticated:
		if refusal.InvalidToken.Matches(e.Status.Err()) { // OpenFGA's API has this code for a wrong token too
			return fmt.Sprintf("the server at %s rejected the token: %s", e.where, msg)
		}
		return fmt.Sprintf("the server at %s requires a token: %s (set it with --token, PEMBA_TOKEN or a context)", e.where, msg)
	case codes.PermissionDenied:
		if refusal.OutOfScope.Matches(e.Status.Err()) {
			return msg
		}
		return fmt.Sprintf("the server at %s rejected the token: %s", e.where, msg)
	case codes.Unimplemented:
		if strings.HasPrefix(msg, "unknown service pemba.portal.") {
			return fmt.Sprintf("the server at %s runs without --portal, which this command requires", e.where)
		}
		return fmt.Sprintf("the server at %s does not implement this method: %s", e.where, msg)
	case codes.DeadlineExceeded:
		return fmt.Sprintf("the server at %s timed out: %s", e.where, msg)
	}
	return msg
}

// tooLargeForProxy recognizes HTTP status 413, which gRPC reports only as text.
func (e *ServerError) tooLargeForProxy() bool {
	return strings.HasPrefix(e.Status.Message(), "unexpected HTTP status code received from server: 413")
}

// Suspended reports whether a call was refused because of a suspension.
func Suspended(err error) bool {
	e, ok := errors.AsType[*ServerError](err)
	return ok && e.reason() == "SUSPENDED"
}

// PlanChanged reports whether a write was refused because it no longer has the confirmed digest.
func PlanChanged(err error) bool {
	e, ok := errors.AsType[*ServerError](err)
	return ok && e.reason() == "PLAN_CHANGED"
}

// WouldGrant reports whether a delete was refused because somebody would gain access.
func WouldGrant(err error) bool {
	e, ok := errors.AsType[*ServerError](err)
	return ok && e.reason() == string(reason.WouldGrant)
}

// Incomplete reports whether a call has done all that it safely could, and fails because of the rest.
func Incomplete(err error) bool {
	e, ok := errors.AsType[*ServerError](err)
	return ok && (e.reason() == string(reason.Incomplete) || e.reason() == string(reason.NotCompared))
}

// StreamReset recognizes how a proxy enforces its size limit once the response has begun.
func StreamReset(err error) bool {
	e, ok := errors.AsType[*ServerError](err)
	return ok && strings.HasSuffix(e.Status.Message(), "RST_STREAM with error code: INTERNAL_ERROR")
}

// NeverConnected reports whether a call has failed before a server could receive it.
func NeverConnected(err error) bool {
	e, ok := errors.AsType[*ServerError](err)
	if !ok || e.Status.Code() != codes.Unavailable {
		return false
	}
	signs := []string{"Error while dialing", "handshake failed", "server preface", "resolver error: ", "dns: ", "servers is available"}
	return slices.ContainsFunc(signs, func(sign string) bool { return strings.Contains(e.Status.Message(), sign) })
}

// transportFault finds out whether it was the connection that failed and not
// the server that spoke, and returns gRPC's words without their wrapping.
func transportFault(msg string) (string, bool) {
	for _, prefix := range []string{"connection error: ", "error reading ", "name resolver error: ", "closing transport", "last resolver error: ", "dns: ", "the connection is "} {
		if strings.HasPrefix(msg, prefix) {
			if _, inner, ok := strings.Cut(msg, `desc = "`); ok {
				msg = strings.TrimSuffix(inner, `"`)
			}
			return strings.TrimPrefix(strings.TrimPrefix(msg, "transport: "), "Error while dialing: "), true
		}
	}
	return msg, false
}

// transportHint says what may help where client and server do not agree on TLS.
func transportHint(detail string) string {
	switch {
	case strings.Contains(detail, "first record does not look like a TLS handshake"):
		return " (the server does not use TLS: pass --insecure)"
	case strings.Contains(detail, "remote error: tls: ") && strings.Contains(detail, "certificate"):
		return " (--cert and --key must name a certificate that it trusts)"
	case strings.Contains(detail, "x509: "), strings.Contains(detail, "certificate"):
		return " (specify its CA with --ca FILE)"
	case strings.Contains(detail, "error reading server preface"):
		return " (if the server uses TLS, omit --insecure)"
	}
	return ""
}

// exitCode returns the exit code that fits the answer of a server.
func (e *ServerError) exitCode() int {
	if e.ofPortal() && e.Status.Code() == codes.InvalidArgument {
		return ExitUsage
	}
	switch reason.Reason(e.reason()) {
	case reason.WouldGrant, reason.Incomplete:
		return ExitNegative
	case reason.NotCompared:
		return ExitConflict
	}
	switch e.Status.Code() {
	case codes.Unavailable, codes.DeadlineExceeded:
		return ExitUnavailable
	case codes.AlreadyExists, codes.Aborted:
		return ExitConflict
	case codes.ResourceExhausted:
		if e.Retryable() {
			return ExitUnavailable
		}
		return ExitRefused
	case codes.FailedPrecondition:
		if e.reason() == v1.ErrorReason_ERROR_REASON_WRITE_OR_DELETE_PRECONDITION_FAILURE.String() {
			return ExitConflict
		}
		return ExitRefused
	case codes.InvalidArgument, codes.NotFound, codes.OutOfRange, codes.Unimplemented,
		codes.Unauthenticated, codes.PermissionDenied:
		return ExitRefused
	}
	return ExitFailure
}

// ofPortal reports whether it is the portal that refused: it says by itself what was
// wrong and who can help.
func (e *ServerError) ofPortal() bool {
	for _, d := range e.Status.Details() {
		if info, ok := d.(*errdetails.ErrorInfo); ok {
			return info.Domain == portalDomain
		}
	}
	return false
}

// portalDomain is the domain of the reasons of the Customer Portal.
const portalDomain = "portal.pemba"

// reason returns the reason of the answer, "" for none.
func (e *ServerError) reason() string {
	for _, d := range e.Status.Details() {
		if info, ok := d.(*errdetails.ErrorInfo); ok {
			return info.Reason
		}
	}
	return ""
}

// Retryable reports whether the server says when to try again.
func (e *ServerError) Retryable() bool {
	for _, d := range e.Status.Details() {
		if _, ok := d.(*errdetails.RetryInfo); ok {
			return true
		}
	}
	return false
}

// TooLarge reports whether a transaction had more bytes than a server takes at once:
// by the metadata of its error, or by the code that older ones have for it, and gRPC
// for a message.
func TooLarge(err error) bool {
	var e *ServerError
	if !errors.As(err, &e) {
		return false
	}
	for _, d := range e.Status.Details() {
		if info, ok := d.(*errdetails.ErrorInfo); ok && info.Metadata["transaction_byte_size"] != "" {
			return true
		}
	}
	return e.tooLargeForProxy() || (e.Status.Code() == codes.ResourceExhausted && !e.Retryable())
}

// TooManyUpdates reports whether a write had more updates than a server takes at once.
func TooManyUpdates(err error) bool {
	e, ok := errors.AsType[*ServerError](err)
	return ok && e.reason() == v1.ErrorReason_ERROR_REASON_TOO_MANY_UPDATES_IN_REQUEST.String()
}

// IsCode reports whether a server answered with a code.
func IsCode(err error, code codes.Code) bool {
	return err != nil && status.Code(err) == code
}
