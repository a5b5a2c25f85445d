package servertest

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"runtime"
	"slices"
	"sync"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/authzed/grpcutil"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/fairqueue"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/request/grpcconn"
	"github.com/pemba-authz/pemba/server"
)

// NodeKey is the preshared key of nodes.
const NodeKey = "a-preshared-key-of-tests"

// Node is a server in the configuration of `pemba serve`: the log on disk, gRPC on
// its own port, a preshared key, metrics, and all interceptors.
type Node struct {
	Replica *replica.Replica
	Server  *server.Server
	Address string // of gRPC
	Conn    *grpc.ClientConn
	log     *LogBuffer

	Permissions v1.PermissionsServiceClient
	schemas     v1.SchemaServiceClient
	Watch       v1.WatchServiceClient
}

// StartNode starts a node with the default configuration.
func StartNode(t testing.TB) *Node {
	t.Helper()
	return StartNodeWith(t, replica.Config{})
}

// StartNodeWith starts a node whose replica has the configuration c, except for its directory
// and logger.
func StartNodeWith(t testing.TB, c replica.Config) *Node {
	t.Helper()
	if b, ok := t.(*testing.B); ok { // tests with a fake clock need a fixed number of processors
		AllowSpare(b)
	}
	n := &Node{log: &LogBuffer{}}
	logger := slog.New(slog.NewTextHandler(n.log, nil))
	c.Dir = t.TempDir()
	c.Logger = logger
	r, err := replica.Open(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	n.Replica = r
	key, err := server.PlainKey(NodeKey)
	if err != nil {
		t.Fatal(err)
	}
	other, err := server.PlainKey("check=" + LoadKey)
	if err != nil {
		t.Fatal(err)
	}
	auth, err := server.NewAuth(server.AuthConfig{Keys: []server.Key{key, other}, Logger: logger})
	if err != nil {
		t.Fatal(err)
	}
	s, err := server.New(server.Config{Replica: r, Logger: logger, Auth: auth})
	if err != nil {
		t.Fatal(err)
	}
	n.Server = s
	g := grpc.NewServer(append(s.Options(), grpcconn.Plaintext())...)
	s.Register(g)
	t.Cleanup(func() {
		s.Close()
		if err := r.Close(); err != nil {
			t.Error(err)
		}
		if faults := n.log.Failures(); faults != "" {
			t.Errorf("the server logged failures:\n%s", faults)
		}
	})
	n.Address = ListenAndServe(t, g)
	n.Conn = Dial(t, n.Address)
	n.Permissions = v1.NewPermissionsServiceClient(n.Conn)
	n.schemas = v1.NewSchemaServiceClient(n.Conn)
	n.Watch = v1.NewWatchServiceClient(n.Conn)
	return n
}

// ListenAndServe serves on a port of the loopback interface until the test ends.
func ListenAndServe(t testing.TB, g *grpc.Server) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	serving.Go(func() {
		if err := g.Serve(listener); err != nil && !errors.Is(err, grpc.ErrServerStopped) { // before it began
			t.Errorf("serving: %v", err)
		}
	})
	t.Cleanup(func() {
		g.Stop()
		serving.Wait()
	})
	return listener.Addr().String()
}

// Dial connects with the key of nodes.
func Dial(t testing.TB, address string) *grpc.ClientConn {
	t.Helper()
	return DialAs(t, address, NodeKey)
}

// DialAs connects with a key.
func DialAs(t testing.TB, address, key string) *grpc.ClientConn {
	t.Helper()
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpcutil.WithInsecureBearerToken(key))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := conn.Close(); err != nil {
			t.Error(err)
		}
	})
	return conn
}

// WriteSchema writes a schema.
func (n *Node) WriteSchema(t testing.TB, text string) {
	t.Helper()
	if _, err := n.schemas.WriteSchema(context.Background(), &v1.WriteSchemaRequest{Schema: text}); err != nil {
		t.Fatalf("writing the schema: %v", err)
	}
}

// LoadKey is the key of the heavy callers.
const LoadKey = "another-preshared-key-of-tests"

// Load imports relationships.
func (n *Node) Load(t testing.TB, rels []engine.Relationship) {
	t.Helper()
	messages := make([]*v1.ImportBulkRelationshipsRequest, 0, len(rels)/1000+1)
	for batch := range slices.Chunk(rels, 1000) {
		m := &v1.ImportBulkRelationshipsRequest{}
		for _, r := range batch {
			m.Relationships = append(m.Relationships, FromRelationship(t, r))
		}
		messages = append(messages, m)
	}
	if err := ImportMessages(n.Permissions, messages); err != nil {
		t.Fatalf("importing: %v", err)
	}
}

// ImportMessages sends messages as one bulk import.
func ImportMessages(client v1.PermissionsServiceClient, messages []*v1.ImportBulkRelationshipsRequest) error {
	stream, err := client.ImportBulkRelationships(context.Background())
	if err != nil {
		return err
	}
	for _, m := range messages {
		if err := stream.Send(m); err != nil {
			break // CloseAndRecv has the reason
		}
	}
	_, err = stream.CloseAndRecv()
	return err
}

// AllowSpare lets long calls add a processor, as pemba serve does. It takes the processor
// away at the end, which package testing expects.
func AllowSpare(b *testing.B) {
	fairqueue.Spare()
	b.Cleanup(func() { runtime.GOMAXPROCS(fairqueue.Processors()) })
}
