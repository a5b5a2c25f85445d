package server

import (
	"context"
	"math/rand/v2"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/request/grpcconn"
	"github.com/pemba-authz/pemba/internal/request/unread"
	"github.com/pemba-authz/pemba/internal/service/health"
	"github.com/pemba-authz/pemba/internal/service/rpc"
)

// A load balancer applies readiness only to new connections, so an unready node asks its clients
// to reconnect. It does so in rounds, because the balancer may send them back until it notices.
// The node closes no connection and refuses none, so it can still be reached directly.

const (
	readinessInterval = 250 * time.Millisecond
	reconnectJitter   = readinessInterval * 3 / 4

	// Rounds become rarer while the node stays unready: the remaining clients have no other node.
	minReconnectInterval = time.Second
	maxReconnectInterval = 10 * time.Second
)

// reconnects is the state of ReconnectWhenUnready.
type reconnects struct {
	round   atomic.Pointer[reconnectRound] // the next one; nil if there will be none
	unready atomic.Bool
	running sync.WaitGroup
}

// reconnectRound applies to the connections and watches that began since the previous round.
type reconnectRound struct {
	connections, watches context.Context
	reconnect            context.CancelFunc
	endWatches           context.CancelCauseFunc
}

func newReconnectRound() *reconnectRound {
	r := &reconnectRound{}
	r.connections, r.reconnect = context.WithCancel(context.Background())
	r.watches, r.endWatches = context.WithCancelCause(context.Background())
	return r
}

// ReconnectWhenUnready makes clients reconnect, and ends their watches, while the server is not
// ready. Requests in progress finish. It wraps the Handler of h and sets its ConnContext, and
// returns the option that gives a gRPC server creds. Call it once, before either serves.
func (s *Server) ReconnectWhenUnready(h *http.Server, creds credentials.TransportCredentials) grpc.ServerOption {
	r := &s.reconnects
	r.round.Store(newReconnectRound())
	r.running.Go(s.watchReadiness)

	type roundKey struct{}
	h.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		return context.WithValue(unread.WithConn(ctx, conn), roundKey{}, r.round.Load())
	}
	next := h.Handler
	h.Handler = http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if r.unready.Load() && req.Context().Value(roundKey{}) != r.round.Load() {
			w.Header().Set("Connection", "close") // net/http turns this into GOAWAY for HTTP/2
		}
		next.ServeHTTP(w, req)
	})
	creds = proxiedCredentials{creds, s.config.TrustedProxies}
	return grpc.Creds(grpcconn.Credentials(creds, r.goAwayInNextRound))
}

func (s *Server) watchReadiness() {
	r := &s.reconnects
	var since, due time.Time
	for s.sleep(readinessInterval) {
		reason := s.reconnectReason()
		now := time.Now()
		switch {
		case reason == nil:
			since = time.Time{}
			r.unready.Store(false)
		case since.IsZero(): // one sample is not enough
			since = now
		case !r.unready.Load() || now.After(due):
			due = now.Add(min(max(now.Sub(since)/8, minReconnectInterval), maxReconnectInterval))
			round := r.round.Swap(newReconnectRound())
			r.unready.Store(true)
			round.reconnect()
			s.sleep(readinessInterval) // so that watches resume on new connections
			round.endWatches(&apiconv.Denial{Code: codes.Unavailable, Why: rpc.ErrDraining.Why, Retry: backend.OverloadRetry,
				Msg: "the node is not ready (" + reason.Error() + "); reconnect and resume the watch from the last token received"})
		}
	}
}

// sleep returns false if the server is closed first.
func (s *Server) sleep(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-s.closed:
		return false
	}
}

// reconnectReason returns why clients should use another node, or nil.
func (s *Server) reconnectReason() error {
	// The balancer of a single node would refuse clients whose checks the node can still answer.
	if r := s.backend.Replica; r.Alone() && r.Conflict() == nil && !s.apis.Health.Drained() {
		return nil
	}
	if err := health.FirstError(s.apis.Health.Conditions()); err != nil {
		return err
	}
	return s.inside.keepsFailing()
}

// watchContext returns a context that ends when a stream must move to another node. Watches of
// the health service stay, because they report the recovery.
func (r *reconnects) watchContext(method string) context.Context {
	if p, round := rpc.PolicyOf(method), r.round.Load(); round != nil && p.Has(rpc.Watches) && p.Role != rpc.RoleNone {
		return round.watches
	}
	return context.Background()
}

// goAwayInNextRound makes a new gRPC connection take part in the next round.
func (r *reconnects) goAwayInNextRound(conn *grpcconn.Conn) (release func() bool) {
	return context.AfterFunc(r.round.Load().connections, func() {
		time.AfterFunc(rand.N(reconnectJitter), conn.GoAway)
	})
}
