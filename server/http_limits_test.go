package server_test

import (
	"bufio"
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

// openWatch opens a watch over HTTP and returns the status that it begins with.
func openWatch(ctx context.Context, t *testing.T, w *servertest.Web) *http.Response {
	t.Helper()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, w.URL+"/v1/watch", strings.NewReader(`{"optionalUpdateKinds":["WATCH_KIND_INCLUDE_CHECKPOINTS"]}`))
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = resp.Body.Close() }) // it was cut off
	return resp
}

// TestWatchesLeaveRoomForCalls opens the largest number of watches over HTTP. The
// next one must be refused with the name of the flag, and all other calls must
// still be answered.
func TestWatchesLeaveRoomForCalls(t *testing.T) {
	const most = 20
	w := servertest.StartHTTP(t, server.HTTPConfig{}, func(c *server.Config) {
		c.Limits.Watches, c.Limits.ConnectionStreams, c.Limits.Heartbeat = most, most/2, 20*time.Millisecond
	})
	w.WriteSchema(servertest.WatchSchema)
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	for range most {
		if resp := openWatch(ctx, t, w); resp.StatusCode != http.StatusOK {
			t.Fatalf("a watch within the limit: %s", resp.Status)
		}
	}
	refused := openWatch(ctx, t, w)
	why, _ := bufio.NewReader(refused.Body).ReadString('\n')
	if refused.StatusCode != http.StatusTooManyRequests || refused.Header.Get("Retry-After") != "1" || !strings.Contains(why, "--max-watches") {
		t.Errorf("one more: %s, Retry-After %q, %s", refused.Status, refused.Header.Get("Retry-After"), why)
	}
	for path, body := range map[string]string{
		"/v1/schema/read":       "{}",
		"/access/v1/evaluation": `{"subject":{"type":"user","id":"anne"},"action":{"name":"view"},"resource":{"type":"document","id":"a"}}`,
	} {
		if resp, text := w.Do(t, http.MethodPost, path, body, http.Header{"Content-Type": {"application/json"}}); resp.StatusCode != http.StatusOK {
			t.Errorf("%s beside the watches: %s %s", path, resp.Status, text)
		}
	}
	if resp, text := w.Do(t, http.MethodGet, "/readyz", "", nil); resp.StatusCode != http.StatusOK {
		t.Errorf("readyz: %s %s", resp.Status, text)
	}
}

// TestTooLarge sends bodies and messages that are too large, with and without a
// Content-Length.
func TestTooLarge(t *testing.T) {
	w := servertest.StartHTTP(t, server.HTTPConfig{MaxBody: 2000}, func(c *server.Config) { c.Limits.Message = 1000 })
	schema := func(n int) string { return `{"schema":"` + strings.Repeat(" ", n) + `"}` }
	for _, c := range []struct{ path, body, want string }{
		{"/v1/schema/write", schema(2000), "2000 bytes"},
		{"/v1/schema/write", schema(1500), "1000 are allowed (--max-message-bytes)"},
		{"/access/v1/evaluation", schema(2000), "2000 bytes"},
		{"/v1/relationships/importbulk", schema(2000 * 64), "128000 bytes"},
	} {
		for _, length := range []int64{int64(len(c.body)), -1} {
			r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, w.URL+c.path, strings.NewReader(c.body))
			if err != nil {
				t.Fatal(err)
			}
			r.ContentLength = length
			r.Header.Set("Content-Type", "application/json")
			resp, err := http.DefaultClient.Do(r)
			if err != nil {
				t.Fatal(err)
			}
			text, _ := bufio.NewReader(resp.Body).ReadString('\n')
			if err := resp.Body.Close(); err != nil {
				t.Error(err)
			}
			if resp.StatusCode != http.StatusRequestEntityTooLarge || !strings.Contains(text, c.want) {
				t.Errorf("%s, %d bytes (length %d): %s %s, want %q", c.path, len(c.body), length, resp.Status, text, c.want)
			}
		}
	}
}

// TestOrigins makes requests from pages of several origins, as browsers do.
func TestOrigins(t *testing.T) {
	const app, other = "https://app.example.com", "https://other.example.com"
	ask := func(w *servertest.Web, method, path, origin string, more http.Header) *http.Response {
		h := http.Header{"Origin": {origin}, "Sec-Fetch-Site": {"cross-site"}, "Content-Type": {"application/json"}}
		for k, v := range more {
			h[k] = v
		}
		resp, _ := w.Do(t, method, path, "{}", h)
		return resp
	}
	preflight := http.Header{"Access-Control-Request-Method": {"POST"}, "Access-Control-Request-Headers": {"authorization,baggage,content-type,pemba-on-behalf-of,pemba-reason,pemba-store,traceparent"}}
	one := servertest.StartHTTP(t, server.HTTPConfig{Origins: []string{app}}, nil)
	for _, path := range []string{"/v1/schema/read", "/access/v1/evaluation", "/portal/v1/me"} {
		resp := ask(one, http.MethodOptions, path, app, preflight)
		if h := resp.Header; resp.StatusCode != http.StatusNoContent || h.Get("Access-Control-Allow-Origin") != app ||
			!strings.Contains(h.Get("Access-Control-Allow-Headers"), "authorization") || h.Get("Access-Control-Allow-Credentials") != "" {
			t.Errorf("preflight of %s: %s %v", path, resp.Status, h)
		}
		if h := ask(one, http.MethodOptions, path, other, preflight).Header; h.Get("Access-Control-Allow-Origin") != "" {
			t.Errorf("preflight of %s from another origin: %v", path, h)
		}
	}
	resp := ask(one, http.MethodPost, "/v1/schema/read", app, nil)
	if h := resp.Header; resp.StatusCode != http.StatusNotFound || h.Get("Access-Control-Allow-Origin") != app ||
		!strings.Contains(h.Get("Access-Control-Expose-Headers"), "Retry-After") || h.Get("Vary") != "Origin" {
		t.Errorf("a call from the origin: %s %v", resp.Status, h)
	}
	for name, w := range map[string]*servertest.Web{"one origin": one, "none": servertest.StartHTTP(t, server.HTTPConfig{}, nil)} {
		resp := ask(w, http.MethodPost, "/v1/schema/read", other, nil)
		if resp.StatusCode != http.StatusForbidden || resp.Header.Get("Access-Control-Allow-Origin") != "" {
			t.Errorf("%s: a call from another one: %s %v", name, resp.Status, resp.Header)
		}
	}
	for _, wrong := range []string{"app.example.com", "https://app.example.com/", "https://*.example.com", "https://App.example.com", "https://app.example.com:443", "null"} {
		if server.CheckOrigin(wrong) == nil {
			t.Errorf("%q is taken for an origin", wrong)
		}
	}
}
