package mail

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
)

func permanent(err error) bool {
	var p interface{ Permanent() bool }
	return errors.As(err, &p) && p.Permanent()
}

// TestAddresses sends to addresses beyond ASCII as the RFCs have it: every server knows a
// domain, and only some what stands before the @.
func TestAddresses(t *testing.T) {
	const offers = "250-mail.example\n250-8BITMIME\n250 SMTPUTF8"
	for _, c := range []struct {
		to, hello   string
		mail, rcpt  string // what the server is told
		unreachable bool
	}{
		{recipient, offers, "MAIL FROM:<portal@pemba.example> BODY=8BITMIME", "RCPT TO:<" + recipient + ">", false},
		{"bea@bücher.example", "", "MAIL FROM:<portal@pemba.example> BODY=8BITMIME", "RCPT TO:<bea@xn--bcher-kva.example>", false},
		{"jörg@bücher.example", offers, "MAIL FROM:<portal@pemba.example> BODY=8BITMIME SMTPUTF8", "RCPT TO:<jörg@xn--bcher-kva.example>", false},
		{"jörg@acme.example", "", "", "", true},
	} {
		t.Run(c.to, func(t *testing.T) {
			answers := map[string]string{}
			if c.hello != "" {
				answers["EHLO"] = c.hello
			}
			s, sender := serve(t, Config{Security: Plain}, answers)
			err := sender.Send(t.Context(), c.to, subject, text)
			s.closed()
			if c.unreachable {
				if !permanent(err) || !strings.Contains(err.Error(), "SMTPUTF8") || strings.Contains(strings.Join(s.commands, "\n"), "RCPT") {
					t.Errorf("%v, after %q", err, s.commands)
				}
				return
			}
			if err != nil || !slices.Contains(s.commands, c.mail) || !slices.Contains(s.commands, c.rcpt) {
				t.Errorf("%v; it said %q, want %q and %q", err, s.commands, c.mail, c.rcpt)
			}
		})
	}
}

// TestHello introduces itself by a name with a domain, as servers demand it.
func TestHello(t *testing.T) {
	for host, want := range map[string]string{"pemba-0": "pemba.example", "": "pemba.example", "node.acme.example.": "node.acme.example"} {
		if got := helloName(host, "pemba.example"); got != want {
			t.Errorf("%q: %s, want %s", host, got, want)
		}
	}
	s, sender := serve(t, Config{Security: Plain, Name: "portal.acme.example"}, nil)
	if err := sender.Send(t.Context(), recipient, subject, text); err != nil {
		t.Fatal(err)
	}
	s.closed()
	if s.commands[0] != "EHLO portal.acme.example" {
		t.Errorf("it said %q", s.commands)
	}
	if _, err := New(Config{Addr: "mail.example:25", From: "a@b.example", Name: "two words"}); err == nil || !strings.Contains(err.Error(), "not a host name") {
		t.Errorf("a name of two words: %v", err)
	}
}

// TestOAuth proves who sends by a token, which is asked for once while it is good.
func TestOAuth(t *testing.T) {
	for name, refresh := range map[string]string{"by itself": "", "for a person": "refresh-1"} {
		t.Run(name, func(t *testing.T) {
			asked := 0
			issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				asked++
				want := map[string]string{"": "client_credentials", "refresh-1": "refresh_token"}[refresh]
				if err := r.ParseForm(); err != nil || r.Form.Get("grant_type") != want || r.Form.Get("refresh_token") != refresh {
					t.Errorf("the request is %v, %v", r.Form, err)
				}
				w.Header().Set("Content-Type", "application/json")
				if err := json.NewEncoder(w).Encode(map[string]any{"access_token": "token-1", "token_type": "Bearer", "expires_in": 3600}); err != nil {
					t.Error(err)
				}
			}))
			defer issuer.Close()
			hello := map[string]string{"EHLO": "250-mail.example\n250-STARTTLS\n250 AUTH LOGIN XOAUTH2"}
			o := &OAuth{TokenURL: issuer.URL, ClientID: "pemba", ClientSecret: "secret", Scopes: []string{"mail"}, RefreshToken: refresh}
			var kept *tokens
			for range 2 {
				s, sender := serve(t, Config{User: "portal@pemba.example", OAuth: o}, hello)
				if kept != nil {
					sender.tokens = kept
				}
				kept = sender.tokens
				if err := sender.Send(t.Context(), recipient, subject, text); err != nil {
					t.Fatal(err)
				}
				s.closed()
				proof := "AUTH XOAUTH2 " + base64.StdEncoding.EncodeToString([]byte("user=portal@pemba.example\x01auth=Bearer token-1\x01\x01"))
				if !slices.Contains(s.commands, proof) {
					t.Errorf("it said %q", s.commands)
				}
			}
			if asked == 0 || asked > 2 { // the library tries two ways to show the secret
				t.Errorf("a token was asked for %d times", asked)
			}
		})
	}
	if _, err := New(Config{Addr: "mail.example:25", From: "a@b.example", OAuth: &OAuth{}}); err == nil || !strings.Contains(err.Error(), "client id") || !strings.Contains(err.Error(), "sending mailbox") {
		t.Errorf("OAuth without anything: %v", err)
	}
}
