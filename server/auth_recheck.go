package server

import (
	"context"
	"errors"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/throttle"
	"github.com/pemba-authz/pemba/internal/portal/session"
	"github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/internal/service/rpc"
)

// A call must not outlive its credential. Whatever lasts longer than recheckInterval is
// authenticated again by the code that authenticates a new call, so every way in which a
// credential ends also ends its calls.

// recheckInterval and the second in which a changed key file is noticed add up to less
// than the documented 2 s.
const recheckInterval = 500 * time.Millisecond

// hasCredential reports whether calls of a method depend on a credential.
func (s *Server) hasCredential(method string) bool {
	if rpc.IsPortal(method) {
		return !rpc.PolicyOf(method).Has(rpc.Anonymous)
	}
	return s.config.Auth != nil && needs(method) != RoleNone
}

// recheck returns the error that the call of ctx would get if it began now. It does not
// count as use of a session, or as a guess of a key.
func (s *Server) recheck(ctx context.Context) error {
	c := backend.CallOf(ctx)
	if c == nil || !s.hasCredential(c.Method) {
		return nil
	}
	// The handler may be reading c, and authentication writes to its call.
	again := &backend.CallContext{Context: session.Passive(ctx), Call: backend.Call{ID: c.ID, Method: c.Method, Start: c.Start, ClockAware: c.ClockAware}}
	_, err := s.authenticate(again, c.Method)
	if d, ok := errors.AsType[*apiconv.Denial](err); ok && d.Why == apiconv.ExpiredToken && c.Stream {
		// After this code, clients reconnect, and get a new token for that.
		return &apiconv.Denial{Code: codes.Unavailable, Why: "expired_stream", Msg: d.Msg + "; reconnect with a new token", Retry: 0}
	}
	if now := Role(again.Call.Role); err == nil && now.onlyDryRuns(c.Method) && now < Role(c.Role) { // the call may be writing
		return refuseRole(now, c.Method)
	}
	if now := again.Call.Scope; err == nil && !now.Covers(c.Scope) {
		return &narrowedError{now.Refuse("had its scope narrowed during the call"), now}
	}
	return err
}

// narrowedError ends a call that was admitted under a wider scope.
type narrowedError struct {
	error
	now *scope.Scope
}

func (e *narrowedError) Unwrap() error { return e.error }

var errNarrowed = &apiconv.Denial{Code: codes.Unavailable, Why: whyScope, Msg: "the scope of the key was narrowed; reconnect", Retry: 0}

// streamError turns the end of a lease into the error for one of its streams. req is the stream's
// request, or nil. A read that may still be allowed is told to reconnect.
func streamError(cause error, method string, req any) error {
	narrowed, ok := errors.AsType[*narrowedError](cause)
	if !ok || req == nil || needs(method) > RoleRead {
		return cause
	}
	if err := rpc.CheckScope(narrowed.now, method, req); err != nil {
		return err
	}
	return errNarrowed
}

// recheckIfOld is recheck for a unary call, which is usually over before that is due.
func (s *Server) recheckIfOld(ctx context.Context) error {
	if c := backend.CallOf(ctx); c == nil || (!c.Stream && time.Since(c.Start) < recheckInterval) {
		return nil
	}
	return s.recheck(ctx)
}

// leases groups the open streams, so that thousands with one credential cost one recheck.
type leases struct {
	mu   sync.Mutex
	open map[leaseKey]*lease
}

// leaseKey is what the result of a recheck depends on.
type leaseKey struct {
	authorization, method string
	http                  bool
	scope                 *scope.Scope // under which the streams began
	role                  Role         // likewise
}

// lease is the right of some streams to go on.
type lease struct {
	ctx     context.Context // ends with the credential; its cause is the error for the streams
	end     context.CancelCauseFunc
	timer   *time.Timer
	streams int
}

// lease returns a context that ends when the credential of a stream no longer allows it,
// or cannot be verified. The stream calls release when it ends.
func (s *Server) lease(ctx context.Context) (valid context.Context, release func()) {
	c := backend.CallOf(ctx)
	if c == nil || !s.hasCredential(c.Method) {
		return context.Background(), func() {}
	}
	p, known := peer.FromContext(ctx)
	key := leaseKey{apiconv.Header(ctx, "authorization"), c.Method, known && throttle.InProcess(p), c.Scope, Role(c.Role)}
	s.leases.mu.Lock()
	defer s.leases.mu.Unlock()
	l := s.leases.open[key]
	if l == nil || l.ctx.Err() != nil { // a key may be put back
		l = &lease{}
		l.ctx, l.end = context.WithCancelCause(context.WithoutCancel(ctx))
		l.timer = time.AfterFunc(recheckInterval, func() {
			if err := s.apis.RPC.Go(func() { s.renew(l) }); err != nil {
				l.end(err)
			}
		})
		s.leases.open[key] = l
	}
	l.streams++
	return l.ctx, func() { s.leases.release(key, l) }
}

func (s *Server) renew(l *lease) {
	ctx, cancel := context.WithTimeout(l.ctx, s.backend.Limits.Timeout)
	defer cancel()
	if err := s.recheck(ctx); err != nil {
		l.end(err)
	} else if k := keyOf(backend.CallOf(ctx)); k != nil {
		k.own.last.Store(time.Now().Unix()) // or the key would seem safe to remove
	}
	s.leases.mu.Lock()
	defer s.leases.mu.Unlock()
	if l.ctx.Err() == nil {
		l.timer.Reset(recheckInterval)
	}
}

func (all *leases) release(key leaseKey, l *lease) {
	all.mu.Lock()
	defer all.mu.Unlock()
	l.streams--
	if l.streams > 0 {
		return
	}
	l.timer.Stop()
	l.end(nil)
	if all.open[key] == l {
		delete(all.open, key)
	}
}
