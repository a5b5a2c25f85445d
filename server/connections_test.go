package server_test

import (
	"io"
	"net"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
)

// TestConnections opens more connections than the limit of open files allows. The
// additional ones must be closed at once, the others must continue, and there must
// be a warning in the log.
func TestConnections(t *testing.T) {
	p := servertest.Listen(t, nil)
	const openFiles = 6
	const limit = openFiles / 2 // half of them are reserved for the database
	connections := p.NewConnections(openFiles)
	inner, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	listener := connections.Listener(inner)
	served := make(chan struct{})
	go func() { // says back what it hears
		defer close(served)
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				_, _ = io.Copy(conn, conn) // until the client is gone
				_ = conn.Close()
			}()
		}
	}()
	defer func() {
		if err := listener.Close(); err != nil {
			t.Error(err)
		}
		<-served
	}()
	open := func() net.Conn {
		conn, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", inner.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() }) // it may be closed by then
		return conn
	}
	answers := func(conn net.Conn) bool {
		if _, err := conn.Write([]byte("a")); err != nil {
			return false
		}
		_, err := io.ReadFull(conn, make([]byte, 1))
		return err == nil
	}
	var old []net.Conn
	for range limit {
		old = append(old, open())
		if !answers(old[len(old)-1]) {
			t.Fatal("a connection within the limit is closed")
		}
	}
	if len(old) != 3 {
		t.Errorf("of 6 files %d are for connections, want 3", len(old))
	}
	for range 10 {
		if answers(open()) {
			t.Error("a connection beyond the limit is served")
		}
	}
	for _, conn := range old {
		if !answers(conn) {
			t.Error("a connection that was there before is closed")
		}
	}
	if n := strings.Count(p.Logs.Text(), "connections are refused"); n != 1 {
		t.Errorf("the log says %d times that connections are refused, want once", n)
	}
	page := httptest.NewRecorder()
	p.MetricsHandler().ServeHTTP(page, httptest.NewRequestWithContext(t.Context(), "GET", "/metrics", nil))
	for _, line := range []string{"pemba_connections 3", "pemba_connections_limit 3", `pemba_overload_refused_total{kind="connections"} 10`} {
		if !strings.Contains(page.Body.String(), "\n"+line+"\n") {
			t.Errorf("the metrics have no %q", line)
		}
	}
	if err := old[0].Close(); err != nil {
		t.Fatal(err)
	}
	testenv.Eventually(t, "the closed connection frees its slot", func() bool { return answers(open()) })
}
