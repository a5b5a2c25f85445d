package servecmd

import (
	"bytes"
	"io"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
)

// guardOutput keeps the reader of the decision log from ending or blocking the server through
// the other output that shares its pipe.
func guardOutput(a *cli.App, decisionLog string) {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // otherwise a broken stdout or stderr ends the process
	sink := fileInfo(a.Stdout)
	if decisionLog != toStdout {
		sink, _ = os.Stat(decisionLog) // it may be /dev/stdout
	}
	for _, out := range []*io.Writer{&a.Stdout, &a.Stderr} {
		if os.SameFile(sink, fileInfo(*out)) && !cli.IsTerminal(*out) {
			*out = &lossyWriter{to: *out}
		}
	}
}

// fileInfo describes the file behind a writer; nil if there is none.
func fileInfo(w io.Writer) (info os.FileInfo) {
	if f, ok := w.(*os.File); ok {
		info, _ = f.Stat()
	}
	return info
}

// lossyWriter never fails, and drops its input while a write has been blocked for over a second.
type lossyWriter struct {
	to io.Writer

	mu      sync.Mutex
	blocked chan struct{} // closed when that write ends; nil if there is none
}

func (w *lossyWriter) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.blocked != nil {
		select {
		case <-w.blocked:
			w.blocked = nil
		default:
			return len(p), nil
		}
	}
	done, data := make(chan struct{}), bytes.Clone(p)
	go func() {
		defer close(done)
		_, _ = w.to.Write(data) // the decision log reports a sink that fails
	}()
	select {
	case <-done:
	case <-time.After(time.Second):
		w.blocked = done
	}
	return len(p), nil
}
