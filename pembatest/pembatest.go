// Package pembatest gives a Go test a Pemba server of its own, inside the test's
// process: no container, no binary and no port to choose.
//
//	pemba := pembatest.New(t)
//	pemba.Load(schema, "document:plan#viewer@user:ana")
//
// The server listens on loopback, keeps everything in memory and ends with the
// test. The code under test gets Server.Address, as it gets that of a real server,
// or Server.Connect.
package pembatest

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"testing"
	"time"

	authzed "github.com/authzed/authzed-go/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/pemba-authz/pemba/client"
	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/analysis/property"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/server"
)

// Server is a running server with a store of its own. It is safe for concurrent use.
type Server struct {
	Address string // of the gRPC APIs: host and port, in plain text; every token is accepted
	URL     string // of the HTTP APIs

	t       testing.TB
	replica *replica.Replica
	client  *authzed.ClientWithExperimental
}

// startTimeout is far beyond what a server in memory needs to start.
const startTimeout = 30 * time.Second

// cacheBytes is small, so that many tests can have a server at the same time.
const cacheBytes = 4 << 20

// New starts an empty server, and stops it when the test ends. The test fails at once
// when the server cannot start.
func New(t testing.TB) *Server {
	t.Helper()
	s := &Server{t: t}
	log := slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelError}))
	ctx, cancel := context.WithTimeout(t.Context(), startTimeout)
	defer cancel()
	r, err := replica.Open(ctx, replica.Config{InMemory: true, Logger: log, Store: store.Config{CacheBytes: cacheBytes}, VerifyEvery: -1})
	s.must(err)
	t.Cleanup(func() { s.expect(r.Close()) })
	s.replica = r

	api, err := server.New(server.Config{Replica: r, Logger: log})
	s.must(err)
	t.Cleanup(api.Close)
	s.serveGRPC(api)
	s.serveHTTP(api)

	s.client, err = authzed.NewClientWithExperimentalAPIs(s.Address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	s.must(err)
	t.Cleanup(func() { s.expect(s.client.Close()) })
	return s
}

func (s *Server) serveGRPC(api *server.Server) {
	s.t.Helper()
	g := grpc.NewServer(api.Options()...)
	api.Register(g)
	listener := s.listen()
	s.Address = listener.Addr().String()
	served := make(chan error, 1)
	go func() { served <- g.Serve(listener) }()
	s.t.Cleanup(func() {
		api.Drain() // it ends watches
		g.Stop()
		if err := <-served; !errors.Is(err, grpc.ErrServerStopped) { // a short test can end before Serve
			s.expect(err)
		}
	})
}

func (s *Server) serveHTTP(api *server.Server) {
	s.t.Helper()
	listener := s.listen()
	s.URL = "http://" + listener.Addr().String()
	handler, err := api.NewHTTP(server.HTTPConfig{PublicURL: s.URL})
	s.must(err)
	h := &http.Server{Handler: handler, ReadHeaderTimeout: startTimeout}
	served := make(chan error, 1)
	go func() { served <- h.Serve(listener) }()
	s.t.Cleanup(func() {
		s.expect(h.Close())
		if err := <-served; !errors.Is(err, http.ErrServerClosed) {
			s.expect(err)
		}
		s.expect(handler.Close())
	})
}

func (s *Server) listen() net.Listener {
	s.t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	s.must(err)
	return listener
}

// Connect returns the client that also serves a cluster. It is closed when the test ends.
func (s *Server) Connect() *client.Client {
	s.t.Helper()
	c, err := client.Dial(client.Config{Addresses: []string{s.Address}, Insecure: true})
	s.must(err)
	s.t.Cleanup(func() { _ = c.Close() }) // the code under test may have closed it
	return c
}

// Client returns a SpiceDB client of the server. It is closed when the test ends.
func (s *Server) Client() *authzed.ClientWithExperimental { return s.client }

// Load replaces the schema and writes relationships, each as text such as
// "document:plan#viewer@user:ana". An empty schema keeps the one that is there. The
// test fails at once when something is wrong with them.
func (s *Server) Load(schema string, relationships ...string) {
	s.t.Helper()
	if schema != "" {
		s.must(prove(s.t.Context(), schema))
		s.write(store.Transaction{Schema: &schema})
	}
	updates := make([]store.Update, len(relationships))
	for i, text := range relationships {
		r, err := engine.ParseRelationship(text)
		s.must(err)
		updates[i] = store.Update{Op: store.Touch, Relationship: r}
	}
	if len(updates) > 0 {
		s.write(store.Transaction{Updates: updates})
	}
}

// prove refuses the properties that a server would, because write passes no admission.
func prove(ctx context.Context, text string) error {
	compiled, err := schema.Compile(text, schema.Options{Caveats: caveat.New()})
	if err != nil {
		return err
	}
	return property.Check(ctx, compiled)
}

func (s *Server) write(tx store.Transaction) {
	s.t.Helper()
	tx.Actor = "pembatest"
	_, err := s.replica.Propose(s.t.Context(), replica.Proposal{Tx: tx})
	s.must(err)
}

// must ends the test when something did not work.
func (s *Server) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatalf("pembatest: %v", err)
	}
}

// expect reports an error while the test ends.
func (s *Server) expect(err error) {
	if err != nil {
		s.t.Errorf("pembatest: %v", err)
	}
}
