//go:build unix

package deploy

import (
	"io"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
)

// The old process of a reload no longer probes, so it must not keep a gRPC connection forever.
func TestHAProxyReloadEndsConnections(t *testing.T) {
	s, _ := siteWithHandler(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/watch" && http.NewResponseController(w).Flush() == nil {
			<-r.Context().Done()
		}
	}))
	old := s.runProxy(t, "haproxy", "-f", s.haproxyFile(t, "hard-stop-after 5m", "hard-stop-after 100ms"))
	response, err := s.client(t, true).Get("https://" + s.address + "/watch")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	if err := old.Signal(syscall.SIGUSR1); err != nil { // what a reload sends to the old process
		t.Fatal(err)
	}
	if _, err := io.ReadAll(response.Body); os.IsTimeout(err) {
		t.Errorf("the old process kept the connection: %v", err)
	}
}

func TestHAProxyStartsWithoutOneName(t *testing.T) {
	s, _ := siteWithHandler(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	lost := strings.Repeat("x", 64) + ".invalid" // too long for DNS, so no query is sent
	s.runProxy(t, "haproxy", "-f", s.haproxyFile(t, "node-3.example.com:", lost+":"))
	for _, kind := range writeKinds {
		for range 3 {
			if !kind.send(t, s, s.client(t, kind.contentType == grpcType), "") {
				t.Errorf("a %s write failed", kind.name)
			}
		}
	}
}
