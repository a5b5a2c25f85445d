// Package migrate has what the imports from other engines share: how they report, when
// they try again, and how they choose and compare checks. The imports themselves are in
// the packages spicedb and openfga below it.
package migrate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Reporter tells the user what an import is doing. It must be safe for concurrent use.
type Reporter interface {
	// Note prints a line.
	Note(format string, args ...any)
	// Progress reports that n more things are done, such as "tuples compared".
	Progress(what string, n int)
}

// ConflictError says that Pemba holds other data than the import expects.
type ConflictError struct{ Msg string }

func (e *ConflictError) Error() string { return e.Msg }

// Conflictf returns a *ConflictError.
func Conflictf(format string, args ...any) error {
	return &ConflictError{fmt.Sprintf(format, args...)}
}

const (
	firstPause   = 100 * time.Millisecond
	longestPause = 10 * time.Second
	mostFailures = 12 // their pauses add up to about a minute
)

// Backoff pauses between attempts, longer after each failure.
type Backoff struct {
	Reporter Reporter
	Forever  bool // never give up on a transient error

	failures int
}

// Reset is called when an attempt has made progress.
func (b *Backoff) Reset() { b.failures = 0 }

// Do calls attempt until it succeeds, fails for good, or has failed too often in a row.
// An error with a method RetryAfter can ask for a longer pause.
func (b *Backoff) Do(ctx context.Context, attempt func() error) error {
	for b.Reset(); ; b.failures++ {
		err := attempt()
		switch {
		case err != nil && ctx.Err() != nil:
			return ctx.Err()
		case !Transient(err), b.failures >= mostFailures && !b.Forever:
			return err
		}
		pause := min(firstPause<<min(b.failures, mostFailures), longestPause)
		var asked interface{ RetryAfter() time.Duration }
		if errors.As(err, &asked) {
			pause = max(pause, asked.RetryAfter())
		}
		b.Reporter.Note("%v; retrying in %v", err, pause)
		if err := Pause(ctx, pause); err != nil {
			return err
		}
	}
}

// Transient reports whether a call may succeed if it is repeated. INTERNAL counts, because
// gRPC uses it for a stream that a proxy has cut.
func Transient(err error) bool {
	switch status.Code(err) {
	case codes.Unavailable, codes.DeadlineExceeded, codes.ResourceExhausted, codes.Internal:
		return true
	}
	return false
}

// Pause waits for a while, or until ctx ends.
func Pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
