package server

// Drain starts the shutdown of the service. Ready and the health checks report it.
// Watches end, because they would otherwise last as long as their clients want; all
// other calls continue. Further calls of Drain do nothing.
func (s *Server) Drain() { s.apis.RPC.Drain() }

// Close drains the server, and returns when the handlers of all streams have finished.
// The gRPC servers must have been stopped before.
func (s *Server) Close() {
	s.Drain()
	s.closing.Do(func() { close(s.closed) })
	s.reconnects.running.Wait()
	s.apis.RPC.Close()
	if s.config.Portal == nil { // the portal closes its own sessions
		s.sessions.Close()
	}
}
