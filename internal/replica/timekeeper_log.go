package replica

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pemba-authz/pemba/internal/replica/internal/writegate"
)

// Writes decide expirations by the log's time, which is the latest stamp of any entry, and
// checks by the clock. To keep the two together, a leader that finds the log's time ahead
// of its clock sets it back with a kindTime entry.

// logTime is the log's time on this member.
type logTime struct {
	ms          atomic.Int64  // the machine's, since 1970
	resetting   chan struct{} // held, like a lock, while it is reset
	schemaWrite sync.RWMutex  // keeps the schema fixed while a disputed leader checks and appends a command
}

// logAhead returns how far the log's time is ahead of the clock.
func (k *timekeeper) logAhead() time.Duration {
	logged := time.UnixMilli(k.logTime.ms.Load()) // first, so that a delay cannot add to the result
	return max(logged.Sub(k.config.Now()), 0)
}

// appendStamped sets the time of an encoded command and appends it on the leader.
func (k *timekeeper) appendStamped(ctx context.Context, data []byte, kind writegate.Kind, appended func()) (*applied, error) {
	if err := k.awaitSample(ctx); err != nil {
		return nil, err
	}
	if err := k.resetLogTime(ctx); err != nil {
		return nil, err
	}
	at := k.wall.Read()
	if fault := k.wall.FaultAt(at); fault != nil {
		return k.appendDisputed(ctx, data, kind, appended, fault)
	}
	stamp(data, at.Wall)
	return k.appendToLog(ctx, data, kind, appended)
}

// undisputedTime returns the time for a command. It reports false if appendStamped has more to do
// than to stamp it.
func (k *timekeeper) undisputedTime() (time.Time, bool) {
	if k.wall.NeedsSample() || k.logAhead() > k.wall.Tolerance() {
		return time.Time{}, false
	}
	at := k.wall.Read()
	return at.Wall, k.wall.FaultAt(at) == nil
}

// resetLogTime sets the log's time back if it is ahead of an undisputed clock.
func (k *timekeeper) resetLogTime(ctx context.Context) error {
	w := k.wall
	if k.local.version() < formatClocks || k.logAhead() <= w.Tolerance() {
		return nil
	}
	select {
	case k.logTime.resetting <- struct{}{}:
		defer func() { <-k.logTime.resetting }()
	case <-ctx.Done():
		return ctx.Err()
	}
	ahead := k.logAhead()
	at := w.Read()
	if w.FaultAt(at) != nil || ahead <= w.Tolerance() {
		return nil
	}
	data, err := (&command{kind: kindTime, time: at.Wall.UnixMilli()}).encode()
	if err != nil {
		return err
	}
	a, err := k.appendToLog(ctx, data, writegate.Small, func() {})
	if err != nil {
		return &UnavailableError{Msg: "the log's time is ahead of the clock and could not be reset", RetryAfter: 100 * time.Millisecond, Err: err}
	}
	k.config.Logger.Warn("the log's time was ahead of the clock and has been reset", "by", ahead.String(), "revision", a.outcome.Revision)
	w.NoteSetBack(ahead, at)
	return nil
}
