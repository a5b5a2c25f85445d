package server_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

// A browser sends the demo's cookie to every port of the same host.
func TestServerWithoutSessionsIgnoresCookie(t *testing.T) {
	w := servertest.StartHTTP(t, server.HTTPConfig{}, nil)
	resp, text := w.Do(t, http.MethodGet, "/portal/v1/me", "", http.Header{"Cookie": {"__Host-session=pemba_session_other"}})
	if resp.StatusCode != http.StatusOK || !strings.Contains(text, `"local"`) {
		t.Errorf("got %s %s, want the local operator", resp.Status, text)
	}
}

func TestSignOutWithoutPortalEndsReplacedSession(t *testing.T) {
	const key = "a-key-of-the-operators-0123456789"
	w := servertest.StartHTTP(t, server.HTTPConfig{}, servertest.WithKeys(t, key))
	send := func(method, path, body, cookie string) *http.Response {
		t.Helper()
		resp, _ := w.Do(t, method, path, body, http.Header{"Cookie": {cookie}, "Sec-Fetch-Site": {"same-origin"}})
		return resp
	}
	signIn := func(cookie string) string {
		t.Helper()
		resp := send(http.MethodPost, "/portal/v1/session/key", `{"key": "`+key+`"}`, cookie)
		cookie, _, _ = strings.Cut(resp.Header.Get("Set-Cookie"), ";")
		return cookie
	}
	first := signIn("")
	second := signIn(first)
	if resp := send(http.MethodGet, "/portal/v1/me", "", first); resp.StatusCode != http.StatusOK {
		t.Fatalf("the replaced session gets %s before the sign-out", resp.Status)
	}
	for range 2 { // the second time, the session has ended
		if resp := send(http.MethodPost, "/portal/v1/session/end", "{}", second); resp.StatusCode != http.StatusOK {
			t.Fatalf("signing out: %s", resp.Status)
		}
	}
	for _, cookie := range []string{first, second} {
		if resp := send(http.MethodGet, "/portal/v1/me", "", cookie); resp.StatusCode != http.StatusUnauthorized {
			t.Errorf("a session gets %s after the sign-out", resp.Status)
		}
	}
}
