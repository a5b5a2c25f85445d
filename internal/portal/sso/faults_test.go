package sso

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/pemba-authz/pemba/internal/lib/errtype"
)

func TestProviderFault(t *testing.T) {
	type answer struct {
		status int // 0: it hangs up
		code   string
	}
	client := answer{401, "invalid_client"}
	grant := answer{400, "invalid_grant"}
	request := answer{400, "invalid_request"}
	for _, c := range []struct {
		name         string
		first        answer // to the browser's code, with the secret in the header
		header, form answer // to all other requests
		fault        bool
	}{
		{"wrong secret", client, client, client, true},
		{"wrong secret, checked after the code", client, grant, grant, true},
		{"wrong secret, only in the header", client, client, request, true},
		{"outage", answer{503, ""}, answer{503, ""}, answer{503, ""}, true},
		{"unknown code", grant, grant, client, false},
		{"unknown code, secret only in the form", client, client, grant, false},
		{"unknown code, status 401", answer{401, "invalid_grant"}, grant, grant, false},
		{"unknown code, status 500", answer{500, ""}, request, request, false},
		{"unknown code, no answer", answer{}, answer{}, answer{}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Content-Type", "application/json")
				a := c.header
				switch {
				case r.Method == http.MethodGet:
					const metadata = `{"issuer": %[1]q, "authorization_endpoint": %[1]q, "token_endpoint": %[1]q, "jwks_uri": %[1]q}`
					_, _ = fmt.Fprintf(w, metadata, "http://"+r.Host)
					return
				case r.PostFormValue("client_secret") != "":
					a = c.form
				case r.PostFormValue("code") == "brought":
					a = c.first
				}
				if a.status == 0 {
					panic(http.ErrAbortHandler)
				}
				w.WriteHeader(a.status)
				_, _ = fmt.Fprintf(w, `{"error": %q}`, a.code)
			}))
			defer server.Close()
			provider := Provider{Issuer: server.URL, ClientID: "pemba", Secret: "secret"}
			_, err := New(Config{Loopback: true}).Finish(t.Context(), provider, NewAttempt(), "brought")
			if fault := errtype.Is[*ProviderFault](err); fault != c.fault || !errors.Is(err, ErrRefused) {
				t.Errorf("got %v, provider's fault: %t", err, fault)
			}
		})
	}
}
