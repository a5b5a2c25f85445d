package server_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

// eachProtocol runs a test over HTTP/1.1 and HTTP/2, with and without TLS.
func eachProtocol(t *testing.T, idle time.Duration, test func(*testing.T, *httptest.Server)) {
	for _, name := range []string{"http1", "http1-tls", "http2", "http2-tls"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := servertest.StartHTTP(t, server.HTTPConfig{}, func(c *server.Config) { c.Limits.SlowReader = idle })
			w.WriteSchema("definition user {}\ndefinition doc { relation viewer: user }")
			side, err := w.Server.NewHTTP(server.HTTPConfig{})
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = side.Close() }()
			s := httptest.NewUnstartedServer(side)
			defer s.Close()
			defer s.CloseClientConnections()
			s.EnableHTTP2 = name == "http2-tls"
			if name == "http2" {
				s.Config.Protocols = new(http.Protocols)
				s.Config.Protocols.SetUnencryptedHTTP2(true)
			}
			if strings.HasSuffix(name, "-tls") {
				s.StartTLS()
			} else {
				s.Start()
				s.Client().Transport.(*http.Transport).Protocols = s.Config.Protocols
			}
			s.Client().Timeout = time.Minute
			test(t, s)
		})
	}
}

// upload sends the body that send writes, and returns the answer. The body ends only if send closes it.
func upload(t *testing.T, s *httptest.Server, method, path string, send func(io.WriteCloser)) (int, string) {
	t.Helper()
	body, to := io.Pipe()
	defer func() { _ = body.Close() }()
	go send(to)
	r, err := http.NewRequestWithContext(t.Context(), method, s.URL+path, body)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/json")
	resp, err := s.Client().Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(text)
}

const importOfOne = `{"relationships":[{"resource":{"objectType":"doc","objectId":"a"},"relation":"viewer","subject":{"object":{"objectType":"user","objectId":"ana"}}}]}`

func TestStalledBody(t *testing.T) {
	eachProtocol(t, 200*time.Millisecond, func(t *testing.T, s *httptest.Server) {
		for path, sent := range map[string]string{
			"/v1/permissions/check": "{", "/v1/watch": "{", "/access/v1/evaluation": "{", "/v1/relationships/importbulk": importOfOne,
		} {
			code, text := upload(t, s, http.MethodPost, path, func(w io.WriteCloser) { _, _ = io.WriteString(w, sent) })
			if code != http.StatusRequestTimeout || !strings.Contains(text, "--stream-idle-timeout") {
				t.Errorf("%s: %d %s", path, code, text)
			}
		}
		_, text := upload(t, s, http.MethodPost, "/v1/relationships/read", func(w io.WriteCloser) {
			_, _ = io.WriteString(w, `{"consistency":{"fullyConsistent":true},"relationshipFilter":{"resourceType":"doc"}}`)
			_ = w.Close()
		})
		if text != "" {
			t.Errorf("after a stalled import, the read returns %s", text)
		}
	})
}

// TestStalledUnreadBody stalls a body that no handler reads.
func TestStalledUnreadBody(t *testing.T) {
	w := servertest.StartHTTP(t, server.HTTPConfig{}, func(c *server.Config) { c.Limits.SlowReader = 100 * time.Millisecond })
	for _, path := range []string{"/healthz", "/openapi.json"} { // a short and a long response
		conn, err := net.Dial("tcp", strings.TrimPrefix(w.URL, "http://"))
		if err != nil {
			t.Fatal(err)
		}
		_ = conn.SetDeadline(time.Now().Add(time.Minute))
		_, _ = fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: pemba\r\nContent-Length: 500\r\n\r\n{", path)
		if _, err := bufio.NewReader(conn).ReadString('\n'); err != nil {
			t.Errorf("%s: %v", path, err)
		}
		_ = conn.Close()
	}
}

// TestSlowUpload takes longer than the idle timeout for one message of an import.
func TestSlowUpload(t *testing.T) {
	const idle = 2 * time.Second
	eachProtocol(t, idle, func(t *testing.T, s *httptest.Server) {
		code, text := upload(t, s, http.MethodPost, "/v1/relationships/importbulk", func(w io.WriteCloser) {
			for i := range len(importOfOne) {
				_, _ = io.WriteString(w, importOfOne[i:i+1])
				time.Sleep(idle * 3 / 2 / time.Duration(len(importOfOne)))
			}
			_ = w.Close()
		})
		if code != http.StatusOK || !strings.Contains(text, `"1"`) {
			t.Errorf("%d %s", code, text)
		}
	})
}
