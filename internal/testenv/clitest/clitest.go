// Package clitest starts servers for the tests of commands.
package clitest

import (
	"errors"
	"io"
	"net"
	"path/filepath"
	"sync"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/cli/nodeserver"
	"github.com/pemba-authz/pemba/internal/store"
)

// StartNode makes a store with a schema in a new directory and serves it. It sets a.NewNodeServer.
func StartNode(t *testing.T, a *cli.App, schema string) (*cli.Node, string) {
	t.Helper()
	a.NewNodeServer = nodeserver.New
	dir := filepath.Join(t.TempDir(), "data")
	n, err := a.StartNode(t.Context(), dir, store.Config{CacheBytes: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := cli.NewClient(n.Conn).Schemas.WriteSchema(t.Context(), &v1.WriteSchemaRequest{Schema: schema}); err != nil {
		t.Fatal(err)
	}
	return n, dir
}

// SmallSchema has documents with viewers.
const SmallSchema = "definition user {}\ndefinition document {\n\trelation viewer: user\n}\n"

// ListenAt serves what register adds at an address until stop is called.
func ListenAt(t *testing.T, address string, register func(*grpc.Server), options ...grpc.ServerOption) (endpoint string, stop func()) {
	t.Helper()
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	g := grpc.NewServer(options...)
	register(g)
	var serving sync.WaitGroup
	serving.Go(func() {
		if err := g.Serve(l); err != nil && !errors.Is(err, grpc.ErrServerStopped) {
			t.Error(err)
		}
	})
	stop = sync.OnceFunc(func() {
		g.Stop()
		serving.Wait()
	})
	t.Cleanup(stop)
	return l.Addr().String(), stop
}

// QuietApp returns an App that discards its output.
func QuietApp() *cli.App {
	return &cli.App{Stdout: io.Discard, Stderr: io.Discard, Format: "auto", CacheSize: "16MiB", NewNodeServer: nodeserver.New}
}

// Write applies one operation to a relationship, which is given as text.
func Write(t *testing.T, cl *cli.Client, op v1.RelationshipUpdate_Operation, text string) {
	t.Helper()
	parsed, err := engine.ParseRelationship(text)
	if err != nil {
		t.Fatal(err)
	}
	r, err := cli.WireRelationship(parsed)
	if err != nil {
		t.Fatal(err)
	}
	request := &v1.WriteRelationshipsRequest{Updates: []*v1.RelationshipUpdate{{Operation: op, Relationship: r}}}
	if _, err := cl.Permissions.WriteRelationships(t.Context(), request); err != nil {
		t.Fatal(err)
	}
}
