package servecmd

import (
	"log"
	"log/slog"
	"strings"
)

// httpErrorLog returns an ErrorLog for an http.Server, which would otherwise print plain text
// regardless of --log-format and --log-level.
func httpErrorLog(to *slog.Logger) *log.Logger { return log.New(httpErrorWriter{to}, "", 0) }

type httpErrorWriter struct{ log *slog.Logger }

// Write logs one message of net/http.
func (w httpErrorWriter) Write(message []byte) (int, error) {
	text := strings.TrimSpace(string(message))
	switch {
	case strings.Contains(text, ": panic serving "):
		w.log.Error("an HTTP handler panicked", "error", text)
	case strings.HasSuffix(text, ": EOF"), strings.HasSuffix(text, ": connection reset by peer"), strings.HasSuffix(text, ": broken pipe"):
		// Every TCP probe of a load balancer ends in one of these ways.
		w.log.Debug("an HTTP client disconnected", "error", text)
	default:
		w.log.Warn("HTTP server error", "error", text)
	}
	return len(message), nil
}
