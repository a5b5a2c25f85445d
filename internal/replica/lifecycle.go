package replica

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pemba-authz/pemba/internal/replica/internal/clocks"
	"github.com/pemba-authz/pemba/internal/replica/internal/timeline"
	"github.com/pemba-authz/pemba/internal/replica/internal/verification"
)

// lifecycle records whether a member runs, and why it has stopped. All components share it. Each
// state is final, except for damage, which a verification can clear.
type lifecycle struct {
	logger  *slog.Logger
	elapsed *clocks.Elapsed
	fence   *timeline.Fence
	damage  *verification.Marker

	ctx     context.Context // ends when the replica is closed
	stop    <-chan struct{} // ctx.Done()
	cancel  context.CancelFunc
	running sync.WaitGroup // the goroutines that Close waits for

	opened   atomic.Bool // Open has succeeded
	draining atomic.Bool

	failing sync.Once
	failure atomic.Pointer[error] // why the node stopped
	failed  chan struct{}         // closed when failure is set

	removed        atomic.Pointer[UnavailableError] // set when the node was removed from its cluster
	servingStopped <-chan struct{}                  // closed then, and when the replica is closed
	stopServing    context.CancelFunc               // closes servingStopped

	complained atomic.Int64 // when complain last logged, by elapsed; 0 for never
}

func (l *lifecycle) start(logger *slog.Logger) {
	l.logger = logger
	l.elapsed = clocks.NewElapsed()
	l.failed = make(chan struct{})
	l.ctx, l.cancel = context.WithCancel(context.Background())
	l.stop = l.ctx.Done()
	serving, stopServing := context.WithCancel(l.ctx)
	l.servingStopped = serving.Done()
	l.stopServing = stopServing
}

// fail records that the node cannot continue.
func (l *lifecycle) fail(err error) {
	l.failing.Do(func() {
		l.failure.Store(&err)
		close(l.failed)
		l.logger.Error("the node stopped", "error", err)
	})
}

// noteRemoved records that the node was removed from its cluster. It only continues
// to report that. Its state will not be updated any more, so it must not be read,
// and callers that wait for a newer revision must be woken.
func (l *lifecycle) noteRemoved(reason string) {
	l.removed.Store(&UnavailableError{Msg: reason, RetryAfter: time.Second})
	l.stopServing()
}

// usable returns an error if the node cannot serve requests.
func (l *lifecycle) usable() error {
	if err := l.up(); err != nil {
		return err
	}
	return l.damage.Err()
}

// up returns an error if the node has stopped. A damaged node has not: it
// continues, to report the damage and to keep its vote.
func (l *lifecycle) up() error {
	select {
	case <-l.stop:
		return ErrClosed
	default:
	}
	if err := l.failure.Load(); err != nil {
		return &UnavailableError{Msg: "the node stopped", Err: *err}
	}
	if err := l.removed.Load(); err != nil {
		return err
	}
	return l.fence.Err()
}

// complain logs a problem that is retried, but not more often than complainEvery.
func (l *lifecycle) complain(msg string, args ...any) {
	now := int64(l.elapsed.Now())
	last := l.complained.Load()
	if (last != 0 && now-last < int64(complainEvery)) || !l.complained.CompareAndSwap(last, now) {
		return
	}
	l.logger.Warn(msg, args...)
}

const complainEvery = 10 * time.Second
