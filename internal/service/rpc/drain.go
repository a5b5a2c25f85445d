package rpc

import (
	"sync"

	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
)

// ErrDraining ends the watches of a draining server.
var ErrDraining = &apiconv.Denial{Code: codes.Unavailable, Why: "draining",
	Msg: "the server is draining or shutting down; reconnect and resume the watch from the last token received", Retry: backend.OverloadRetry}

// Drain starts the shutdown of the service.
// Watches end, because they would otherwise last as long as their clients want; all
// other calls continue. Further calls of Drain do nothing.
func (s *Server) Drain() { s.drain.Do(func() { close(s.draining) }) }

// Close drains the server, and returns when the handlers of all streams have finished.
// The gRPC servers must have been stopped before.
func (s *Server) Close() {
	s.Drain()
	s.handlers.close()
	if s.backend.Stores != nil {
		s.backend.Stores.Close()
	}
}

// Go runs f in a goroutine that Close waits for. It fails after Close.
func (s *Server) Go(f func()) error { return s.handlers.start(f) }

// streamHandlers runs the handlers of streams. A gRPC server that was stopped can still deliver a
// stream that it had accepted, so a handler may want to start while the others are awaited.
type streamHandlers struct {
	mu      sync.Mutex
	closed  bool
	running sync.WaitGroup
}

// start runs a handler in a goroutine of its own. It returns ErrDraining after close.
func (h *streamHandlers) start(handler func()) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return ErrDraining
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

// Draining returns ErrDraining if the server is draining, otherwise nil.
func (s *Server) Draining() error {
	select {
	case <-s.draining:
		return ErrDraining
	default:
		return nil
	}
}
