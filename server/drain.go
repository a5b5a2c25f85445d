package server

import (
	"cmp"
	"errors"
)

var (
	errRetired = errors.New("the server is about to shut down")
	errDrained = errors.New("an operator drained the node: it still serves requests, but should receive no new ones until it is restarted")
)

// Drain starts the shutdown of the service. Ready and the health checks report it.
// Watches end, because they would otherwise last as long as their clients want; all
// other calls continue. Further calls of Drain do nothing.
func (s *Server) Drain() { s.rpc.Drain() }

// Close drains the server, and returns when the handlers of all streams have finished.
// The gRPC servers must have been stopped before.
func (s *Server) Close() {
	s.Drain()
	s.closing.Do(func() { close(s.closed) })
	s.reconnects.running.Wait()
	s.rpc.Close()
	if s.config.Portal == nil { // the portal closes its own sessions
		s.sessions.Close()
	}
}

// leaving returns the reason why clients should no longer send requests to this
// server: the process is about to end, or an operator has drained the node. It
// returns nil if there is none.
func (s *Server) leaving() error {
	draining := s.rpc.Draining()
	switch {
	case s.retired.Load():
		return cmp.Or(draining, errRetired)
	case s.drained.Load():
		return errDrained
	}
	return draining
}
