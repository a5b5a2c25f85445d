package deploy

import (
	"crypto/tls"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pires/go-proxyproto"
)

// siteWithHandler starts a stand-in for a node, which can fail at an exact point of a request.
func siteWithHandler(t *testing.T, handler http.Handler) (site, *httptest.Server) {
	s := newSite(t)
	cert, err := tls.LoadX509KeyPair(s.certs+"/tls.crt", s.certs+"/tls.key")
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewUnstartedServer(handler)
	server.Listener = &proxyproto.Listener{ // a node accepts connections with and without that header
		Listener:   server.Listener,
		ConnPolicy: func(proxyproto.ConnPolicyOptions) (proxyproto.Policy, error) { return proxyproto.IGNORE, nil },
	}
	server.TLS = &tls.Config{Certificates: []tls.Certificate{cert}, NextProtos: []string{"h2", "http/1.1"}}
	server.StartTLS()
	t.Cleanup(server.Close)
	s.http = server.Listener.Addr().String()
	s.grpc = s.http
	return s, server
}

const grpcType = "application/grpc"

// writeKind is a way in which a write travels.
type writeKind struct{ name, method, path, contentType string }

var writeKinds = []writeKind{
	{"gRPC", http.MethodPost, "/authzed.api.v1.PermissionsService/WriteRelationships", grpcType},
	{"POST", http.MethodPost, "/v1/relationships/write", "application/json"},
}

// send reports whether the write succeeded. It has no body, which makes it easiest to repeat.
func (k writeKind) send(t *testing.T, s site, client *http.Client, query string) bool {
	request, err := http.NewRequestWithContext(t.Context(), k.method, "https://"+s.address+k.path+"?"+query, nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Content-Type", k.contentType)
	response, err := client.Do(request)
	if err != nil {
		t.Log(err)
		return false
	}
	return response.Body.Close() == nil && response.StatusCode == http.StatusOK
}

// A proxy must neither repeat a write nor report it as unsent (REFUSED_STREAM), after which
// HTTP/2 clients repeat it by themselves.
func TestProxyRepeatsNoWrite(t *testing.T) {
	forEachProxy(t, func(t *testing.T, startProxy func(*testing.T, site)) {
		for _, kind := range writeKinds {
			t.Run(kind.name, func(t *testing.T) {
				var applied atomic.Int32
				mux := http.NewServeMux()
				s, server := siteWithHandler(t, mux)
				mux.HandleFunc("/", func(_ http.ResponseWriter, r *http.Request) {
					if r.URL.RawQuery == "crash" && applied.Add(1) == 1 {
						server.CloseClientConnections()
					}
				})
				startProxy(t, s)
				client := s.client(t, kind.contentType == grpcType)
				for range 6 { // proxies are quicker to retry on a connection that they have used before
					if !kind.send(t, s, client, "ordinary") {
						t.Fatal("an ordinary write failed")
					}
				}
				if ok := kind.send(t, s, client, "crash"); ok || applied.Load() != 1 {
					t.Errorf("applied %d times, success %v; want once, and an error", applied.Load(), ok)
				}
			})
		}
	})
}

// failProbes makes the probes fail while a write is in progress, which finishes once HAProxy has noticed.
func failProbes(t *testing.T, kind writeKind, probe func(http.ResponseWriter)) (succeeded bool) {
	var arrived atomic.Bool
	var probes atomic.Int32
	noticed := make(chan struct{})
	s, _ := siteWithHandler(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == kind.path:
			arrived.Store(true)
			select {
			case <-noticed:
			case <-t.Context().Done():
			}
		case r.URL.Path == "/readyz" && arrived.Load():
			if probes.Add(1) == 3*5 { // five for each server line
				close(noticed)
			}
			probe(w)
		}
	}))
	startHAProxy(t, s)
	// Without GetBody, the client reports a refusal instead of repeating the request.
	request, err := http.NewRequest(kind.method, "https://"+s.address+kind.path, io.MultiReader(strings.NewReader("{}")))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Content-Type", kind.contentType)
	response, err := s.client(t, kind.contentType == grpcType).Do(request)
	if err != nil && strings.Contains(err.Error(), "REFUSED_STREAM") {
		t.Errorf("a write that the node received was reported as unsent: %v", err)
	}
	s.awaitStatus(t, "/new", http.StatusServiceUnavailable)
	return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
}

func TestHAProxyProbes(t *testing.T) {
	for _, kind := range writeKinds { // one for each backend
		t.Run(kind.name, func(t *testing.T) {
			t.Parallel()
			if !failProbes(t, kind, func(w http.ResponseWriter) { w.WriteHeader(http.StatusServiceUnavailable) }) {
				t.Error("an unready node could not finish its request")
			}
			if failProbes(t, kind, func(http.ResponseWriter) { panic(http.ErrAbortHandler) }) {
				t.Error("the request to a node that answers no probe was not ended")
			}
		})
	}
}
