// Package backend is what the handlers of all APIs share. read_view.go picks the snapshot of a
// request, admission.go decides who may write what, propose.go submits writes, and gates.go and
// work.go limit and schedule calls. Package largechange builds on it for changes that can exceed
// one transaction.
package backend

import (
	"context"
	"errors"
	"hash/maphash"
	"log/slog"
	"net/netip"
	"strings"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/trace"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/metrics"
	"github.com/pemba-authz/pemba/internal/backend/throttle"
	"github.com/pemba-authz/pemba/internal/lib/fairqueue"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/request/decisionlog"
	"github.com/pemba-authz/pemba/internal/store"
)

// Config is what a Backend takes from the server.
type Config struct {
	Replica   *replica.Replica
	Log       *slog.Logger
	Clock     func() time.Time
	Limits    Limits
	Access    Access
	Reserved  *Reserved        // nil: the stored data decides; see ReservedAt
	Tracer    trace.Tracer     // nil: no traces
	Decisions *decisionlog.Log // nil: decisions are not logged

	LocalReads     bool // see DefaultConsistency
	StaleReads     bool // on the main schema, an omitted consistency means the local state
	Offline        bool // see copyGate
	TrustedProxies []netip.Prefix
	ScopedKeys     func() []ScopedKey

	Unauthenticated bool // no credential is required, so every caller has the role admin

	// Revoked is portal.Revoked, or refuses the backup where the portal is not linked.
	Revoked RevokedFunc

	// Mismatched replaces at_least_as_fresh with a token of another history; nil: that is an error.
	Mismatched *replica.Consistency
}

// RevokedFunc reports whether a backup must omit a sealed document.
type RevokedFunc func(context.Context, *replica.Snapshot, store.Document) (bool, error)

// Access is what handlers ask about the credential and the role of a call.
type Access struct {
	Recheck      func(context.Context) error // fails if the credential is no longer valid
	RecheckIfOld func(context.Context) error // the same, unless it was just checked
	MayTrace     func(context.Context) bool  // the caller may see traces
	Evaluates    func(context.Context) bool  // the call evaluates permissions
	IsAdmin      func(context.Context) bool  // the caller has the role admin

	Charge    func(ctx context.Context, changed int) // counts relationships against the key's rate
	AwaitRate func(context.Context) error            // waits until the call's charges are paid
}

// Backend is what the handlers of all APIs share. It is safe for concurrent use.
type Backend struct {
	Config
	Metrics *metrics.Set
	Series  metrics.Series
	Gates   *Gates
	Engine  engine.Engine    // what the engines of all calls have in common
	Stores  *openfga.Service // nil if OpenFGA's API is off

	turns      *fairqueue.Queue
	seed       maphash.Seed                    // for the hashes of keys in turns
	copies     atomic.Pointer[Copies]          // see headCopies
	suspension atomic.Pointer[SuspensionState] // see SuspensionOf
	sources    atomic.Pointer[Sources]         // see Sources
}

// New returns a backend.
func New(c Config, m *metrics.Set) *Backend {
	s := &Backend{Config: c, Metrics: m, Gates: newGates(c.Limits, c.Log), turns: fairqueue.New(fairqueue.Config{}), seed: maphash.MakeSeed()}
	s.Engine = engine.Engine{Limits: c.Limits.Engine, Pause: Pause}
	if c.Limits.Memory > 0 {
		s.Replica.WatchMemory(func() bool { return s.Gates.Memory.Check(true) != nil })
	}
	s.registerImportMetrics()
	s.registerSourceMetrics()
	s.registerSuspensionMetrics()
	return s
}

// From returns the address that a call comes from.
func (s *Backend) From(ctx context.Context) netip.Addr {
	if c := CallOf(ctx); c != nil && c.From.IsValid() {
		return c.From
	}
	return throttle.PeerAddr(ctx, s.TrustedProxies)
}

// Checked counts a check.
func (s *Backend) Checked(method metrics.CheckMethod, a engine.Answer, err error) {
	s.Metrics.Checked(method, a, err)
	if err == nil {
		s.Series.Checks.Add(1)
	}
}

// Status converts an error to the status for the caller. It logs errors that are
// not in the table; they are not logged elsewhere.
func (s *Backend) Status(ctx context.Context, method string, err error) error {
	if err == nil {
		return nil
	}
	if inner, ok := errors.AsType[apiconv.StatusError](err); ok { // from gRPC or an interceptor
		return apiconv.PlainStatus(err, inner)
	}
	v, known := apiconv.Classify(err)
	if stopped, ok := errors.AsType[*store.StorageError](err); !known && ok && stopped.Op == "writing" {
		// A read was under way when the database stopped. Another member can answer it, and
		// the node logs the reason as it ends.
		err = &replica.UnavailableError{Msg: "the node stopped", RetryAfter: time.Second}
		v, known = apiconv.Classify(err)
	}
	if !known {
		s.Log.LogAttrs(ctx, slog.LevelError, "request failed",
			slog.String("request_id", RequestID(ctx)), slog.String("method", method), slog.Any("error", err))
		return status.Errorf(codes.Internal, "internal error; search the server log for request id %s", RequestID(ctx))
	}
	msg := ErrorText(ctx, err)
	if full, ok := errors.AsType[*store.DiskFullError](err); ok && full.Dir != "" && CallerName(ctx) == "" {
		msg = strings.ReplaceAll(msg, full.Dir, "this server") // anonymous callers must not learn the directory of the data
	}
	return v.Status(apiconv.Shorten(msg)).Err()
}

// StartSpan starts a span for one part of a request. end ends it.
func (s *Backend) StartSpan(ctx context.Context, name string) (_ context.Context, end func()) {
	if s.Tracer == nil {
		return ctx, func() {}
	}
	ctx, span := s.Tracer.Start(ctx, name)
	return ctx, func() { span.End() }
}
