package server

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// TestIssuerClientRequiresTLS covers the URLs that an issuer names. The requests are canceled, so
// none is sent.
func TestIssuerClientRequiresTLS(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for _, c := range []struct {
		url            string
		allow, refused bool
	}{
		{url: "http://login.example.com/keys", refused: true},
		{url: "http://login.example.com/keys", allow: true},
		{url: "https://login.example.com/keys"},
		{url: "http://127.0.0.1:1/keys"},
	} {
		config := OIDCConfig{Issuer: "https://login.example.com", Audience: "pemba", AllowPlaintext: c.allow}
		if err := config.validate(true); err != nil {
			t.Fatal(err)
		}
		r := httptest.NewRequestWithContext(ctx, http.MethodGet, c.url, nil)
		r.RequestURI = ""
		_, err := config.Client.Do(r)
		if err == nil || strings.Contains(err.Error(), "--allow-plaintext") != c.refused {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
