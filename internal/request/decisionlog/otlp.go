package decisionlog

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlplog/otlploggrpc"
	"go.opentelemetry.io/otel/log"
	sdklog "go.opentelemetry.io/otel/sdk/log"
	"go.opentelemetry.io/otel/sdk/resource"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/lib/netaddr"
)

// OTLPConfig describes the OpenTelemetry collector that receives the decisions.
type OTLPConfig struct {
	Endpoint string             // host:port, or an http or https URL; over gRPC
	Insecure bool               // without TLS
	Resource *resource.Resource // describes this node
}

// otlp is a sink that sends records as OpenTelemetry logs. It collects the records from
// the SDK and calls the exporter itself, because the SDK would not report lost records.
type otlp struct {
	exporter *otlploggrpc.Exporter
	provider *sdklog.LoggerProvider
	logger   log.Logger
	batch    []sdklog.Record
}

// otlpTime is the timeout for sending a batch.
const otlpTime = 10 * time.Second

// ToOTLP returns a sink that sends to a collector. While the collector is down or
// overloaded, records wait in the queue.
func ToOTLP(ctx context.Context, c OTLPConfig) (Sink, error) {
	address, err := netaddr.ParseCollector(c.Endpoint, c.Insecure)
	if err != nil {
		return nil, fmt.Errorf("sending decisions: the endpoint: %w", err)
	}
	reconnect := backoff.DefaultConfig
	reconnect.MaxDelay = maxRetry
	options := []otlploggrpc.Option{
		otlploggrpc.WithEndpointURL(address.SchemeURL()), otlploggrpc.WithEndpoint(address.Target), otlploggrpc.WithTimeout(otlpTime),
		otlploggrpc.WithRetry(otlploggrpc.RetryConfig{}), // the Log retries
		otlploggrpc.WithDialOption(grpc.WithConnectParams(grpc.ConnectParams{Backoff: reconnect, MinConnectTimeout: otlpTime})),
	}
	exporter, err := otlploggrpc.New(ctx, options...)
	if err != nil {
		return nil, fmt.Errorf("sending decisions to %s: %w", c.Endpoint, err)
	}
	o := &otlp{exporter: exporter}
	o.provider = sdklog.NewLoggerProvider(sdklog.WithProcessor((*collector)(o)), sdklog.WithResource(c.Resource))
	o.logger = o.provider.Logger("github.com/pemba-authz/pemba/server/decisions")
	return o, nil
}

// collector is the log processor that receives the records from the SDK.
type collector otlp

func (c *collector) Enabled(context.Context, sdklog.EnabledParameters) bool { return true }
func (c *collector) OnEmit(_ context.Context, r *sdklog.Record) error {
	c.batch = append(c.batch, r.Clone())
	return nil
}
func (c *collector) Shutdown(context.Context) error   { return nil }
func (c *collector) ForceFlush(context.Context) error { return nil }

func (o *otlp) write(lines []line) error {
	o.batch = o.batch[:0]
	ctx, cancel := context.WithTimeout(context.Background(), otlpTime)
	defer cancel()
	for i := range lines {
		o.logger.Emit(ctx, lines[i].record())
	}
	err := o.exporter.Export(ctx, o.batch)
	switch s := status.Convert(err); s.Code() { // those that OTLP calls retryable
	case codes.Canceled, codes.DeadlineExceeded, codes.Aborted, codes.OutOfRange, codes.Unavailable, codes.DataLoss:
		return temporaryError{err}
	case codes.ResourceExhausted:
		for _, detail := range s.Details() {
			if _, ok := detail.(*errdetails.RetryInfo); ok {
				return temporaryError{err}
			}
		}
	}
	return err
}

// record returns the line as an OpenTelemetry log record.
func (l *line) record() log.Record {
	var r log.Record
	r.SetTimestamp(l.Time)
	r.SetObservedTimestamp(l.Time)
	r.SetEventName("pemba.decision")
	r.SetSeverity(log.SeverityInfo)
	r.SetBody(attribute.StringValue(l.sentence()))
	r.AddAttributes(
		attribute.String("pemba.call", l.Call), attribute.String("pemba.resource", l.Resource),
		attribute.String("pemba.permission", l.Permission), attribute.String("pemba.subject", l.Subject),
		attribute.Int64("pemba.revision", int64(l.Revision)), attribute.Float64("pemba.ms", l.MS),
	)
	for name, value := range map[string]string{
		"pemba.node": l.Node, "pemba.request_id": l.Request, "pemba.caller": l.Caller, "pemba.answer": l.Answer, "pemba.error": l.Error,
		"pemba.store": l.Store, "pemba.model": l.Model,
	} {
		if value != "" {
			r.AddAttributes(attribute.String(name, value))
		}
	}
	if l.Results != nil {
		r.AddAttributes(attribute.Int("pemba.results", *l.Results))
	}
	if len(l.Missing) > 0 {
		r.AddAttributes(attribute.StringSlice("pemba.missing_context", l.Missing))
	}
	if len(l.Path) > 0 {
		r.AddAttributes(attribute.StringSlice("pemba.path", l.Path))
	}
	if l.Where != "" {
		r.AddAttributes(attribute.String("pemba.where", l.Where))
	}
	if l.ContextualCount > 0 {
		r.AddAttributes(attribute.Int("pemba.contextual_count", l.ContextualCount))
	}
	if len(l.Contextual) > 0 {
		r.AddAttributes(attribute.StringSlice("pemba.contextual", l.Contextual))
	}
	return r
}

// sentence returns a summary of the line, for lists of logs.
func (l *line) sentence() string {
	what := l.Answer
	switch {
	case l.Error != "":
		what = "no answer (" + l.Error + ")"
	case l.Results != nil:
		what = fmt.Sprint(*l.Results, " found")
	}
	return fmt.Sprintf("%s: %s %s %s", what, l.Resource, l.Permission, l.Subject)
}

func (o *otlp) reopen() error { return nil }

func (o *otlp) close() error {
	ctx, cancel := context.WithTimeout(context.Background(), otlpTime)
	defer cancel()
	return errors.Join(o.provider.Shutdown(ctx), o.exporter.Shutdown(ctx))
}
