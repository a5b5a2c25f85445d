package client

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/protoadapt"
	"google.golang.org/protobuf/types/known/durationpb"
)

// scripted returns a client whose requests end with the errors in turn, and then with the last one.
func scripted(errs ...error) (_ *Client, sent *int) {
	sent = new(int)
	return New(fakeConn{answer: func(string) error {
		*sent++
		return errs[min(*sent, len(errs))-1]
	}}), sent
}

func refusal(t *testing.T, code codes.Code, detail protoadapt.MessageV1) error {
	s, err := status.New(code, "no").WithDetails(detail)
	if err != nil {
		t.Fatal(err)
	}
	return s.Err()
}

func TestOnlyTheLogEndsDoubt(t *testing.T) {
	with := func(key string) *errdetails.ErrorInfo {
		return &errdetails.ErrorInfo{Metadata: map[string]string{key: "x"}}
	}
	for err, byLog := range map[error]bool{
		refusal(t, codes.FailedPrecondition, with("guard_resource")):  true,
		refusal(t, codes.FailedPrecondition, with("constraint_name")): true,
		refusal(t, codes.InvalidArgument, with("details_omitted")):    true,
		refusal(t, codes.InvalidArgument, with("constraint_name")):    false,
		refusal(t, codes.FailedPrecondition, with("definition_name")): false,

		refusal(t, codes.InvalidArgument, &errdetails.ErrorInfo{Reason: "ERROR_REASON_TOO_MANY_RELATIONSHIPS_FOR_TRANSACTIONAL_DELETE"}): true,
		refusal(t, codes.ResourceExhausted, &errdetails.RetryInfo{RetryDelay: durationpb.New(time.Hour)}):                                false,
	} {
		synctest.Test(t, func(t *testing.T) {
			want := status.Convert(err)
			c, sent := scripted(err)
			_, alone := Settle(c.WriteSchema(t.Context(), "schema"))
			if errors.Is(alone, ErrUnknownOutcome) || *sent != 1 {
				t.Errorf("%v as the only response: %v after %d requests", want.Details(), alone, *sent)
			}

			c, _ = scripted(status.Error(codes.Unavailable, "lost"), err)
			_, failed := c.WriteSchema(t.Context(), "schema")
			if !errors.Is(failed, err) || failed.Error() != err.Error() || status.Convert(failed).Message() != want.Message() {
				t.Errorf("got %v, want %v", failed, err)
			}
			_, settled := Settle("", failed)
			for _, got := range []error{failed, settled} {
				if errors.Is(got, ErrUnknownOutcome) == byLog || status.Code(got) != want.Code() {
					t.Errorf("%v after a lost request: %v, want an unknown outcome: %t", want.Details(), got, !byLog)
				}
			}
		})
	}
}

func TestSettleEndsBeforeTheKeyExpires(t *testing.T) {
	for key, window := range map[string]time.Duration{"": 90 * time.Second, "job": 570 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			var last time.Duration
			c := New(fakeConn{answer: func(string) error {
				last = time.Since(began)
				return status.Error(codes.DeadlineExceeded, "slow")
			}})
			if key != "" {
				c = c.WithIdempotencyKey(key)
			}
			_, err := c.WriteSchema(t.Context(), "schema")
			for range 20 {
				called := time.Now()
				_, err = Settle("", err)
				if time.Since(called) > time.Minute || !errors.Is(err, ErrUnknownOutcome) {
					t.Fatalf("key %q: %v after %v", key, err, time.Since(called))
				}
				time.Sleep(5 * time.Second)
			}
			if last > window || last < window-15*time.Second || !strings.Contains(err.Error(), "too old") {
				t.Errorf("key %q: the last request was at %v, want it shortly before %v; error %v", key, last, window, err)
			}
		})
	}
}

func TestSettleOutlastsFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limited := refusal(t, codes.ResourceExhausted, &errdetails.RetryInfo{RetryDelay: durationpb.New(30 * time.Second)})
		c, sent := scripted(status.Error(codes.Internal, "reset"), status.Error(codes.Unknown, "proxy"), limited, nil)
		_, err := c.WriteSchema(t.Context(), "schema")
		if _, err := Settle("", fmt.Errorf("sharing: %w", err)); err != nil || *sent != 4 {
			t.Errorf("%v after %d requests", err, *sent)
		}
	})
}

func TestSettleLeavesOtherErrors(t *testing.T) {
	c, sent := scripted(status.Error(codes.Canceled, "left"))
	_, first := c.WriteSchema(t.Context(), "first")
	_, second := c.WriteSchema(t.Context(), "second")
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	_, unsent := c.WriteSchema(ended, "third")
	unchanged := []error{nil, unsent, errors.Join(first, second)}
	for _, key := range []string{"", "a b", "é", strings.Repeat("k", 129)} {
		_, err := c.WithIdempotencyKey(key).WriteSchema(t.Context(), "schema")
		if status.Code(err) != codes.InvalidArgument {
			t.Errorf("key %q: %v", key, err)
		}
		unchanged = append(unchanged, err)
	}
	for _, err := range unchanged {
		if token, got := Settle("token", err); token != "token" || got != err || *sent != 3 {
			t.Errorf("%v became %q, %v after %d requests", err, token, got, *sent)
		}
	}
}
