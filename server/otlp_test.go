package server_test

import (
	"context"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/request/decisionlog"
	"github.com/pemba-authz/pemba/server"
)

// TestOTLPTransport checks from the first byte on the wire that only the configuration turns TLS off.
func TestOTLPTransport(t *testing.T) {
	check := func(t *testing.T, scheme string, insecure, wantTLS bool) {
		for name, export := range map[string]func(*testing.T, string, bool) func(){"traces": exportSpan, "decisions": exportDecision} {
			listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
			if err != nil {
				t.Fatal(err)
			}
			_ = listener.SetDeadline(time.Now().Add(time.Minute))
			stop := export(t, scheme+listener.Addr().String(), insecure)
			conn, err := listener.Accept()
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			var first [1]byte
			const tlsHandshake = 22
			if _, err := io.ReadFull(conn, first[:]); err != nil || (first[0] == tlsHandshake) != wantTLS {
				t.Errorf("%s: the connection begins with %q, %v; want TLS: %t", name, first, err, wantTLS)
			}
			_ = conn.Close()
			_ = listener.Close()
			stop()
		}
	}
	t.Run("http", func(t *testing.T) { check(t, "http://", false, false) })
	t.Run("https", func(t *testing.T) { check(t, "https://", false, true) })
	t.Run("insecure", func(t *testing.T) { check(t, "dns:///", true, false) })
	for _, setting := range []string{"ENDPOINT=http://127.0.0.1:1", "INSECURE=true"} {
		t.Run(setting, func(t *testing.T) {
			name, value, _ := strings.Cut(setting, "=")
			for _, signal := range []string{"", "TRACES_", "LOGS_"} {
				t.Setenv("OTEL_EXPORTER_OTLP_"+signal+name, value)
			}
			check(t, "", false, true)
		})
	}
}

func exportSpan(t *testing.T, endpoint string, insecure bool) (stop func()) {
	tracing, err := server.NewTracing(t.Context(), server.TracingConfig{Endpoint: endpoint, Insecure: insecure, Ratio: 1})
	if err != nil {
		t.Fatal(err)
	}
	_, span := tracing.Tracer("test").Start(t.Context(), "a span")
	span.End()
	ctx, cancel := context.WithCancel(t.Context())
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		_ = tracing.Shutdown(ctx) // the span is lost
	}()
	return func() {
		cancel()
		<-closed
	}
}

func exportDecision(t *testing.T, endpoint string, insecure bool) (stop func()) {
	to, err := decisionlog.ToOTLP(t.Context(), decisionlog.OTLPConfig{Endpoint: endpoint, Insecure: insecure})
	if err != nil {
		t.Fatal(err)
	}
	log, err := decisionlog.Open(decisionlog.Config{To: to, Sample: 1})
	if err != nil {
		t.Fatal(err)
	}
	log.Add(decisionlog.Record{})
	return func() { _ = log.Close() } // the record is lost
}
