package servertest

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/server"
)

// Web is a harness with an HTTP side.
type Web struct {
	*Harness
	URL string
}

// StartHTTP is Start with an HTTP listener on the loopback interface.
func StartHTTP(t testing.TB, c server.HTTPConfig, change func(*server.Config)) *Web {
	t.Helper()
	w := &Web{Harness: Start(t, change)}
	side, err := w.Server.NewHTTP(c)
	if err != nil {
		t.Fatal(err)
	}
	listener := httptest.NewServer(side)
	w.URL = listener.URL
	t.Cleanup(func() {
		listener.Close()
		if err := side.Close(); err != nil {
			t.Error(err)
		}
	})
	return w
}

// Do sends a request and reads all of the answer.
func (w *Web) Do(t testing.TB, method, path, body string, header http.Header) (*http.Response, string) {
	t.Helper()
	r, err := http.NewRequestWithContext(context.Background(), method, w.URL+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header = header
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	if err := resp.Body.Close(); err != nil {
		t.Fatal(err)
	}
	return resp, string(text)
}
