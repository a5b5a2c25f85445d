package server

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"time"

	"go.opentelemetry.io/contrib/instrumentation/google.golang.org/grpc/otelgrpc"
	"go.opentelemetry.io/contrib/instrumentation/google.golang.org/grpc/otelgrpc/filters"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
	"google.golang.org/grpc/stats"

	"github.com/pemba-authz/pemba/internal/lib/netaddr"
)

// TracingConfig configures the export of OpenTelemetry traces.
type TracingConfig struct {
	Endpoint string  // host:port, or http or https URL, of an OTLP collector, over gRPC
	Insecure bool    // without TLS
	Ratio    float64 // share of the traces to export, from 0 to 1, if the caller has not decided it
	Version  string  // of the program
	Instance string  // distinguishes this node from others; "" if it has no name

	Logger *slog.Logger // reports dropped spans; nil: slog.Default()
}

// Tracing exports traces until it is closed.
type Tracing struct {
	*sdktrace.TracerProvider
	queue *spanQueue
}

// NewTracing starts to export traces. If the collector is down, it keeps trying,
// without delaying calls.
func NewTracing(ctx context.Context, c TracingConfig) (*Tracing, error) {
	if c.Ratio < 0 || c.Ratio > 1 {
		return nil, fmt.Errorf("tracing: the ratio %v is not between 0 and 1", c.Ratio)
	}
	address, err := netaddr.ParseCollector(c.Endpoint, c.Insecure)
	if err != nil {
		return nil, fmt.Errorf("tracing: the endpoint: %w", err)
	}
	exporter, err := otlptracegrpc.New(ctx, otlptracegrpc.WithEndpointURL(address.SchemeURL()), otlptracegrpc.WithEndpoint(address.Target))
	if err != nil {
		return nil, fmt.Errorf("tracing to %s: %w", c.Endpoint, err)
	}
	described, err := NewResource(c.Version, c.Instance)
	if err != nil {
		return nil, fmt.Errorf("tracing: %w", err)
	}
	queue := newSpanQueue(exporter, cmp.Or(c.Logger, slog.Default()))
	provider := sdktrace.NewTracerProvider(
		sdktrace.WithSpanProcessor(queue),
		sdktrace.WithSampler(sdktrace.ParentBased(sdktrace.TraceIDRatioBased(c.Ratio))),
		sdktrace.WithResource(described),
	)
	return &Tracing{TracerProvider: provider, queue: queue}, nil
}

// Resource describes the origin of traces and logs.
type Resource = resource.Resource

// NewResource describes this program and the node with the name instance. The
// environment variables OTEL_SERVICE_NAME and OTEL_RESOURCE_ATTRIBUTES take
// precedence.
func NewResource(version, instance string) (*Resource, error) {
	own := []attribute.KeyValue{attribute.String("service.name", "pemba"), attribute.String("service.version", version)}
	if instance != "" {
		own = append(own, attribute.String("service.instance.id", instance))
	}
	return resource.Merge(resource.NewSchemaless(own...), resource.Environment())
}

// Close exports the remaining traces. It takes at most 5 seconds.
func (t *Tracing) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	return t.Shutdown(ctx)
}

// tracerOf returns nil without a provider. StartSpan then does nothing.
func tracerOf(p trace.TracerProvider) trace.Tracer {
	if p == nil {
		return nil
	}
	return p.Tracer("github.com/pemba-authz/pemba/server")
}

// traceCalls starts a span for every call except health checks, as part of the
// caller's trace.
func traceCalls(p trace.TracerProvider) stats.Handler {
	return otelgrpc.NewServerHandler(
		otelgrpc.WithTracerProvider(p),
		otelgrpc.WithPropagators(propagation.NewCompositeTextMapPropagator(propagation.TraceContext{}, propagation.Baggage{})),
		otelgrpc.WithFilter(filters.Not(filters.HealthCheck())),
	)
}
