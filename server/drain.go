package server

import (
	"cmp"
	"errors"
	"sync"

	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/server/internal/core"
	"github.com/pemba-authz/pemba/server/internal/wire"
)

var errDraining = &wire.Denial{Code: codes.Unavailable, Why: "draining",
	Msg: "the server is draining or shutting down; reconnect and resume the watch from the last token received", Retry: core.OverloadRetry}

var (
	errRetired = errors.New("the server is about to shut down")
	errDrained = errors.New("an operator drained the node: it still serves requests, but should receive no new ones until it is restarted")
)

// Drain starts the shutdown of the service. Ready and the health checks report it.
// Watches end, because they would otherwise last as long as their clients want; all
// other calls continue. Further calls of Drain do nothing.
func (s *Server) Drain() { s.drain.Do(func() { close(s.draining) }) }

// Close drains the server, and returns when the handlers of all streams have finished.
// The gRPC servers must have been stopped before.
func (s *Server) Close() {
	s.Drain()
	s.closing.Do(func() { close(s.closed) })
	s.reconnects.running.Wait()
	s.handlers.close()
	if s.openFGA != nil {
		s.openFGA.Close()
	}
	if s.config.Portal == nil { // the portal closes its own sessions
		s.sessions.Close()
	}
}

// streamHandlers runs the handlers of streams. A gRPC server that was stopped can still deliver a
// stream that it had accepted, so a handler may want to start while the others are awaited.
type streamHandlers struct {
	mu      sync.Mutex
	closed  bool
	running sync.WaitGroup
}

// start runs a handler in a goroutine of its own. It returns errDraining after close.
func (h *streamHandlers) start(handler func()) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return errDraining
	}
	h.running.Go(handler)
	return nil
}

func (h *streamHandlers) close() {
	h.mu.Lock()
	h.closed = true
	h.mu.Unlock()
	h.running.Wait()
}

// drains returns errDraining if the server is draining, otherwise nil.
func (s *Server) drains() error {
	select {
	case <-s.draining:
		return errDraining
	default:
		return nil
	}
}

// leaving returns the reason why clients should no longer send requests to this
// server: the process is about to end, or an operator has drained the node. It
// returns nil if there is none.
func (s *Server) leaving() error {
	draining := s.drains()
	switch {
	case s.retired.Load():
		return cmp.Or(draining, errRetired)
	case s.drained.Load():
		return errDrained
	}
	return draining
}
