// Package retry has the retry loop of the commands and the client, and the list of transient gRPC errors.
//
// A follower retries only transient errors until it has worked once, so that wrong settings
// are reported. After that it retries everything except a refused key, because an exit would
// leave revoked access in its copy.
package retry

import (
	"context"
	"errors"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// The pause doubles after each consecutive failure.
const (
	FirstPause = 100 * time.Millisecond
	MaxPause   = 5 * time.Second
)

// AutomaticKeyPrefix begins the idempotency keys that clients make for their own retries. A busy
// cluster remembers these for only twice AutomaticKeyWindow, so no retry may begin after that window,
// unless its deadline is well within that lifetime.
const (
	AutomaticKeyPrefix = "pemba-auto:"
	AutomaticKeyWindow = time.Minute
)

// ErrNoDetails matches the refusal of a retried write of which the server remembers only the type.
// The fields of the wrapped error are then empty. Members recognize it by its text.
var ErrNoDetails = errors.New("an earlier attempt of this write was refused; for the details, send it with a new idempotency key")

// Loop repeats an operation. The zero Loop retries transient errors without a limit.
// It is not safe for concurrent use.
type Loop struct {
	Retryable   func(error) bool // nil for Transient
	MaxAttempts int              // consecutive failures; 0 for no limit
	MaxWait     time.Duration    // sum of their pauses; 0 for no limit

	Notify func(err error, pause time.Duration)                 // called before each pause
	Wait   func(ctx context.Context, pause time.Duration) error // replaces Sleep

	failures int
	waited   time.Duration
}

// Reset restarts the pauses and limits. An attempt calls it when it has made progress.
func (l *Loop) Reset() {
	l.failures = 0
	l.waited = 0
}

// Failures returns the number of consecutive failures, including the one being handled.
func (l *Loop) Failures() int { return l.failures }

// Run calls attempt until it succeeds. It returns the last error if that is not retryable or
// a limit is reached, and the error of ctx or Wait if one of them prevents a retry.
func (l *Loop) Run(ctx context.Context, attempt func() error) error {
	retryable := l.Retryable
	wait := l.Wait
	if retryable == nil {
		retryable = Transient
	}
	if wait == nil {
		wait = Sleep
	}
	for l.Reset(); ; {
		err := attempt()
		if err == nil {
			return nil
		}
		l.failures++
		pause := max(min(FirstPause<<min(l.failures-1, 10), MaxPause), RequestedPause(err))
		l.waited += pause
		switch {
		case !retryable(err), l.failures == l.MaxAttempts, l.MaxWait > 0 && l.waited > l.MaxWait:
			return err
		case ctx.Err() != nil:
			return ctx.Err()
		case l.Notify != nil:
			l.Notify(err, pause)
		}
		if err := wait(ctx, pause); err != nil {
			return err
		}
	}
}

// RequestedPause returns the delay in an error's RetryAfter method or gRPC RetryInfo, or 0.
func RequestedPause(err error) time.Duration {
	var asked interface{ RetryAfter() time.Duration }
	if errors.As(err, &asked) {
		return asked.RetryAfter()
	}
	for _, d := range status.Convert(err).Details() {
		if info, ok := d.(*errdetails.RetryInfo); ok {
			return info.GetRetryDelay().AsDuration()
		}
	}
	return 0
}

// Transient reports whether a gRPC call may succeed if it is repeated. INTERNAL and CANCELLED
// count, because gRPC uses them for a stream that a proxy has reset.
func Transient(err error) bool {
	switch status.Code(err) {
	case codes.Unavailable, codes.DeadlineExceeded, codes.ResourceExhausted, codes.Internal, codes.Canceled:
		return true
	}
	return false
}

// Unanswered reports whether a gRPC call that has worked before failed without a verdict on the
// request. A proxy without a backend can send any HTTP status, such as 404 or 500. This is for
// followers that cannot start over when their position is rejected.
func Unanswered(err error) bool {
	s, ok := status.FromError(err)
	return ok && (Transient(err) || s.Code() == codes.Unknown || s.Code() == codes.Unimplemented)
}

// RefusedKey reports whether a server does not know the key, or does not allow it the call.
func RefusedKey(err error) bool {
	code := status.Code(err)
	return code == codes.Unauthenticated || code == codes.PermissionDenied
}

// Sleep waits for d, or until ctx ends.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
