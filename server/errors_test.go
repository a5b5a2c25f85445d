package server

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"strings"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/lib/errtext"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema/syntax"
)

func TestStaleNodeHasReason(t *testing.T) {
	s := &backend.Backend{Config: backend.Config{Log: slog.New(slog.DiscardHandler)}}
	err := s.Status(t.Context(), "method", &replica.UnavailableError{Msg: "m", RetryAfter: time.Second, Stale: true})
	details := status.Convert(err).Details()
	if status.Code(err) != codes.Unavailable || len(details) != 2 || details[0].(*errdetails.ErrorInfo).Reason != "STALE_NODE" {
		t.Errorf("%v has %v; want UNAVAILABLE, the reason and the delay", err, details)
	}
}

// TestErrors has the errors that do not occur in the conversations of TestRPC.
func TestErrors(t *testing.T) {
	second := time.Second
	for _, c := range []struct {
		err    error
		code   codes.Code
		reason v1.ErrorReason
		retry  *time.Duration
	}{
		{context.Canceled, codes.Canceled, 0, nil},
		{context.DeadlineExceeded, codes.DeadlineExceeded, 0, nil},
		{&replica.UnavailableError{Msg: "m", RetryAfter: second}, codes.Unavailable, 0, &second},
		{&replica.UnavailableError{Msg: "m", RetryAfter: second, Err: context.DeadlineExceeded}, codes.Unavailable, 0, &second},
		{&replica.UnavailableError{Msg: "m", RetryAfter: second, MayApply: true}, codes.Unavailable, 0, nil},
		{replica.ErrClosed, codes.Unavailable, 0, nil},
		{store.ErrClosed, codes.Unavailable, 0, nil},
		{&store.ExpiredRevisionError{Revision: 1, Floor: 2}, codes.OutOfRange, 0, nil},
		{&store.FutureRevisionError{Revision: 2, Head: 1}, codes.Unavailable, 0, &second},
		{&replica.TokenError{Fault: replica.TokenGarbage}, codes.InvalidArgument, 0, nil},
		{&replica.TokenError{Fault: replica.TokenOtherTimeline}, codes.FailedPrecondition, 0, nil},
		{&engine.OmittedError{Set: "doc:a#view"}, codes.FailedPrecondition, 0, nil},
		{apiconv.ErrOtherCursor, codes.FailedPrecondition, v1.ErrorReason_ERROR_REASON_INVALID_CURSOR, nil},
		{&replica.ImportLostError{}, codes.Aborted, 0, nil},
		{&store.DiskFullError{}, codes.ResourceExhausted, 0, nil},
		{&engine.LimitError{What: "reads", Limit: 1}, codes.FailedPrecondition, 0, nil},
		{&store.SchemaInUseError{}, codes.InvalidArgument, v1.ErrorReason_ERROR_REASON_SCHEMA_TYPE_ERROR, nil},
		{&store.ConstraintsError{}, codes.InvalidArgument, v1.ErrorReason_ERROR_REASON_SCHEMA_TYPE_ERROR, nil},
		{syntax.ErrorList{{Kind: syntax.TypeError}, {Kind: syntax.ParseError}}, codes.InvalidArgument, v1.ErrorReason_ERROR_REASON_SCHEMA_PARSE_ERROR, nil},
		{syntax.ErrorList{{Kind: syntax.TypeError}}, codes.FailedPrecondition, v1.ErrorReason_ERROR_REASON_SCHEMA_TYPE_ERROR, nil},
		{&store.DocumentVersionError{}, codes.FailedPrecondition, 0, nil},
	} {
		s := &backend.Backend{Config: backend.Config{Log: slog.New(slog.DiscardHandler)}}
		st := status.Convert(s.Status(context.Background(), "method", fmt.Errorf("doing: %w", c.err)))
		var reason string
		var retry *time.Duration
		for _, d := range st.Details() {
			switch d := d.(type) {
			case *errdetails.ErrorInfo:
				reason = d.Reason
			case *errdetails.RetryInfo:
				delay := d.RetryDelay.AsDuration()
				retry = &delay
			}
		}
		want := ""
		if c.reason != 0 {
			want = c.reason.String()
		}
		if st.Code() != c.code || reason != want || (retry == nil) != (c.retry == nil) || retry != nil && *retry != *c.retry {
			t.Errorf("%#v: %s %s %v, want %s %s %v", c.err, st.Code(), reason, retry, c.code, want, c.retry)
		}
		if !strings.Contains(st.Message(), c.err.Error()) {
			t.Errorf("%#v: %s", c.err, st.Message())
		}
	}
}

