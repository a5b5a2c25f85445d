package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/protoadapt"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
)

// errorDomain is the domain in every ErrorInfo of authzed.api.v1; clients compare
// it. portalDomain is the domain for errors of the portal.
const (
	errorDomain  = "authzed.com"
	portalDomain = "portal.pemba"
)

// verdict is the information for the caller about an error, except its text.
type verdict struct {
	code     codes.Code
	reason   fmt.Stringer // a v1.ErrorReason or a portalReason; nil if no reason fits
	metadata map[string]string
	retry    *time.Duration // when to try again; nil if a retry does not help
}

// portalReason is a reason in the domain of the portal.
type portalReason string

func (r portalReason) String() string { return string(r) }

// status converts an error to the status for the caller. It logs errors that are
// not in the table; they are not logged elsewhere.
func (s *Server) status(ctx context.Context, method string, err error) error {
	if err == nil {
		return nil
	}
	if inner, ok := errors.AsType[statusError](err); ok { // from gRPC or an interceptor
		return plain(err, inner)
	}
	v, known := classify(err)
	if stopped, ok := errors.AsType[*store.StorageError](err); !known && ok && stopped.Op == "writing" {
		// A read was under way when the database stopped. Another member can answer it, and
		// the node logs the reason as it ends.
		err = &replica.UnavailableError{Msg: "the node stopped", RetryAfter: time.Second}
		v, known = classify(err)
	}
	if !known {
		s.log.LogAttrs(ctx, slog.LevelError, "request failed",
			slog.String("request_id", requestID(ctx)), slog.String("method", method), slog.Any("error", err))
		return status.Errorf(codes.Internal, "internal error; find it in the log of the server with request id %s", requestID(ctx))
	}
	msg := err.Error()
	if full, ok := errors.AsType[*store.DiskFullError](err); ok && full.Dir != "" && caller(ctx) == "" {
		msg = strings.ReplaceAll(msg, full.Dir, "this server") // anonymous callers must not learn the directory of the data
	}
	return v.status(shorten(msg)).Err()
}

type statusError interface {
	error
	GRPCStatus() *status.Status
}

// plain returns the status inside a wrapped error. The message has the text of the
// wrapping errors, but not the prefix that gRPC adds to the text of a status.
func plain(err error, inner statusError) error {
	st := inner.GRPCStatus()
	if err.Error() == inner.Error() || st.Code() == codes.OK {
		return inner
	}
	p := st.Proto()
	p.Message = strings.Replace(err.Error(), inner.Error(), st.Message(), 1)
	return status.FromProto(p).Err()
}

// maxMessage is the largest size of an error text in a header, in bytes. The text
// is sent twice, as the message and in the details of the status, and some clients
// accept only 8 KiB of headers.
const maxMessage = 2500

// shorten cuts a text that is too long, at the end of a line if it has several.
func shorten(msg string) string {
	if headerSize(msg) <= maxMessage {
		return msg
	}
	kept := 0
	for size := 0; ; {
		_, n := utf8.DecodeRuneInString(msg[kept:])
		if size += headerSize(msg[kept : kept+n]); size > maxMessage {
			break
		}
		kept += n
	}
	end := strings.LastIndexByte(msg[:kept], '\n')
	if end < 0 {
		return msg[:kept] + "…"
	}
	return fmt.Sprintf("%s\n… and %d more lines", msg[:end], strings.Count(msg[end:], "\n"))
}

// headerSize returns the size of a text in a gRPC header, where each byte that is
// not printable ASCII takes three bytes.
func headerSize(msg string) int {
	n := len(msg)
	for i := range len(msg) {
		if c := msg[i]; c < ' ' || c > '~' || c == '%' {
			n += 2
		}
	}
	return n
}

// status returns the gRPC status with the details of the verdict.
func (v verdict) status(msg string) *status.Status {
	st := status.New(v.code, msg)
	var details []protoadapt.MessageV1
	if reason, ok := v.reason.(portalReason); ok {
		details = append(details, &errdetails.ErrorInfo{Reason: reason.String(), Domain: portalDomain, Metadata: v.metadata})
	} else if reason, _ := v.reason.(v1.ErrorReason); reason != 0 || len(v.metadata) > 0 {
		details = append(details, &errdetails.ErrorInfo{Reason: reason.String(), Domain: errorDomain, Metadata: v.metadata})
	}
	if v.retry != nil {
		details = append(details, &errdetails.RetryInfo{RetryDelay: durationpb.New(*v.retry)})
	}
	if len(details) == 0 {
		return st
	}
	with, err := st.WithDetails(details...)
	if err != nil {
		return st
	}
	return with
}

