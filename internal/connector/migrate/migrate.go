// Package migrate has what the imports from other engines share: how they report, when
// they try again, and how they choose and compare checks. The imports themselves are in
// the packages spicedb and openfga below it.
package migrate

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/pemba-authz/pemba/internal/lib/retry"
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

// maxAttempts makes the pauses add up to about a minute.
const maxAttempts = 18

// Backoff pauses between attempts, longer after each failure.
type Backoff struct {
	Reporter Reporter
	Forever  bool // never give up on a transient error
	Started  bool // the call has worked before, so only a server's verdict on it is final

	loop *retry.Loop
}

// Reset is called when an attempt has made progress.
func (b *Backoff) Reset() {
	if b.loop != nil {
		b.loop.Reset()
	}
}

// Do calls attempt until it succeeds, fails for good, or has failed too often in a row.
// An error with a method RetryAfter can ask for a longer pause.
func (b *Backoff) Do(ctx context.Context, attempt func() error) error {
	b.loop = &retry.Loop{
		Retryable: func(err error) bool { return retry.Transient(err) || (b.Started && retry.Unanswered(err)) },
		Notify:    func(err error, pause time.Duration) { b.Reporter.Note("%v; retrying in %v", err, pause) },
	}
	if !b.Forever {
		b.loop.MaxAttempts = maxAttempts
	}
	if err := b.loop.Run(ctx, attempt); err != nil {
		return cmp.Or(ctx.Err(), err)
	}
	return nil
}
