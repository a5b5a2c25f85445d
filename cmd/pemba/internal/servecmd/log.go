package servecmd

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/netaddr"
	"github.com/pemba-authz/pemba/server"
)

func (f *serveFlags) declareObservation(flags *pflag.FlagSet) {
	flags.StringVar(&f.otlpEndpoint, "otlp-endpoint", "", "OpenTelemetry collector (OTLP over gRPC): host:port or https://host:port with TLS, or http://host:port without; required for tracing. OTEL_SERVICE_NAME and OTEL_RESOURCE_ATTRIBUTES set the name and attributes of the service")
	flags.BoolVar(&f.otlpInsecure, "otlp-insecure", false, "connect to the collector without TLS")
	flags.Float64Var(&f.traceRatio, "trace-ratio", 0.01, "sampling ratio of traces that start on this node, 0 to 1")
	flags.StringVar(&f.logLevel, "log-level", "info", "debug, info, warn or error")
	flags.StringVar(&f.logFormat, "log-format", "auto", "text, json, or auto: text on a terminal")
	flags.DurationVar(&f.limits.Slow, "slow-request", 500*time.Millisecond, "log requests slower than this; checks include their trace")
}

// tracing returns nil without an endpoint. instance is the id of the node.
func (f *serveFlags) tracing(ctx context.Context, instance string, log *slog.Logger) (*server.Tracing, error) {
	if f.otlpEndpoint == "" {
		return nil, nil
	}
	f.warnOfPlainTextVariables(log)
	return server.NewTracing(ctx, server.TracingConfig{
		Endpoint: f.otlpEndpoint, Insecure: f.otlpInsecure, Ratio: f.traceRatio, Version: cli.BuildVersion().Version, Instance: instance,
		Logger: log,
	})
}

// warnOfPlainTextVariables names the variables that turn TLS off in other OpenTelemetry programs.
func (f *serveFlags) warnOfPlainTextVariables(log *slog.Logger) {
	address, err := netaddr.ParseCollector(f.otlpEndpoint, f.otlpInsecure)
	if err != nil || address.Insecure {
		return
	}
	const advice = " is ignored: the connection to --otlp-endpoint uses TLS unless it is an http URL or --otlp-insecure is given"
	for _, prefix := range []string{"OTEL_EXPORTER_OTLP_", "OTEL_EXPORTER_OTLP_TRACES_", "OTEL_EXPORTER_OTLP_LOGS_"} {
		if strings.EqualFold(strings.TrimSpace(os.Getenv(prefix+"INSECURE")), "true") {
			log.Warn(prefix + "INSECURE" + advice)
		}
		endpoint := strings.ToLower(strings.TrimSpace(os.Getenv(prefix + "ENDPOINT")))
		if endpoint != "" && !strings.HasPrefix(endpoint, "https://") {
			log.Warn(prefix + "ENDPOINT" + advice)
		}
	}
}

func (f *serveFlags) checkObservation() []error {
	var faults []error
	if f.traceRatio < 0 || f.traceRatio > 1 {
		faults = append(faults, fmt.Errorf("--trace-ratio %v: must be between 0 and 1", f.traceRatio))
	}
	if _, err := netaddr.ParseCollector(f.otlpEndpoint, f.otlpInsecure); err != nil {
		faults = append(faults, fmt.Errorf("--otlp-endpoint: %w", err))
	}
	return append(faults, checkLevel(f.logLevel), checkLogFormat(f.logFormat))
}

func checkLogFormat(text string) error {
	if text != "auto" && text != "text" && text != "json" {
		return fmt.Errorf("--log-format %q: must be one of auto, text, json", text)
	}
	return nil
}

// logServing writes the line that test containers for SpiceDB wait for.
func logServing(log *slog.Logger, addr net.Addr) {
	log.Info("grpc server started serving", "addr", addr.String())
}

func checkLevel(text string) error {
	var level slog.Level
	if err := level.UnmarshalText([]byte(text)); err != nil {
		return fmt.Errorf("--log-level %q: must be one of debug, info, warn, error", text)
	}
	return nil
}
