// Package clitest starts servers for the tests of commands.
package clitest

import (
	"errors"
	"net"
	"path/filepath"
	"sync"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/store"
)

// StartNode makes a store with a schema in a new directory and serves it.
func StartNode(t *testing.T, a *cli.App, schema string) (*cli.Node, string) {
	t.Helper()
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
