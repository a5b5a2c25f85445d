package main

import (
	"net/http"
	"strings"
	"testing"
)

// TestForwardedRequests checks which servers answer the request of a proxy on their machine.
func TestForwardedRequests(t *testing.T) {
	const key = "a-key-that-nobody-guesses"
	for command, want := range map[string]struct{ api, profile int }{
		"serve --in-memory":                             {http.StatusForbidden, http.StatusForbidden},
		"serve --in-memory --allow-unauthenticated":     {http.StatusOK, http.StatusOK},
		"serve --in-memory --grpc-preshared-key=" + key: {http.StatusOK, http.StatusUnauthorized},
	} {
		s := newSandbox(t)
		_, at := s.serve(strings.Fields(command)...)
		forward := func(url string, header http.Header) int {
			r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
			s.ok(err)
			r.Header = header
			r.Header.Set("X-Forwarded-For", "192.0.2.7")
			response, err := http.DefaultClient.Do(r)
			s.ok(err)
			s.ok(response.Body.Close())
			return response.StatusCode
		}
		if got := forward(at.HTTP+"/stores", http.Header{"Authorization": {"Bearer " + key}}); got != want.api {
			t.Errorf("%s: the API answers %d, want %d", command, got, want.api)
		}
		for _, name := range []string{"", "goroutine", "cmdline"} {
			if got := forward(strings.TrimSuffix(at.Metrics, "/metrics")+"/debug/pprof/"+name, http.Header{}); got != want.profile {
				t.Errorf("%s: profile %q answers %d, want %d", command, name, got, want.profile)
			}
		}
	}
}
