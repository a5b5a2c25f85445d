package cli

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"testing"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/protoadapt"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// answer is the error that a server gives with a code and details.
func answer(t *testing.T, code codes.Code, details ...protoadapt.MessageV1) error {
	t.Helper()
	s, err := status.New(code, "no").WithDetails(details...)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Errorf("doing something: %w", CallError("here", s.Err()))
}

func TestExitCodes(t *testing.T) {
	for _, c := range []struct {
		err  error
		code int
	}{
		{nil, ExitOK},
		{errors.New("disk on fire"), ExitFailure},
		{&store.CorruptError{}, ExitFailure},
		{&store.FormatError{}, ExitFailure},
		{Usagef("what?"), ExitUsage},
		{ErrNegative, ExitNegative},
		{&store.DiskFullError{}, ExitRefused},
		{&engine.UnknownTypeError{}, ExitRefused},
		{&engine.CycleError{Path: []string{"a:b#c"}}, ExitRefused},
		{&engine.DepthError{}, ExitRefused},
		{&caveat.ParamError{}, ExitRefused},
		{&store.DirectoryInUseError{}, ExitUnavailable},
		{&replica.UnavailableError{}, ExitUnavailable},
		{answer(t, codes.Unavailable), ExitUnavailable},
		{answer(t, codes.DeadlineExceeded), ExitUnavailable},
		{answer(t, codes.ResourceExhausted, &errdetails.RetryInfo{}), ExitUnavailable},
		{answer(t, codes.ResourceExhausted), ExitRefused},
		{answer(t, codes.AlreadyExists), ExitConflict},
		{answer(t, codes.Aborted), ExitConflict},
		{answer(t, codes.FailedPrecondition, &errdetails.ErrorInfo{Reason: "ERROR_REASON_WRITE_OR_DELETE_PRECONDITION_FAILURE"}), ExitConflict},
		{answer(t, codes.FailedPrecondition, &errdetails.ErrorInfo{Reason: "ERROR_REASON_UNKNOWN_DEFINITION"}), ExitRefused},
		{answer(t, codes.FailedPrecondition, &errdetails.ErrorInfo{Reason: "WOULD_GRANT"}), ExitNegative},
		{answer(t, codes.FailedPrecondition, &errdetails.ErrorInfo{Reason: "INCOMPLETE"}), ExitNegative},
		{answer(t, codes.FailedPrecondition, &errdetails.ErrorInfo{Reason: "NOT_COMPARED"}), ExitConflict},
		{answer(t, codes.InvalidArgument), ExitRefused},
		{answer(t, codes.NotFound), ExitRefused},
		{answer(t, codes.Unauthenticated), ExitRefused},
		{answer(t, codes.PermissionDenied), ExitRefused},
		{answer(t, codes.Unimplemented), ExitRefused},
		{answer(t, codes.Internal), ExitFailure},
	} {
		a := &App{Stderr: io.Discard}
		if code := a.Report(c.err); code != c.code {
			t.Errorf("%T: exit code %d, want %d", c.err, code, c.code)
		}
	}
}

func TestMessageOfPermission(t *testing.T) {
	err := fmt.Errorf("data directory x: %w", &fs.PathError{Op: "open", Path: "x", Err: fs.ErrPermission})
	if got := Message(err); !strings.HasPrefix(got, "data directory x: ") || !strings.Contains(got, "check the permissions") {
		t.Error(got)
	}
}
