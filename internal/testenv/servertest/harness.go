package servertest

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/request/grpcconn"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/server"
)

// StartOfTime is the time in a test until the test changes it.
var StartOfTime = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// Harness is a server with an in-memory replica, and a client with a real gRPC
// connection to it.
type Harness struct {
	testing.TB
	Replica *replica.Replica
	Server  *server.Server
	Dialer  func(context.Context) (net.Conn, error)
	Conn    *grpc.ClientConn
	Clock   Clock
	Logs    LogBuffer
	Stop    func() // ends the server and its replica before the test does

	Permissions  v1.PermissionsServiceClient
	Schemas      v1.SchemaServiceClient
	Experimental v1.ExperimentalServiceClient
}

// Start starts a server. change can set the configuration, except for the replica,
// clock and log. options are added to those of the gRPC server. In a short test, the
// store has random thresholds.
func Start(t testing.TB, change func(*server.Config), options ...grpc.ServerOption) *Harness {
	t.Helper()
	return StartWithStore(t, withDrawnThresholds(t, SmallStore), change, options...)
}

// StartWithDefaultThresholds is Start for a test that depends on the cost of a request.
func StartWithDefaultThresholds(t testing.TB, change func(*server.Config), options ...grpc.ServerOption) *Harness {
	t.Helper()
	return StartWithStore(t, SmallStore, change, options...)
}

// StartWithStore is Start for a test that chooses the thresholds.
func StartWithStore(t testing.TB, c store.Config, change func(*server.Config), options ...grpc.ServerOption) *Harness {
	t.Helper()
	h := &Harness{TB: t}
	h.Clock.Set(StartOfTime)
	r, err := replica.Open(context.Background(), replica.Config{
		InMemory: true, MaxClockSkew: -1, Store: c, Logger: slog.New(slog.DiscardHandler), Now: h.Clock.Now,
	})
	if err != nil {
		t.Fatal(err)
	}
	h.Serve(r, change, options...)
	return h
}

// SmallStore opens faster than the default.
var SmallStore = store.Config{CacheBytes: 16 << 20}

// Serve starts the server for a replica. At the end it closes the server, the portal if change
// set one, and the replica, in that order.
func (h *Harness) Serve(r *replica.Replica, change func(*server.Config), options ...grpc.ServerOption) {
	t := h.TB
	t.Helper()
	h.Replica = r
	logger := slog.New(slog.NewTextHandler(&h.Logs, &slog.HandlerOptions{Level: &h.Logs.Level}))
	config := server.Config{Replica: r, Logger: logger, Now: h.Clock.Now}
	if change != nil {
		change(&config)
	}
	s, err := server.New(config)
	if err != nil {
		t.Fatal(err)
	}
	h.Server = s
	g := grpc.NewServer(append(append(s.Options(), grpcconn.Plaintext()), options...)...)
	s.Register(g)
	listener := bufconn.Listen(1 << 20)
	var serving sync.WaitGroup
	serving.Go(func() {
		if err := g.Serve(listener); err != nil && !errors.Is(err, grpc.ErrServerStopped) { // before it began
			t.Errorf("serving: %v", err)
		}
	})
	h.Dialer = listener.DialContext
	h.Stop = sync.OnceFunc(func() {
		g.Stop()
		serving.Wait()
		s.Close()
		if config.Portal != nil { // its background work fails on a closed replica
			config.Portal.Close()
		}
		if err := r.Close(); err != nil {
			t.Error(err)
		}
		if faults := h.Logs.Failures(); faults != "" {
			t.Errorf("the server logged failures:\n%s", faults)
		}
	})
	t.Cleanup(h.Stop)
	h.Conn = h.Dial()
	h.Permissions = v1.NewPermissionsServiceClient(h.Conn)
	h.Schemas = v1.NewSchemaServiceClient(h.Conn)
	h.Experimental = v1.NewExperimentalServiceClient(h.Conn)
}

// Dial makes one more connection to the server.
func (h *Harness) Dial(options ...grpc.DialOption) *grpc.ClientConn {
	h.Helper()
	conn, err := grpc.NewClient("passthrough:///pemba", append(options,
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return h.Dialer(ctx) }))...)
	if err != nil {
		h.Fatal(err)
	}
	h.Cleanup(func() {
		if err := conn.Close(); err != nil {
			h.Error(err)
		}
	})
	return conn
}

// WriteSchema writes a schema.
func (h *Harness) WriteSchema(text string) string {
	h.Helper()
	resp, err := h.Schemas.WriteSchema(context.Background(), &v1.WriteSchemaRequest{Schema: text})
	if err != nil {
		h.Fatalf("writing the schema: %v", err)
	}
	return resp.WrittenAt.Token
}

// Write touches relationships given in their text form.
func (h *Harness) Write(relationships ...string) string {
	h.Helper()
	token := ""
	for batch := range slices.Chunk(relationships, 1000) {
		r := &v1.WriteRelationshipsRequest{}
		for _, text := range batch {
			r.Updates = append(r.Updates, &v1.RelationshipUpdate{
				Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: Relationship(h, text),
			})
		}
		resp, err := h.Permissions.WriteRelationships(context.Background(), r)
		if err != nil {
			h.Fatalf("writing relationships: %v", err)
		}
		token = resp.WrittenAt.Token
	}
	return token
}

// Head returns the token of the newest revision.
func (h *Harness) Head() string { return h.Replica.Token(h.Replica.Head()) }

// Revision returns the revision of a token.
func (h *Harness) Revision(token string) uint64 {
	h.Helper()
	rev, err := h.Replica.ParseToken(token)
	if err != nil {
		h.Fatal(err)
	}
	return uint64(rev)
}

// ReadSchema returns the text of the schema.
func (h *Harness) ReadSchema() string {
	h.Helper()
	resp, err := h.Schemas.ReadSchema(context.Background(), &v1.ReadSchemaRequest{})
	if err != nil {
		h.Fatal(err)
	}
	return resp.SchemaText
}

// PortalWrites commits a transaction as the portal does, without the admission rules of the
// API.
func (h *Harness) PortalWrites(tx store.Transaction) {
	h.Helper()
	if _, err := h.Replica.Propose(h.Context(), replica.Proposal{Tx: tx}); err != nil {
		h.Fatal(err)
	}
}

// StartSmall starts a server with a low limit of relationships for each transaction
// of an import.
func StartSmall(t *testing.T, most int, change func(*server.Config)) *Harness {
	t.Helper()
	h := &Harness{TB: t}
	h.Clock.Set(StartOfTime)
	r, err := replica.Open(context.Background(), replica.Config{
		InMemory: true, Store: withDrawnThresholds(t, SmallStore), Logger: slog.New(slog.DiscardHandler), Now: h.Clock.Now, MaxImport: most,
	})
	if err != nil {
		t.Fatal(err)
	}
	h.Serve(r, change)
	return h
}
