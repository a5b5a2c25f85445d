package server_test

import (
	"context"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"google.golang.org/grpc"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

// TestSpans checks that a check has a span for each of its parts, in the trace of
// its caller, and that health checks have none.
func TestSpans(t *testing.T) {
	recorder := tracetest.NewSpanRecorder()
	provider := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(recorder))
	p := servertest.Listen(t, func(c *server.Config) { c.Tracing = provider })
	conn := p.Dial(t)
	if _, err := healthv1.NewHealthClient(conn).Check(t.Context(), &healthv1.HealthCheckRequest{}); err != nil {
		t.Fatal(err)
	}
	servertest.FillDocuments(t, conn, 1)
	const trace = "0af7651916cd43dd8448eb211c80319c"
	ctx := metadata.AppendToOutgoingContext(t.Context(), "traceparent", "00-"+trace+"-b7ad6b7169203331-01")
	if _, err := v1.NewPermissionsServiceClient(conn).CheckPermission(ctx, &v1.CheckPermissionRequest{
		Resource: &v1.ObjectReference{ObjectType: "document", ObjectId: "daa"}, Permission: "view",
		Subject: &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: "user", ObjectId: "ana"}},
	}); err != nil {
		t.Fatal(err)
	}
	wanted := map[string]bool{
		"authzed.api.v1.PermissionsService/CheckPermission": true, "replica.Snapshot": true, "engine.Check": true,
	}
	testenv.Eventually(t, "all spans have ended", func() bool { // the last span ends after the answer was sent
		for _, span := range recorder.Ended() {
			if span.SpanContext().TraceID().String() == trace {
				delete(wanted, span.Name())
			}
			if span.Name() == "grpc.health.v1.Health/Check" {
				t.Fatal("a health check has a span")
			}
		}
		return len(wanted) == 0
	})
}

func TestTracingFaults(t *testing.T) {
	if _, err := server.NewTracing(t.Context(), server.TracingConfig{Endpoint: "127.0.0.1:1", Ratio: 2}); err == nil {
		t.Error("a ratio of 2 is not a fault")
	}
	// The server must start and stop even if the collector is down.
	tracing, err := server.NewTracing(t.Context(), server.TracingConfig{Endpoint: "127.0.0.1:1", Insecure: true, Ratio: 1})
	if err != nil {
		t.Fatal(err)
	}
	if err := tracing.Close(); err != nil {
		t.Error(err)
	}
}

// TestTracesOfWhom checks that traces describe their origin, and that environment
// variables take precedence.
func TestTracesOfWhom(t *testing.T) {
	received := make(chan string, 16)
	collector := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		m := &emptypb.Empty{} // keeps unknown fields
		if err := stream.RecvMsg(m); err != nil {
			return err
		}
		text, err := proto.Marshal(m)
		received <- string(text)
		if err != nil {
			return err
		}
		return stream.SendMsg(&emptypb.Empty{})
	}))
	address := servertest.ListenAndServe(t, collector)
	for _, c := range []struct {
		name, attributes string
		want             []string
	}{
		{"", "", []string{"service.name\x12\x07\n\x05pemba", "service.version", "1.2.3", "service.instance.id", "node-7"}},
		{"authz-prod", "", []string{"service.name\x12\x0c\n\nauthz-prod", "node-7"}},
		{"", "service.name=authz,service.instance.id=a,deployment.environment=staging", []string{"service.name\x12\x07\n\x05authz", "service.instance.id\x12\x03\n\x01a", "staging", "1.2.3"}},
		{"authz-prod", "service.name=authz", []string{"service.name\x12\x0c\n\nauthz-prod"}},
	} {
		t.Setenv("OTEL_SERVICE_NAME", c.name)
		t.Setenv("OTEL_RESOURCE_ATTRIBUTES", c.attributes)
		tracing, err := server.NewTracing(t.Context(), server.TracingConfig{Endpoint: address, Insecure: true, Ratio: 1, Version: "1.2.3", Instance: "node-7"})
		if err != nil {
			t.Fatal(err)
		}
		_, span := tracing.Tracer("test").Start(context.Background(), "a span")
		span.End()
		if err := tracing.Close(); err != nil {
			t.Fatal(err)
		}
		got := <-received
		for _, want := range c.want {
			if !strings.Contains(got, want) {
				t.Errorf("%q, %q: the traces do not say %q: %q", c.name, c.attributes, want, got)
			}
		}
	}
}
