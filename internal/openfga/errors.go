package openfga

import (
	"errors"
	"fmt"
	"strings"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/lib/errtext"
	"github.com/pemba-authz/pemba/internal/lib/errtype"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/store"
)

// Code is an error code of OpenFGA, which sends it in place of gRPC's own. It keeps only two
// of those: INVALID_ARGUMENT for a message that breaks a rule of its definition, and ABORTED.
type Code int32

// Refusal is an error with a code of OpenFGA.
type Refusal struct {
	code    Code
	message string
	reason  reason.Reason // may be empty
}

func (e *Refusal) Error() string { return e.message }

// GRPCStatus returns the error with a code of gRPC, for logs, metrics and pemba.v1.
func (e *Refusal) GRPCStatus() *status.Status {
	if e.reason == reason.EvaluationLimit { // as in the main schema: RESOURCE_EXHAUSTED is HTTP 429, which clients retry
		return e.reason.Status(codes.FailedPrecondition, e.message)
	}
	if e.reason != "" {
		return e.reason.Status(e.code.Plain(), e.message)
	}
	return status.New(e.code.Plain(), e.message)
}

// Refuse returns a Refusal with a code of OpenFGA.
func Refuse[C ~int32 | ~uint32](c C, format string, args ...any) error {
	return &Refusal{code: Code(c), message: messagef(format, args...)}
}

// unavailable is the error of a store that must not answer.
func unavailable(r reason.Reason, format string, args ...any) error {
	return &Refusal{code: Code(fga.InternalErrorCode_unavailable), message: messagef(format, args...), reason: r}
}

func messagef(format string, args ...any) string {
	return errtext.Shorten(strings.ToValidUTF8(fmt.Sprintf(format, args...), ""))
}

// Invalid returns a Refusal that blames the request.
func Invalid(format string, args ...any) error {
	return Refuse(fga.ErrorCode_validation_error, format, args...)
}

func storeNotFound(id string) error {
	return Refuse(fga.NotFoundErrorCode_store_id_not_found, "Store ID not found: '%s'", id)
}

// IsNotFound reports whether a store or a model is missing.
func IsNotFound(err error) bool { return status.Code(err) == codes.NotFound }

// TupleFields names a tuple as OpenFGA's errors do. Clients match the words of those errors, so
// Pemba's advice only follows them.
func TupleFields(key fgamodel.Key) string {
	return fmt.Sprintf("user: '%s', relation: '%s', object: '%s'", key.GetUser(), key.GetRelation(), key.GetObject())
}

// KeyOf returns a stored tuple in the names of the model.
func (v *View) KeyOf(stored engine.Relationship) fgamodel.Key {
	r := v.prefix.Plain(stored.Key())
	return &fga.TupleKey{Object: r.Resource.String(), Relation: r.Relation, User: r.Subject.String()}
}

// RefusedTuple returns OpenFGA's error for a tuple that cannot be written or deleted.
func RefusedTuple(key fgamodel.Key, fault store.TupleFault) error {
	const cause = "tuple to be written already existed or the tuple to be deleted did not exist"
	tuple := fgamodel.KeyText(key)
	switch fault {
	case store.TupleExists:
		return Refuse(fga.ErrorCode_write_failed_due_to_invalid_input, "cannot write a tuple which already exists: %s: %s; on_duplicate: ignore skips '%s'", TupleFields(key), cause, tuple)
	case store.TupleMissing:
		return Refuse(fga.ErrorCode_write_failed_due_to_invalid_input, "cannot delete a tuple which does not exist: %s: %s; on_missing: ignore skips '%s'", TupleFields(key), cause, tuple)
	case store.TupleDiffers:
		return Refuse(codes.Aborted, "transactional write failed due to conflict: the tuple '%s' %s: delete it first", tuple, fault)
	}
	return Invalid("the tuple '%s' %s", tuple, fault)
}

// MissingValues is the error for an answer that depends on a condition which lacks values.
func MissingValues(about string, names []string) error {
	return failedCondition(reason.Condition, "the answer for '%s' depends on a condition that is missing context parameters '%v'", about, names)
}

func failedCondition(r reason.Reason, format string, args ...any) error {
	return &Refusal{code: Code(fga.ErrorCode_validation_error), message: messagef(format, args...), reason: r}
}