// TestRetries checks that the codes that make clients retry are used only for
// errors where a retry can help.
func TestRetries(t *testing.T) {
	tried := map[codes.Code]bool{codes.Unavailable: true, codes.ResourceExhausted: true, codes.Aborted: true, codes.DeadlineExceeded: true}
	for _, c := range []struct {
		again  bool
		errors []error
	}{
		{true, []error{
			&replica.UnavailableError{}, &store.FutureRevisionError{}, &store.DiskFullError{}, &replica.ImportLostError{}, &store.SchemaMovedError{},
			&store.SchemaVersionError{}, replica.ErrClosed, store.ErrClosed, backend.ErrMemory, errTooManyFailures, context.DeadlineExceeded,
		}},
		{false, []error{
			&engine.DepthError{}, &engine.LimitError{}, &engine.CycleError{Path: []string{"a:b#c"}}, &engine.UnknownTypeError{}, &store.ExpiredRevisionError{},
			&store.PreconditionError{}, &store.AlreadyExistsError{}, &store.DeleteLimitError{}, &store.ContextTooLargeError{},
			&store.DocumentTooLargeError{}, &store.TooManyGuardsError{}, &store.GuardError{}, &replica.TooLargeError{}, &replica.ImportTooLargeError{},
			&replica.TokenError{Fault: replica.TokenSpiceDB}, &replica.TokenError{Fault: replica.TokenGarbage}, &replica.RetryMismatchError{},
			apiconv.ErrOtherCursor, apiconv.ErrMalformedCursor, errWrongToken, errMissingToken, store.ErrNoSchema,
		}},
	} {
		for _, err := range c.errors {
			s := &backend.Backend{Config: backend.Config{Log: slog.New(slog.DiscardHandler)}}
			if code := status.Code(s.Status(context.Background(), "method", err)); tried[code] != c.again {
				t.Errorf("%T is %s: will it be tried again? %t, want %t", err, code, tried[code], c.again)
			}
		}
	}
}

// TestUnknownErrors checks that the text of an unknown error is only in the log,
// and that both the log and the caller get the request ID.
func TestUnknownErrors(t *testing.T) {
	var buf bytes.Buffer
	s := &backend.Backend{Config: backend.Config{Log: slog.New(slog.NewTextHandler(&buf, nil))}}
	ctx := context.WithValue(context.Background(), backend.CallKey{}, &backend.Call{ID: "r-1"})
	st := status.Convert(s.Status(ctx, "/service/method", errors.New("a secret of the house")))
	if st.Code() != codes.Internal || strings.Contains(st.Message(), "secret") || !strings.Contains(st.Message(), "r-1") {
		t.Errorf("%s: %s", st.Code(), st.Message())
	}
	if line := buf.String(); strings.Count(line, "a secret of the house") != 1 || !strings.Contains(line, "r-1") || !strings.Contains(line, "/service/method") {
		t.Errorf("the log has %s", line)
	}
}

// TestStoppedDatabase checks that a read which the end of the database cuts off can be tried
// elsewhere, and that the caller does not learn the paths in the reason.
func TestStoppedDatabase(t *testing.T) {
	s := &backend.Backend{Config: backend.Config{Log: slog.New(slog.DiscardHandler)}}
	for op, want := range map[string]codes.Code{"writing": codes.Unavailable, "reading": codes.Internal} {
		st := status.Convert(s.Status(t.Context(), "method", &store.StorageError{Op: op, Err: errors.New("open /secret: too many open files")}))
		if st.Code() != want || strings.Contains(st.Message(), "secret") {
			t.Errorf("%s: %s: %s", op, st.Code(), st.Message())
		}
	}
}

