package cli

import (
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/pemba-authz/pemba/internal/lib/logqueue"
)

// QueueOutput keeps the readers of Stdout and Stderr from blocking or ending a server. It returns a
// function that counts the dropped lines of Stderr.
//
// Stdout has a queue of its own, so that the log cannot displace the addresses or the first-run code.
func (a *App) QueueOutput(logFormat string) (dropped func() uint64) {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // otherwise a broken stdout or stderr ends the process
	direct := NewLogger(a.Stderr, "error", logFormat).Handler()
	stderr := logqueue.NewWriter(a.Stderr, func(dropped uint64) error { return logqueue.Report(direct, dropped) })
	a.Stderr = stderr
	queued := NewLogger(stderr, "error", logFormat)
	a.Stdout = logqueue.NewWriter(afterLog{a.Stdout, stderr}, func(uint64) error {
		queued.Error("standard output cannot be written")
		return nil
	})
	return stderr.Dropped
}

// unqueued returns the destination of a queued stream, and any other stream as it is.
func unqueued(stream any) any {
	if queued, ok := stream.(*logqueue.Writer); ok {
		return queued.Unwrap()
	}
	return stream
}

// afterLog lets earlier lines of the log appear first.
type afterLog struct {
	to  io.Writer
	log *logqueue.Writer
}

func (w afterLog) Write(p []byte) (int, error) {
	w.log.Flush()
	return w.to.Write(p)
}

// FlushOutput waits a few seconds at most for what QueueOutput has queued. It must precede an exit.
func (a *App) FlushOutput() {
	for _, out := range []io.Writer{a.Stdout, a.Stderr} { // a failure of Stdout is reported on Stderr
		if queued, ok := out.(*logqueue.Writer); ok {
			queued.Flush()
		}
	}
}
