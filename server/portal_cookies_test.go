package server_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/server"
	"github.com/pemba-authz/pemba/server/internal/servertest"
)

// A browser sends the demo's cookie to every port of the same host.
func TestServerWithoutSessionsIgnoresCookie(t *testing.T) {
	w := servertest.StartHTTP(t, server.HTTPConfig{}, nil)
	resp, text := w.Do(t, http.MethodGet, "/portal/v1/me", "", http.Header{"Cookie": {"__Host-session=pemba_session_other"}})
	if resp.StatusCode != http.StatusOK || !strings.Contains(text, `"local"`) {
		t.Errorf("got %s %s, want the local operator", resp.Status, text)
	}
}