// TestForeignStatuses checks that statuses of gRPC itself are passed on.
func TestForeignStatuses(t *testing.T) {
	s := &backend.Backend{Config: backend.Config{Log: slog.New(slog.NewTextHandler(io.Discard, nil))}}
	given := status.Error(codes.ResourceExhausted, "grpc: received message larger than max")
	if got := s.Status(context.Background(), "m", given); !errors.Is(got, given) {
		t.Errorf("%v", got)
	}
	if err := s.Status(context.Background(), "m", nil); err != nil {
		t.Errorf("%v", err)
	}
	for _, c := range []struct {
		err  error
		want string
	}{
		{errors.Join(given, nil), "grpc: received message larger than max"},
		{fmt.Errorf("reading: %w", given), "reading: grpc: received message larger than max"},
	} {
		if st := status.Convert(s.Status(context.Background(), "m", c.err)); st.Code() != codes.ResourceExhausted || st.Message() != c.want {
			t.Errorf("%v is told as %s: %q", c.err, st.Code(), st.Message())
		}
	}
}

// TestShorten checks that only texts that are too large for a header are cut, at
// the end of a line if possible, and never inside a character.
func TestShorten(t *testing.T) {
	for _, c := range []struct{ name, msg, want string }{
		{"fits", strings.Repeat("x", errtext.MaxMessage), strings.Repeat("x", errtext.MaxMessage)},
		{"one line", strings.Repeat("x", errtext.MaxMessage+1), strings.Repeat("x", errtext.MaxMessage) + "…"},
		{"wide characters", strings.Repeat("ü", errtext.MaxMessage), strings.Repeat("ü", errtext.MaxMessage/6) + "…"},
		{"no text", strings.Repeat("\xff", errtext.MaxMessage), strings.Repeat("\xff", errtext.MaxMessage/3) + "…"},
		{"lines", strings.Repeat("a line of text\n", errtext.MaxMessage), strings.Repeat("a line of text\n", errtext.MaxMessage/17) +
			fmt.Sprintf("… and %d more lines", errtext.MaxMessage-errtext.MaxMessage/17+1)},
	} {
		if got := apiconv.Shorten(c.msg); got != c.want {
			t.Errorf("%s: %d bytes: …%q, want %d: …%q", c.name, len(got), got[max(0, len(got)-60):], len(c.want), c.want[max(0, len(c.want)-60):])
		}
	}
}

// TestUpdateAtFault checks that an error of a caveat names the relationship of the
// update.
func TestUpdateAtFault(t *testing.T) {
	r, err := engine.ParseRelationship("document:a#viewer@user:anne")
	if err != nil {
		t.Fatal(err)
	}
	s := &backend.Backend{Config: backend.Config{Log: slog.New(slog.DiscardHandler)}}
	for _, c := range []struct {
		err  error
		want map[string]string
	}{
		{&store.ContextTooLargeError{Size: 2, Limit: 1},
			map[string]string{"relationship": "document:a#viewer@user:anne", "context_size": "2", "max_allowed_size": "1"}},
		{&caveat.ParamError{Caveat: "tall", Param: "height", Want: "int", Got: "bool"},
			map[string]string{"definition_name": "document", "relation_name": "viewer", "caveat_name": "tall", "parameter_name": "height", "expected_type": "int"}},
		{&engine.UnknownTypeError{Type: "page"}, map[string]string{"definition_name": "page"}},
	} {
		err := &store.UpdateError{Update: store.Update{Op: store.Touch, Relationship: r}, Err: c.err}
		for _, d := range status.Convert(s.Status(context.Background(), "method", err)).Details() {
			if got := d.(*errdetails.ErrorInfo).Metadata; !maps.Equal(got, c.want) {
				t.Errorf("%v: %v, want %v", err, got, c.want)
			}
		}
	}
}

// TestFullDisk checks that only authenticated callers learn the directory of a full
// disk.
func TestFullDisk(t *testing.T) {
	s := &backend.Backend{Config: backend.Config{Log: slog.New(slog.DiscardHandler)}}
	full := &store.DiskFullError{Dir: "/srv/data-of-pemba", Free: 1, Need: 2}
	for who, told := range map[string]bool{"": false, "ana": true} {
		ctx := &backend.CallContext{Context: t.Context(), Call: backend.Call{Caller: who}}
		err := s.Status(ctx, "/method", fmt.Errorf("signing in: %w", full))
		if strings.Contains(err.Error(), full.Dir) != told || status.Code(err) != codes.ResourceExhausted {
			t.Errorf("%q is told %v", who, err)
		}
	}
}
