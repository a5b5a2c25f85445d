package raftfix

import (
	"context"
	"io"
	"log/slog"
	"strings"
	"sync"
	"time"
)

// logWriter turns raft's log lines, such as "[WARN]  raft: what happened:
// key=value", into log records. A dead peer causes many errors per second that
// differ only in their values, so it logs one of them at intervals.
type logWriter struct {
	log *slog.Logger
	now func() time.Time

	mu   sync.Mutex
	seen map[string]*repeated // by text and peer
}

// NewLogWriter returns a writer for raft's log lines.
func NewLogWriter(log *slog.Logger) io.Writer { return &logWriter{log: log, now: time.Now} }

// repeated is an error that keeps occurring.
type repeated struct {
	at     time.Time // when it was last logged
	passed int       // how often it has occurred since
}

const (
	repeatEvery = 10 * time.Second
	maxRepeated = 1000 // number of errors that are remembered
)

func (w *logWriter) Write(line []byte) (int, error) {
	text := strings.TrimSpace(string(line))
	if _, rest, ok := strings.Cut(text, "["); ok {
		text = "[" + rest
	}
	level := slog.LevelWarn
	switch {
	case strings.Contains(text, "nothing new to snapshot"), // at every start, until the first entry
		strings.Contains(text, "no known peers"), // a node without a cluster
		strings.Contains(text, membershipAhead):
		level = slog.LevelDebug
	case strings.HasPrefix(text, "[ERROR]"):
		level = slog.LevelError
	case strings.HasPrefix(text, "[INFO]"), strings.HasPrefix(text, "[DEBUG]"):
		level = slog.LevelDebug
	}
	if _, rest, ok := strings.Cut(text, "]"); ok {
		text = strings.TrimSpace(rest)
	}
	args := []any{"part", "log"}
	if level == slog.LevelError {
		passed, ok := w.due(kindOf(text))
		if !ok {
			return len(line), nil
		}
		if passed > 0 {
			args = append(args, "passed_over", passed)
		}
	}
	w.log.Log(context.Background(), level, text, args...)
	return len(line), nil
}

// due reports whether to log an error, and how often it was skipped since it was
// last logged. An error without a peer is always logged.
func (w *logWriter) due(kind string) (passed int, ok bool) {
	if kind == "" {
		return 0, true
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	now := w.now()
	r := w.seen[kind]
	switch {
	case r != nil && now.Sub(r.at) < repeatEvery:
		r.passed++
		return 0, false
	case r != nil:
		passed = r.passed
	case w.seen == nil || len(w.seen) >= maxRepeated:
		w.seen = map[string]*repeated{}
	}
	w.seen[kind] = &repeated{at: now}
	return passed, true
}

// kindOf returns the text of an error up to its first value, with its peer; "" if
// it has no peer.
func kindOf(text string) string {
	const mark = " peer="
	what, values, ok := strings.Cut(text, mark)
	if !ok {
		return ""
	}
	if strings.HasPrefix(values, "{") || strings.HasPrefix(values, "\"{") { // a server, as raft prints it
		values, _, _ = strings.Cut(values, "}")
	} else {
		values, _, _ = strings.Cut(values, " ")
	}
	return what + mark + values
}
