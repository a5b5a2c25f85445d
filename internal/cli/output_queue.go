package cli

import (
	"io"
	"log"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"

	"google.golang.org/grpc/grpclog"

	"github.com/pemba-authz/pemba/internal/lib/logqueue"
)

// QueueOutput keeps the readers of Stdout and Stderr from blocking or ending a server. It must be
// called before gRPC is used. It returns a function that counts the dropped lines of Stderr.
//
// Stdout has a queue of its own, so that the log cannot displace the addresses or the first-run code.
func (a *App) QueueOutput(logFormat string) (dropped func() uint64) {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // otherwise a broken stdout or stderr ends the process
	direct := NewLogger(a.Stderr, "error", logFormat).Handler()
	stderr := logqueue.NewWriter(a.Stderr, func(dropped uint64) error { return logqueue.Report(direct, dropped) })
	if a.Stderr == io.Writer(os.Stderr) {
		redirectLibraries(stderr)
	}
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

// redirectLibraries covers the code that writes to standard error by itself: net/http and
// OpenTelemetry through package log, and gRPC, whose environment variables keep their meaning.
func redirectLibraries(to io.Writer) {
	log.SetOutput(to)
	if strings.EqualFold(os.Getenv("GRPC_GO_LOG_FORMATTER"), "json") {
		return // only gRPC's own logger has that format
	}
	info := io.Discard
	warnings := io.Discard
	errors := io.Discard
	switch strings.ToLower(os.Getenv("GRPC_GO_LOG_SEVERITY_LEVEL")) {
	case "", "error":
		errors = to
	case "warning":
		warnings = to
	case "info":
		info = to
	}
	verbosity, _ := strconv.Atoi(os.Getenv("GRPC_GO_LOG_VERBOSITY_LEVEL")) // 0 if it is no number, as in gRPC
	grpclog.SetLoggerV2(grpclog.NewLoggerV2WithVerbosity(info, warnings, errors, verbosity))
}
