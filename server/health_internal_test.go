package server

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/testenv"
)

func TestStuck(t *testing.T) {
	if err := stuck(applyStuck); err != nil {
		t.Error(err)
	}
	if err := stuck(applyStuck + time.Second); err == nil {
		t.Error("entries that take too long to apply are not a fault")
	}
}

// TestReadyByCalls has a server that looks healthy to itself, but does not answer
// its clients. It must not be ready until it does.
func TestReadyByCalls(t *testing.T) {
	r, err := replica.Open(t.Context(), replica.Config{InMemory: true, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	}()
	s, err := New(Config{Replica: r, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	listener := bufconn.Listen(1 << 20)
	conn, err := grpc.NewClient("passthrough:///pemba", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }))
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := conn.Close(); err != nil {
			t.Error(err)
		}
	}()
	if err := s.Ready(); err != nil {
		t.Fatalf("without HTTP: %v", err)
	}
	s.inside.conn.Store(conn)
	if err := s.Ready(); err == nil || !strings.Contains(err.Error(), "got no response") {
		t.Errorf("nobody is answered, and ready says %v", err)
	}
	g := grpc.NewServer(s.Options()...)
	s.Register(g)
	served := make(chan error, 1)
	go func() { served <- g.Serve(listener) }()
	defer func() {
		g.Stop()
		if err := <-served; err != nil {
			t.Error(err)
		}
	}()
	again := func() error {
		s.inside.mu.Lock()
		s.inside.asked = time.Time{} // do not reuse the last result
		s.inside.mu.Unlock()
		return s.Ready()
	}
	testenv.Eventually(t, "the connection is established", func() bool {
		err := again()
		if err != nil && !strings.Contains(err.Error(), "got no response") {
			t.Fatalf("callers are answered, and ready says %v", err)
		}
		return err == nil
	})
}
