package cli

import (
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/pemba-authz/pemba/internal/testenv"
)

// member is a server of which only its health is asked. It knows a service by its own
// name, so that a call shows which member answered.
type member struct {
	name, addr string
	server     *grpc.Server
	health     *health.Server
}

func startMember(t *testing.T, name string, status healthv1.HealthCheckResponse_ServingStatus) *member {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	m := &member{name: name, addr: listener.Addr().String(), server: grpc.NewServer(), health: health.NewServer()}
	m.health.SetServingStatus("", status)
	m.health.SetServingStatus(name, healthv1.HealthCheckResponse_SERVING)
	healthv1.RegisterHealthServer(m.server, m.health)
	go func() { _ = m.server.Serve(listener) }() // it ends with Stop
	t.Cleanup(m.server.Stop)
	return m
}

// deadAddr returns an address at which nobody listens.
func deadAddr(t *testing.T) string {
	return testenv.FreeAddresses(t, 1)[0]
}

func dialAll(t *testing.T, addrs ...string) Connection {
	t.Helper()
	endpoint, err := ParseEndpoints(strings.Join(addrs, ", "))
	if err != nil {
		t.Fatal(err)
	}
	conn, err := Dial(Access{Endpoint: endpoint, Insecure: true})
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

// answers fails the test unless it is this member that answers.
func (m *member) answers(t *testing.T, conn Connection) {
	t.Helper()
	if _, err := healthv1.NewHealthClient(conn).Check(t.Context(), &healthv1.HealthCheckRequest{Service: m.name}); err != nil {
		t.Fatalf("%s should answer: %v", m.name, err)
	}
}

func TestServers(t *testing.T) {
	const serving, notServing = healthv1.HealthCheckResponse_SERVING, healthv1.HealthCheckResponse_NOT_SERVING
	silent, err := net.Listen("tcp", "127.0.0.1:0") // connects, and says nothing
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = silent.Close() }()
	dead := deadAddr(t)
	draining := startMember(t, "draining", notServing)
	one, two := startMember(t, "one", serving), startMember(t, "two", serving)

	conn := dialAll(t, dead, silent.Addr().String(), draining.addr, one.addr, two.addr)
	one.answers(t, conn)
	one.health.SetServingStatus("", notServing) // it still answers: commands may ask it why
	one.answers(t, conn)
	one.server.Stop()
	_, err = healthv1.NewHealthClient(conn).Check(t.Context(), &healthv1.HealthCheckRequest{Service: "one"})
	if !IsCode(err, codes.Unavailable) {
		t.Fatalf("a call to a server that has gone: %v", err)
	}
	two.answers(t, conn)

	two.server.Stop()
	draining.answers(t, dialAll(t, dead, draining.addr)) // none serves, one can say how things are

	_, err = healthv1.NewHealthClient(dialAll(t, dead, two.addr)).Check(t.Context(), &healthv1.HealthCheckRequest{})
	if !IsCode(err, codes.Unavailable) || !strings.Contains(err.Error(), dead) || !strings.Contains(err.Error(), two.addr) {
		t.Errorf("no server at all: %v", err)
	}
}

// TestServersStream: a stream whose server goes away has the next one opened elsewhere.
func TestServersStream(t *testing.T) {
	one := startMember(t, "one", healthv1.HealthCheckResponse_SERVING)
	two := startMember(t, "two", healthv1.HealthCheckResponse_SERVING)
	conn := dialAll(t, one.addr, two.addr)
	for _, m := range []*member{one, two} {
		stream, err := healthv1.NewHealthClient(conn).Watch(t.Context(), &healthv1.HealthCheckRequest{Service: m.name})
		if err != nil {
			t.Fatal(err)
		}
		if r, err := stream.Recv(); err != nil || r.GetStatus() != healthv1.HealthCheckResponse_SERVING {
			t.Fatalf("%s should answer: %v, %v", m.name, r, err)
		}
		m.server.Stop()
		if _, err := stream.Recv(); !IsCode(err, codes.Unavailable) {
			t.Fatalf("the stream of a server that has gone: %v", err)
		}
	}
}

// TestServersBehindProxy: a proxy need not route the health service.
func TestServersBehindProxy(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	proxy := grpc.NewServer()
	routed := healthv1.Health_ServiceDesc
	routed.ServiceName = "routed"
	proxy.RegisterService(&routed, health.NewServer())
	go func() { _ = proxy.Serve(listener) }() // it ends with Stop
	t.Cleanup(proxy.Stop)
	conn := dialAll(t, deadAddr(t), listener.Addr().String())
	err = conn.Invoke(t.Context(), "/routed/Check", &healthv1.HealthCheckRequest{}, &healthv1.HealthCheckResponse{})
	if err != nil {
		t.Errorf("a call that the proxy routes: %v", err)
	}
}