// classify looks up an error in the table. ok is false if the table does not have
// it.
func classify(err error) (v verdict, ok bool) {
	for _, r := range rules {
		if v, ok = r(err); ok {
			v.addUpdate(err)
			v.addDetails(err)
			return v, true
		}
	}
	return verdict{}, false
}

// addUpdate adds the relationship at fault to an error of its caveat, which does
// not name it.
func (v *verdict) addUpdate(err error) {
	e, ok := errors.AsType[*store.UpdateError](err)
	if !ok {
		return
	}
	switch r := &e.Update.Relationship; v.reason {
	case v1.ErrorReason_ERROR_REASON_CAVEAT_PARAMETER_TYPE_ERROR:
		v.metadata["definition_name"], v.metadata["relation_name"] = r.Resource.Type, r.Relation
	case v1.ErrorReason_ERROR_REASON_MAX_RELATIONSHIP_CONTEXT_SIZE:
		v.metadata["relationship"] = r.Key().String()
	}
}

// rule returns the verdict for errors of one type.
type rule func(error) (verdict, bool)

// as returns the rule for errors of type E.
func as[E error](f func(E) verdict) rule {
	return func(err error) (verdict, bool) {
		e, ok := errors.AsType[E](err)
		if !ok {
			return verdict{}, false
		}
		return f(e), true
	}
}

// is returns the rule for one error value.
func is(target error, v verdict) rule {
	return func(err error) (verdict, bool) { return v, errors.Is(err, target) }
}

