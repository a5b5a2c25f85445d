package servertest

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/replica/peer"
	"github.com/pemba-authz/pemba/internal/request/grpcconn"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/server"
)

// StartCluster starts servers on members of one cluster, over real connections.
func StartCluster(t testing.TB, members int, change func(*server.Config), configure ...func(*replica.Config)) []*Harness {
	t.Helper()
	var networks []*peer.Network
	var join []string
	for range members {
		n, err := peer.Listen(t.Context(), peer.Config{Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		networks = append(networks, n)
		join = append(join, n.Address())
	}
	var all []*Harness
	for i, n := range networks {
		h := &Harness{TB: t}
		h.Clock.Set(StartOfTime)
		c := replica.Config{
			InMemory: true, MaxClockSkew: -1, Name: fmt.Sprint(i), Network: n, Join: join, Expect: members, Now: h.Clock.Now,
			Logger: slog.New(slog.DiscardHandler), Store: withDrawnThresholds(t, store.Config{MinFree: 1, CacheBytes: 1 << 20}), Roster: map[string]string{},
		}
		for _, f := range configure {
			f(&c)
		}
		r, err := replica.Open(t.Context(), c)
		if err != nil {
			t.Fatal(err)
		}
		h.Serve(r, change)
		all = append(all, h)
	}
	for _, h := range all {
		h.HasLeader()
	}
	return all
}

// HasLeader waits until the member has all that any has.
func (h *Harness) HasLeader() {
	h.Helper()
	ctx, end := context.WithTimeout(h.Context(), 2*time.Minute)
	defer end()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for {
		snap, err := h.Replica.Snapshot(ctx, replica.Consistency{Mode: replica.FullyConsistent})
		if err == nil {
			snap.Close()
			return
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			h.Fatalf("nobody leads: %v", err)
		}
	}
}

// SecondServer serves a replica that another server owns, with other settings.
func SecondServer(t testing.TB, r *replica.Replica, change func(*server.Config)) *grpc.ClientConn {
	t.Helper()
	config := server.Config{Replica: r, Logger: slog.New(slog.DiscardHandler)}
	change(&config)
	s, err := server.New(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	g := grpc.NewServer(append(s.Options(), grpcconn.Plaintext())...)
	s.Register(g)
	conn, err := grpc.NewClient(ListenAndServe(t, g), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}
