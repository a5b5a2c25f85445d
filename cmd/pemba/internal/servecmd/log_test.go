package servecmd

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
)

func TestPlainTextVariablesAreNamed(t *testing.T) {
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", "http://127.0.0.1:1")
	t.Setenv("OTEL_EXPORTER_OTLP_LOGS_INSECURE", "true")
	for endpoint, want := range map[string]int{"127.0.0.1:1": 2, "http://127.0.0.1:1": 0} {
		var text strings.Builder
		f := serveFlags{otlpEndpoint: endpoint}
		f.warnOfPlainTextVariables(slog.New(slog.NewTextHandler(&text, nil)))
		if strings.Count(text.String(), "OTEL_") != want {
			t.Errorf("%s: want %d warnings, got %s", endpoint, want, &text)
		}
	}
}

func TestOTLPEndpointIsChecked(t *testing.T) {
	f := serveFlags{otlpEndpoint: "http://127.0.0.1:4318/v1/traces", logLevel: "info", logFormat: "auto"}
	if err := errors.Join(f.checkObservation()...); err == nil || !strings.Contains(err.Error(), "--otlp-endpoint") {
		t.Errorf("a URL for OTLP over HTTP: %v", err)
	}
}