// rules is the table of errors. The first rule that matches applies. The table is
// never changed.
//
// Clients look at the code to decide whether to retry a call. So the code depends on
// the result that a retry would have:
//
//	UNAVAILABLE, RESOURCE_EXHAUSTED   the same call may succeed later; RetryInfo says when
//	ABORTED                           another writer was faster: read again, then retry
//	DEADLINE_EXCEEDED                 it may succeed with more time, or on an idle server
//	every other code                  the same call fails again until somebody changes the
//	                                  request, the data or a setting
//
// A limit that the same call would exceed again is therefore INVALID_ARGUMENT if the
// request is too large, and FAILED_PRECONDITION if the stored data need too much work.
// RESOURCE_EXHAUSTED means a temporary shortage: of places for calls, memory or disk.
// TestRetries checks this.
var rules = []rule{
	as(func(e *requestError) verdict { return verdict{codes.InvalidArgument, e.reason, e.metadata, nil} }),
	is(errOtherCursor, verdict{codes.FailedPrecondition, v1.ErrorReason_ERROR_REASON_INVALID_CURSOR, nil, nil}),

	// Names in a request that the schema does not define.
	as(func(e *engine.UnknownTypeError) verdict {
		return verdict{codes.FailedPrecondition, v1.ErrorReason_ERROR_REASON_UNKNOWN_DEFINITION,
			map[string]string{"definition_name": e.Type}, nil}
	}),
	as(func(e *engine.UnknownRelationError) verdict {
		return verdict{codes.FailedPrecondition, v1.ErrorReason_ERROR_REASON_UNKNOWN_RELATION_OR_PERMISSION,
			map[string]string{"definition_name": e.Type, "relation_or_permission_name": e.Relation}, nil}
	}),
	as(func(e *notRelationError) verdict {
		return verdict{codes.FailedPrecondition, v1.ErrorReason_ERROR_REASON_SCHEMA_TYPE_ERROR,
			map[string]string{"definition_name": e.typeName, "permission_name": e.permission}, nil}
	}),
	is(store.ErrNoSchema, verdict{code: codes.NotFound}),

	// Checks and lookups that have no answer.
	is(engine.ErrWildcardSubject, verdict{codes.InvalidArgument, v1.ErrorReason_ERROR_REASON_WILDCARD_NOT_ALLOWED,
		map[string]string{"disallowed_field": "subject_id"}, nil}),
	as(func(e *engine.DepthError) verdict {
		return verdict{codes.FailedPrecondition, v1.ErrorReason_ERROR_REASON_MAXIMUM_DEPTH_EXCEEDED,
			map[string]string{"maximum_depth_allowed": strconv.Itoa(e.Limit)}, nil}
	}),
	as(func(e *engine.CycleError) verdict { return verdict{code: codes.FailedPrecondition} }),
	as(func(e *engine.LimitError) verdict { return verdict{code: codes.FailedPrecondition} }),
	as(func(e *caveat.ParamError) verdict {
		return verdict{codes.InvalidArgument, v1.ErrorReason_ERROR_REASON_CAVEAT_PARAMETER_TYPE_ERROR,
			map[string]string{"caveat_name": e.Caveat, "parameter_name": e.Param, "expected_type": e.Want}, nil}
	}),
	as(func(e *caveat.EvalError) verdict {
		return verdict{codes.InvalidArgument, v1.ErrorReason_ERROR_REASON_CAVEAT_EVALUATION_ERROR,
			map[string]string{"caveat_name": e.Caveat}, nil}
	}),

	// Refused writes.
	as(func(e *engine.PermissionWriteError) verdict {
		return verdict{codes.InvalidArgument, v1.ErrorReason_ERROR_REASON_CANNOT_UPDATE_PERMISSION,
			map[string]string{"definition_name": e.Type, "permission_name": e.Permission}, nil}
	}),
	as(func(e *engine.SubjectTypeError) verdict {
		return verdict{codes.InvalidArgument, v1.ErrorReason_ERROR_REASON_INVALID_SUBJECT_TYPE,
			map[string]string{"definition_name": e.Type, "relation_name": e.Relation, "subject_type": e.Subject}, nil}
	}),
	as(func(e *store.AlreadyExistsError) verdict {
		return verdict{codes.AlreadyExists, v1.ErrorReason_ERROR_REASON_ATTEMPT_TO_RECREATE_RELATIONSHIP,
			relationshipMetadata(e.Relationship), nil}
	}),
	as(func(e *store.DuplicateUpdateError) verdict {
		return verdict{codes.InvalidArgument, v1.ErrorReason_ERROR_REASON_UPDATES_ON_SAME_RELATIONSHIP,
			map[string]string{"definition_name": e.Relationship.Resource.Type, "relationship": e.Relationship.Key().String()}, nil}
	}),
	as(func(e *store.PreconditionError) verdict {
		return verdict{codes.FailedPrecondition, v1.ErrorReason_ERROR_REASON_WRITE_OR_DELETE_PRECONDITION_FAILURE,
			preconditionMetadata(e.Precondition), nil}
	}),
	as(func(e *store.FilterError) verdict {
		return verdict{codes.InvalidArgument, v1.ErrorReason_ERROR_REASON_INVALID_FILTER,
			map[string]string{"filter": e.Filter.String()}, nil}
	}),
	as(func(e *store.DeleteLimitError) verdict {
		return verdict{codes.InvalidArgument, v1.ErrorReason_ERROR_REASON_TOO_MANY_RELATIONSHIPS_FOR_TRANSACTIONAL_DELETE,
			deleteLimitMetadata(e), nil}
	}),
	as(func(e *store.ContextTooLargeError) verdict {
		return verdict{codes.InvalidArgument, v1.ErrorReason_ERROR_REASON_MAX_RELATIONSHIP_CONTEXT_SIZE,
			map[string]string{"max_allowed_size": strconv.Itoa(e.Limit), "context_size": strconv.Itoa(e.Size)}, nil}
	}),
	as(func(e *store.ConstraintError) verdict {
		return verdict{codes.FailedPrecondition, nil, constraintMetadata(e), nil}
	}),
	as(func(e *store.CounterExistsError) verdict {
		return verdict{codes.FailedPrecondition, v1.ErrorReason_ERROR_REASON_COUNTER_ALREADY_REGISTERED,
			map[string]string{"counter_name": e.Name}, nil}
	}),
	as(func(e *store.CounterUnknownError) verdict {
		return verdict{codes.FailedPrecondition, v1.ErrorReason_ERROR_REASON_COUNTER_NOT_REGISTERED,
			map[string]string{"counter_name": e.Name}, nil}
	}),
	as(func(e *replica.RetryMismatchError) verdict { return verdict{code: codes.InvalidArgument} }),
	as(func(e *store.GuardError) verdict {
		return verdict{code: codes.FailedPrecondition, metadata: guardMetadata(e)}
	}),
	as(func(e *store.TooManyGuardsError) verdict { return verdict{code: codes.InvalidArgument} }),
	as(func(e *store.DocumentError) verdict { return verdict{code: codes.InvalidArgument} }),
	as(func(e *store.TupleError) verdict { return verdict{code: codes.InvalidArgument} }),
	as(func(e *store.ChainError) verdict { return verdict{code: codes.InvalidArgument} }),
	as(func(e *store.DocumentTooLargeError) verdict { return verdict{code: codes.InvalidArgument} }),
	as(func(e *store.DocumentClassError) verdict { return verdict{code: codes.FailedPrecondition} }),
	as(func(e *store.DocumentVersionError) verdict { return verdict{code: codes.FailedPrecondition} }),

	as(func(e *reservedError) verdict { return verdict{codes.PermissionDenied, reservedReason, e.meta, nil} }),

	// Refused schemas.
	as(func(e *reservedSchemaError) verdict {
		return verdict{codes.FailedPrecondition, reservedReason, map[string]string{"names": strings.Join(e.names, ", ")}, nil}
	}),
	as(func(e *store.SchemaInUseError) verdict {
		return verdict{codes.InvalidArgument, v1.ErrorReason_ERROR_REASON_SCHEMA_TYPE_ERROR, inUseMetadata(e), nil}
	}),
	as(func(e *store.ConstraintsError) verdict {
		v := verdict{codes.InvalidArgument, v1.ErrorReason_ERROR_REASON_SCHEMA_TYPE_ERROR, nil, nil}
		if len(e.Examples) > 0 {
			v.metadata = constraintMetadata(e.Examples[0])
		}
		return v
	}),
	as(func(e *schemaTextError) verdict { return e.verdict() }),
	as(schemaVerdict),

	// Revisions, nodes and clusters that cannot answer, or not now.
	as(func(e *store.ExpiredRevisionError) verdict { return verdict{code: codes.OutOfRange} }),
	as(func(e *store.FutureRevisionError) verdict {
		return verdict{code: codes.Unavailable, retry: new(time.Second)}
	}),
	as(func(e *replica.TokenError) verdict {
		if e.Fault == replica.TokenGarbage {
			return verdict{code: codes.InvalidArgument}
		}
		return verdict{code: codes.FailedPrecondition}
	}),
	as(func(e *replica.ClusterError) verdict { return verdict{code: clusterCodes[e.Fault]} }),
	as(func(e *replica.UnavailableError) verdict {
		if e.MayApply { // a blind retry could write twice
			return verdict{code: codes.Unavailable}
		}
		return verdict{code: codes.Unavailable, retry: &e.RetryAfter}
	}),
	is(context.Canceled, verdict{code: codes.Canceled}),
	is(context.DeadlineExceeded, verdict{code: codes.DeadlineExceeded}),
	is(errReadOnly, verdict{codes.Unavailable, v1.ErrorReason_ERROR_REASON_SERVICE_READ_ONLY, nil, nil}), // the same code as in SpiceDB
	is(replica.ErrClosed, verdict{code: codes.Unavailable}),
	is(store.ErrClosed, verdict{code: codes.Unavailable}),

	as(portalVerdict),

	// Too large, or in conflict with another writer.
	as(func(e *replica.TooLargeError) verdict {
		return verdict{code: codes.InvalidArgument, metadata: map[string]string{
			"transaction_byte_size": strconv.Itoa(e.Size), "maximum_allowed_transaction_byte_size": strconv.Itoa(e.Limit),
		}}
	}),
	as(func(e *replica.ImportTooLargeError) verdict { return verdict{code: codes.InvalidArgument} }),
	as(func(e *replica.ImportLostError) verdict { return verdict{code: codes.Aborted} }),
	as(func(e *schemaConflictError) verdict { return verdict{code: codes.Aborted, metadata: e.metadata()} }),
	as(func(e *store.SchemaVersionError) verdict { return verdict{code: codes.Aborted} }),
	as(func(e *store.SchemaMovedError) verdict {
		return verdict{codes.Aborted, v1.ErrorReason_ERROR_REASON_SERIALIZATION_FAILURE, nil, nil}
	}),
	as(func(e *store.TransactionTooBigError) verdict { return verdict{code: codes.InvalidArgument} }),
	as(func(e *store.DiskFullError) verdict { return verdict{code: codes.ResourceExhausted} }),
}

// clusterCodes are the codes for refused changes of the cluster.
var clusterCodes = [...]codes.Code{
	replica.ClusterState:    codes.FailedPrecondition,
	replica.ClusterNoMember: codes.NotFound,
	replica.ClusterInvalid:  codes.InvalidArgument,
	replica.ClusterRemoved:  codes.FailedPrecondition,
}

// requestError refuses an invalid request, with INVALID_ARGUMENT. The reason is
// UNSPECIFIED if the API does not define one for the fault.
type requestError struct {
	reason   v1.ErrorReason
	metadata map[string]string
	err      error
}

func (e *requestError) Error() string { return e.err.Error() }
func (e *requestError) Unwrap() error { return e.err }

// invalid returns a *requestError without a reason.
func invalid(format string, args ...any) error {
	return &requestError{err: fmt.Errorf(format, args...)}
}
