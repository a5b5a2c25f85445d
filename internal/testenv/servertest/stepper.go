package servertest

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/server"
)

// Stepper is a server with tiny transactions, whose calls can be stopped before any of them.
type Stepper struct {
	*Harness
	sdktrace.SpanProcessor
	Countdown atomic.Int64
	Action    atomic.Pointer[func(context.Context)]
	Afterward atomic.Pointer[func()] // runs once, after the next proposal
}

// StartStepper starts a server whose atomic changes have at most maxAtomic relationships.
func StartStepper(t *testing.T, maxAtomic int) *Stepper {
	s := &Stepper{SpanProcessor: sdktrace.NewSimpleSpanProcessor(tracetest.NewNoopExporter())}
	s.Harness = StartSmall(t, maxAtomic, func(c *server.Config) {
		c.Limits.Delete = 2
		c.Tracing = sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(s))
	})
	return s
}

// OnStart implements sdktrace.SpanProcessor. It runs the action before the proposal that ends
// the countdown.
func (s *Stepper) OnStart(ctx context.Context, span sdktrace.ReadWriteSpan) {
	if span.Name() == "replica.Propose" && s.Countdown.Add(-1) == 0 {
		(*s.Action.Load())(ctx)
	}
}

// OnEnd implements sdktrace.SpanProcessor.
func (s *Stepper) OnEnd(span sdktrace.ReadOnlySpan) {
	if span.Name() != "replica.Propose" {
		return
	}
	if action := s.Afterward.Swap(nil); action != nil {
		(*action)()
	}
}

// Require ends the test if there is an error.
func (s *Stepper) Require(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// Fails requires an error with a code and a text.
func (s *Stepper) Fails(err error, code codes.Code, text string) {
	s.Helper()
	if status.Code(err) != code || !strings.Contains(fmt.Sprint(err), text) {
		s.Fatalf("got %v, want %s with %q", err, code, text)
	}
}
