package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"regexp"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/lib/errtype"
	"github.com/pemba-authz/pemba/internal/protocol/objectid"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// CodedError is an error that knows its exit code.
type CodedError struct {
	Code int
	Err  error
}

func (e *CodedError) Error() string { return e.Err.Error() }
func (e *CodedError) Unwrap() error { return e.Err }

// Usagef is a command line that makes no sense.
func Usagef(format string, args ...any) error {
	return &CodedError{Code: ExitUsage, Err: fmt.Errorf(format, args...)}
}

// Refusedf is something that a rule forbids.
func Refusedf(format string, args ...any) error {
	return &CodedError{Code: ExitRefused, Err: fmt.Errorf(format, args...)}
}

// ErrNegative ends a command that has printed its answer, and the answer is no.
var ErrNegative = &CodedError{Code: ExitNegative, Err: errors.New("negative")}

// Report says what went wrong and returns the exit code.
func (a *App) Report(err error) int {
	if err == nil {
		return ExitOK
	}
	if errors.Is(err, ErrNegative) {
		return ExitNegative
	}
	a.Note("pemba: %s", Message(err))
	return ExitCode(err)
}

// Note says something on stderr. That it cannot be said is not a reason to fail.
func (a *App) Note(format string, args ...any) {
	_, _ = fmt.Fprintf(a.Stderr, format+"\n", args...)
}

// Message is the error in words, with a hint where one helps.
func Message(err error) string {
	switch {
	case errors.Is(err, context.Canceled):
		return "interrupted: " + err.Error()
	case errors.Is(err, fs.ErrPermission):
		return err.Error() + " (check the permissions of the file or directory)"
	}
	if text, explained := objectid.ExplainRounded(err.Error()); explained { // encoding such an id would hide the damage
		return text
	}
	text := objectid.WithHint(err).Error()
	if m := refusedID.FindStringSubmatch(err.Error()); m != nil {
		text += fmt.Sprintf("; the id for %q is %s", m[1], objectid.ID.Encode(m[1]))
	}
	return text
}

// refusedID finds an address or a name in the error of engine.CheckObjectID, which shortens
// ids to 80 characters. Other punctuation suggests a mistake of syntax, which encoding would hide.
var refusedID = regexp.MustCompile(`the object id "([\pL\w@.'/|=+-]{1,79})" contains .* are allowed$`)

// Is returns whether err is, or wraps, an error of type E.
func Is[E error](err error) bool { return errtype.Is[E](err) }

// ExitCode is the one table from errors to exit codes.
func ExitCode(err error) int {
	var c *CodedError
	var answered *ServerError
	switch {
	case errors.As(err, &c):
		return c.Code
	case errors.As(err, &answered):
		return answered.exitCode()
	case Is[*store.DirectoryInUseError](err), Is[*replica.UnavailableError](err):
		return ExitUnavailable
	case refused(err):
		return ExitRefused
	}
	return ExitFailure
}

// refused reports whether a rule forbids what was asked. What a server refuses
// comes as its answer; this is for what is found out here.
func refused(err error) bool {
	return Is[syntax.ErrorList](err) ||
		Is[*engine.UnknownTypeError](err) || Is[*engine.UnknownRelationError](err) ||
		Is[*engine.PermissionWriteError](err) || Is[*engine.SubjectTypeError](err) ||
		Is[*engine.DepthError](err) || Is[*engine.LimitError](err) || Is[*engine.CycleError](err) ||
		Is[*caveat.ParamError](err) || Is[*caveat.EvalError](err) ||
		Is[*store.ConstraintError](err) || Is[*store.DuplicateUpdateError](err) || Is[*store.UpdateError](err) ||
		Is[*store.DiskFullError](err) || Is[*backup.KeyError](err) ||
		Is[*replica.MemberError](err) || Is[*replica.ClusterError](err)
}
