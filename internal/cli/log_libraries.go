package cli

import (
	"context"
	"io"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/go-logr/logr"
	"go.opentelemetry.io/otel"
	"google.golang.org/grpc/grpclog"
)

// LogLibraries sends to log what libraries would print as plain lines. It must be called before
// gRPC is used. Their loggers belong to the process, so it does nothing for an App with another Stderr.
func (a *App) LogLibraries(log *slog.Logger) {
	if unqueued(a.Stderr) != any(os.Stderr) {
		return
	}
	slog.SetDefault(log)                   // the OpenID provider's library
	slog.SetLogLoggerLevel(slog.LevelWarn) // package log: net/http, and failed exports of OpenTelemetry
	otel.SetLogger(logr.FromSlogHandler(log.Handler()).V(belowDebug))
	grpclog.SetLoggerV2(grpcLogger(log))
}

// belowDebug is the verbosity that leaves only OpenTelemetry's errors, as is its default.
const belowDebug = 5

// grpcLogger returns a logger for gRPC, whose variables for severity and verbosity keep their meaning.
func grpcLogger(log *slog.Logger) grpclog.LoggerV2 {
	info := io.Discard
	warnings := io.Discard
	errors := io.Discard
	switch strings.ToLower(os.Getenv("GRPC_GO_LOG_SEVERITY_LEVEL")) { // each writer gets the higher severities too
	case "", "error":
		errors = grpcLines{log}
	case "warning":
		warnings = grpcLines{log}
	case "info":
		info = grpcLines{log}
	}
	verbosity, _ := strconv.Atoi(os.Getenv("GRPC_GO_LOG_VERBOSITY_LEVEL")) // 0 if it is no number, as in gRPC
	return grpclog.NewLoggerV2WithVerbosity(info, warnings, errors, verbosity)
}

// brokenExchanges begin the errors of grpc-gateway about a client that hung up or sent a bad body.
var brokenExchanges = []string{
	"Failed to send ", "Failed to flush response", "Failed to write response", "Failed to notify error",
	"Failed to decode request", "Failed to start streaming", "Failed to terminate client stream", "Failed to get header",
}

type grpcLines struct{ log *slog.Logger }

// Write logs one line, which has the form "DATE TIME SEVERITY: text".
func (w grpcLines) Write(line []byte) (int, error) {
	head, text, _ := strings.Cut(strings.TrimSpace(string(line)), ": ")
	if slices.ContainsFunc(brokenExchanges, func(start string) bool { return strings.HasPrefix(text, start) }) {
		w.log.Debug("an HTTP call ended early", "error", text)
		return len(line), nil
	}
	level := slog.LevelError
	switch {
	case strings.HasSuffix(head, "INFO"):
		level = slog.LevelInfo
	case strings.HasSuffix(head, "WARNING"):
		level = slog.LevelWarn
	}
	w.log.Log(context.Background(), level, "a message from gRPC", "text", text)
	return len(line), nil
}
