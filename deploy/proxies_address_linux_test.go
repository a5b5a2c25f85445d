package deploy

import (
	"net"
	"net/http"
	"strings"
	"testing"
)

// TestProxyReportsClientAddress has a client claim another address, and reads the node's log.
func TestProxyReportsClientAddress(t *testing.T) {
	forEachProxy(t, func(t *testing.T, startProxy func(*testing.T, site)) {
		const actual, claimed = "127.0.0.77", "192.0.2.7"
		var node *process                      // nil if the proxy is not installed
		t.Run("requests", func(t *testing.T) { // the node's log is complete when this ends
			s, started := siteAndNode(t, "--trusted-proxies=127.0.0.1", "--log-format=json")
			startProxy(t, s)
			node = started
			for _, c := range []struct{ path, contentType, body string }{
				{"/v1/schema/read", "application/json", "{}"},
				{"/v1/watch", "application/json", "{}"},
				{"/authzed.api.v1.SchemaService/ReadSchema", "application/grpc", "\x00\x00\x00\x00\x00"},
			} {
				client := s.client(t, c.contentType == "application/grpc")
				dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(actual)}}
				client.Transport.(*http.Transport).DialContext = dialer.DialContext
				r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "https://"+s.address+c.path, strings.NewReader(c.body))
				if err != nil {
					t.Fatal(err)
				}
				r.Header.Set("Content-Type", c.contentType)
				r.Header.Set("X-Forwarded-For", claimed)
				r.Header.Set("Grpc-Metadata-X-Forwarded-For", claimed)
				response, err := client.Do(r) // it has no key, so the node logs it
				if err != nil {
					t.Fatal(err)
				}
				_ = response.Body.Close()
				client.CloseIdleConnections()
			}
		})
		if node == nil || t.Failed() {
			return
		}
		if log := node.log.String(); strings.Count(log, `"peer":"`+actual+`"`) != 3 {
			t.Errorf("not every call is from %s:\n%s", actual, log)
		}
	})
}
