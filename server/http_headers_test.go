package server_test

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

// TestRefusalPrecedesContinue is a client that sends no body before the server has answered.
func TestRefusalPrecedesContinue(t *testing.T) {
	w := servertest.StartHTTP(t, server.HTTPConfig{MaxBody: 2000}, nil)
	for _, c := range []struct {
		path         string
		length, want int
	}{
		{"/v1/relationships/write", 3000, http.StatusRequestEntityTooLarge},
		{"/access/v1/evaluation", 3000, http.StatusRequestEntityTooLarge},
		{"/stores", 3000, http.StatusBadRequest},
		{"/v1/mistyped", 10, http.StatusNotFound},
	} {
		conn, err := net.Dial("tcp", strings.TrimPrefix(w.URL, "http://"))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		if err := conn.SetDeadline(time.Now().Add(time.Minute)); err != nil {
			t.Fatal(err)
		}
		const header = "POST %s HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: %d\r\nExpect: 100-continue\r\n\r\n"
		if _, err := fmt.Fprintf(conn, header, c.path, c.length); err != nil {
			t.Fatal(err)
		}
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatalf("%s: %v", c.path, err)
		}
		if resp.StatusCode != c.want {
			t.Errorf("%s: %s, want %d", c.path, resp.Status, c.want)
		}
	}
}

func TestHeadersThatAreNotASCII(t *testing.T) {
	w := servertest.StartHTTP(t, server.HTTPConfig{}, nil)
	w.Do(t, http.MethodPost, "/v1/schema/write", `{"schema":"definition user {}\ndefinition doc { relation view: user }"}`, nil)
	const search = `{"subject":{"type":"user","id":"ana"},"action":{"name":"view"},"resource":{"type":"doc"}}`
	for _, name := range []string{"X-Request-Id", "User-Agent", "Tracestate"} {
		header := http.Header{"Content-Type": {"application/json"}, name: {"Büro/1.0"}}
		resp, body := w.Do(t, http.MethodPost, "/access/v1/search/resource", search, header)
		if resp.StatusCode != http.StatusOK {
			t.Errorf("%s: %s %s", name, resp.Status, body)
		}
	}
}
