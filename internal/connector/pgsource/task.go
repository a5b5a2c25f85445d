package pgsource

import (
	"context"
	"time"

	"github.com/pemba-authz/pemba/internal/lib/retry"
)

// task is work beside the rounds. The zero value has ended.
type task struct {
	cancel context.CancelFunc
	done   chan struct{}
}

// start runs f after a delay, unless the task is stopped first.
func (t *task) start(ctx context.Context, delay time.Duration, f func(context.Context)) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	t.cancel = cancel
	t.done = done
	go func() {
		defer close(done)
		defer cancel()
		if delay == 0 || retry.Sleep(ctx, delay) == nil {
			f(ctx)
		}
	}()
}

func (t *task) ended() bool {
	select {
	case <-t.done:
		return true
	default:
		return t.done == nil
	}
}

// stop waits for the task to end.
func (t *task) stop() {
	if t.done != nil {
		t.cancel()
		<-t.done
	}
}

// fork returns a copy for a task. It has no connection, and reports nothing.
func (s *Source) fork() *Source {
	c := *s
	c.db = nil
	c.watchdog = nil
	c.Reporter = silent{}
	return &c
}

type silent struct{}

func (silent) Note(string, ...any)  {}
func (silent) Progress(string, int) {}
