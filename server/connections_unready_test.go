package server_test

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func TestClientsReconnectWhileUnready(t *testing.T) {
	ok := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	h := servertest.StartCluster(t, 2, nil)[0]
	h.WriteSchema("definition user {}\ndefinition document {\n\trelation viewer: user\n}")
	testenv.Eventually(t, "the node is ready", func() bool { return h.Server.Ready() == nil })

	web := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, r.RemoteAddr) }))
	web.Config.Protocols = new(http.Protocols)
	web.Config.Protocols.SetHTTP1(true)
	web.Config.Protocols.SetUnencryptedHTTP2(true)
	g := grpc.NewServer(append(h.Server.Options(), h.Server.ReconnectWhenUnready(web.Config, insecure.NewCredentials()))...)
	h.Server.Register(g)
	web.Start()
	defer web.Close()
	address := servertest.ListenAndServe(t, g)

	var dials atomic.Int64
	h.Dialer = func(ctx context.Context) (net.Conn, error) {
		dials.Add(1)
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}
	conn := h.Dial()
	watch, err := v1.NewWatchServiceClient(conn).Watch(ctx, &v1.WatchRequest{})
	ok(err)
	health, err := healthv1.NewHealthClient(conn).Watch(ctx, &healthv1.HealthCheckRequest{})
	ok(err)
	healthEnded := make(chan error, 1)
	go func() {
		var err error
		for err == nil {
			_, err = health.Recv()
		}
		healthEnded <- err
	}()
	upload, err := v1.NewPermissionsServiceClient(conn).ImportBulkRelationships(ctx)
	ok(err)

	h2 := &http.Transport{Protocols: new(http.Protocols)}
	h2.Protocols.SetUnencryptedHTTP2(true)
	defer h2.CloseIdleConnections()
	requests := map[*http.Client]map[string]int{web.Client(): {}, {Transport: h2}: {}} // by connection
	h.Server.Retire()
	testenv.Eventually(t, "every client has reconnected twice", func() bool {
		_, err := pembav1.NewClusterServiceClient(conn).Status(ctx, &pembav1.StatusRequest{})
		ok(err)
		fewest := int(dials.Load())
		for client, seen := range requests {
			resp, err := client.Get(web.URL)
			ok(err)
			from, err := io.ReadAll(resp.Body)
			ok(err)
			ok(resp.Body.Close())
			seen[string(from)]++
			fewest = min(fewest, len(seen))
		}
		return fewest >= 3
	})
	for _, seen := range requests {
		if len(seen) > int(dials.Load())+2 {
			t.Errorf("%d HTTP connections in %d rounds", len(seen), dials.Load())
		}
	}
	if _, err := watch.Recv(); status.Code(err) != codes.Unavailable || !strings.Contains(err.Error(), "resume the watch") {
		t.Errorf("the watch ended with %v", err)
	}
	if len(healthEnded) > 0 {
		t.Errorf("the health watch ended: %v", <-healthEnded)
	}
	ok(upload.Send(&v1.ImportBulkRelationshipsRequest{Relationships: []*v1.Relationship{servertest.Relationship(t, "document:plan#viewer@user:ana")}}))
	if resp, err := upload.CloseAndRecv(); resp.GetNumLoaded() != 1 {
		t.Errorf("the import in progress: %v, %v", resp, err)
	}
}

func TestSingleNodeKeepsClientsUntilDrained(t *testing.T) {
	h := servertest.Start(t, nil)
	h.Server.Retire()
	if err := server.ReconnectReason(h.Server); err != nil {
		t.Errorf("clients are asked to leave the only node: %v", err)
	}
	if _, err := pembav1.NewClusterServiceClient(h.Conn).Drain(t.Context(), &pembav1.DrainRequest{}); err != nil {
		t.Fatal(err)
	}
	if server.ReconnectReason(h.Server) == nil {
		t.Error("clients stay on a drained node")
	}
}