// Unanswered converts an error of the engine.
func Unanswered(err error) error {
	evaluation, failed := errors.AsType[*caveat.EvalError](err)
	switch {
	case errtype.Is[*engine.DepthError](err):
		return Refuse(fga.ErrorCode_authorization_model_resolution_too_complex, "Authorization Model resolution required too many rewrite rules to be resolved: %s", SharedPrefix.Reword(err.Error()))
	case errtype.Is[*engine.LimitError](err):
		return &Refusal{code: Code(fga.InternalErrorCode_resource_exhausted), message: messagef("%s", SharedPrefix.Reword(err.Error())), reason: reason.EvaluationLimit}
	case failed && evaluation.ExceedsCost():
		return failedCondition(reason.ConditionCost, "%s", SharedPrefix.Reword(err.Error()))
	case failed, errtype.Is[*caveat.ParamError](err):
		return failedCondition(reason.Condition, "%s", SharedPrefix.Reword(err.Error()))
	}
	return err
}

// Status gives an error of a call the code that OpenFGA's clients expect. denied is the code
// if the server has refused the caller's token, otherwise 0.
func Status(err error, denied fga.AuthErrorCode) error {
	p := status.Convert(err).Proto()
	p.Code = int32(denied)
	if denied == 0 {
		p.Code = int32(CodeOf(err))
	}
	return status.ErrorProto(p)
}

// CodeOf returns the code that any error has in OpenFGA's API.
func CodeOf(err error) Code {
	if e, ok := errors.AsType[*Refusal](err); ok {
		return e.code
	}
	st, ok := status.FromError(err)
	if !ok {
		st = status.FromContextError(err)
	}
	if st.Code() > codes.Unauthenticated { // it is one of OpenFGA already
		return Code(st.Code())
	}
	for _, pair := range sameCodes {
		if pair.plain == st.Code() {
			return pair.own
		}
	}
	return Code(fga.InternalErrorCode_internal_error)
}

// sameCodes pairs the codes of gRPC and OpenFGA. In either direction the first match counts.
var sameCodes = []struct {
	plain codes.Code
	own   Code
}{
	{codes.InvalidArgument, Code(fga.ErrorCode_validation_error)},
	{codes.FailedPrecondition, Code(fga.ErrorCode_validation_error)},
	{codes.OutOfRange, Code(fga.ErrorCode_validation_error)},
	{codes.Aborted, Code(codes.Aborted)},
	{codes.Canceled, Code(fga.ErrorCode_cancelled)},
	{codes.Unauthenticated, Code(fga.AuthErrorCode_unauthenticated)},
	{codes.Unauthenticated, Code(fga.AuthErrorCode_bearer_token_missing)},
	{codes.Unauthenticated, Code(fga.AuthErrorCode_invalid_claims)},
	{codes.PermissionDenied, Code(fga.AuthErrorCode_forbidden)},
	{codes.NotFound, Code(fga.NotFoundErrorCode_undefined_endpoint)},
	{codes.NotFound, Code(fga.NotFoundErrorCode_store_id_not_found)},
	{codes.NotFound, Code(fga.ErrorCode_authorization_model_not_found)},
	{codes.NotFound, Code(fga.ErrorCode_latest_authorization_model_not_found)},
	{codes.Unimplemented, Code(fga.NotFoundErrorCode_unimplemented)},
	{codes.Internal, Code(fga.InternalErrorCode_internal_error)},
	{codes.DeadlineExceeded, Code(fga.InternalErrorCode_deadline_exceeded)},
	{codes.ResourceExhausted, Code(fga.InternalErrorCode_resource_exhausted)},
	{codes.Unavailable, Code(fga.InternalErrorCode_unavailable)},
}

// PlainCode returns the code of gRPC that means the same as a code of OpenFGA, and any other
// code as it is.
func PlainCode(c codes.Code) codes.Code {
	if c <= codes.Unauthenticated {
		return c
	}
	return Code(c).Plain()
}

// Plain returns the code of gRPC that means the same.
func (c Code) Plain() codes.Code {
	for _, pair := range sameCodes {
		if pair.own == c {
			return pair.plain
		}
	}
	return codes.InvalidArgument
}

// IsInput reports whether the code blames the request.
func (c Code) IsInput() bool { return fga.ErrorCode_name[int32(c)] != "" }

// Name returns the code as the HTTP API writes it.
func (c Code) Name() string {
	for _, names := range []map[int32]string{fga.ErrorCode_name, fga.AuthErrorCode_name, fga.NotFoundErrorCode_name, fga.InternalErrorCode_name} {
		if name, ok := names[int32(c)]; ok {
			return name
		}
	}
	return codes.Code(c).String()
}
