package idp

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/zitadel/oidc/v3/pkg/crypto"
	"github.com/zitadel/oidc/v3/pkg/op"

	"github.com/pemba-authz/pemba/internal/portal"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func guessedKey() op.Crypto { return op.NewAES256GCMCrypto([32]byte{}, "unused") }

// TestSignOut signs out in every way in which a service can ask for it.
func TestSignOut(t *testing.T) {
	p := newPlain(t)
	at, back := p.endpoint("end_session_endpoint"), "http://127.0.0.1:1/"
	ask := func(method string, form url.Values, cookie bool) *http.Response {
		address := at
		if method == http.MethodGet {
			address += "?" + form.Encode()
		}
		r, err := http.NewRequestWithContext(t.Context(), method, address, strings.NewReader(form.Encode()))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		if !cookie {
			r.Header.Set(withoutCookie, "1")
		}
		resp, _ := p.do(r)
		return resp
	}
	for n := range 32 {
		form, want := url.Values{}, "/sign-in?return_to="
		method, cookie := http.MethodGet, n&16 == 0
		if n&1 != 0 {
			method = http.MethodPost
		}
		if method == http.MethodGet && !cookie {
			continue // browsers send it
		}
		p.signIn(p.admin)
		_, tokens := p.claims()
		if n&2 != 0 {
			form.Set("id_token_hint", p.expired(tokens["id_token"].(string)))
		}
		if n&4 != 0 {
			form.Set("client_id", p.client)
		}
		if n&8 != 0 {
			form.Set("post_logout_redirect_uri", back)
			form.Set("state", "bye")
			if n&6 != 0 {
				want = back + "?state=bye"
			}
		}
		resp := ask(method, form, cookie)
		to := resp.Header.Get("Location")
		if resp.StatusCode == http.StatusSeeOther && strings.HasPrefix(to, Path+"/end_session?") { // a browser follows with its cookie
			if strings.Contains(to, "id_token") {
				t.Errorf("%s %v: the id token is in the address %s", method, form, to)
			}
			resp, _ = p.get(strings.TrimPrefix(to, Path), "")
			to = resp.Header.Get("Location")
		}
		name := fmt.Sprintf("%s, cookie %t, %v", method, cookie, form)
		if to != want {
			t.Errorf("%s: the browser was sent to %q with %d, want %q", name, to, resp.StatusCode, want)
		}
		if got := p.answer("prompt", "none"); got.Get("error") != "login_required" {
			t.Errorf("%s: they are still signed in: %v", name, got)
		}
	}

	// Nobody is sent where the service has not said that they may be.
	p.signIn(p.admin)
	_, tokens := p.claims()
	hint := tokens["id_token"].(string)
	for name, form := range map[string]url.Values{
		"another address":   {"client_id": {p.client}, "post_logout_redirect_uri": {"https://evil.example/"}},
		"another client":    {"client_id": {"acme.other"}, "id_token_hint": {hint}, "post_logout_redirect_uri": {back}},
		"no such client":    {"client_id": {"nobody"}, "post_logout_redirect_uri": {back}},
		"a forged id token": {"id_token_hint": {hint[:len(hint)-6] + "AAAAAA"}, "post_logout_redirect_uri": {back}},
	} {
		p.signIn(p.admin)
		resp := ask(http.MethodGet, form, true)
		if resp.StatusCode != http.StatusBadRequest || resp.Header.Get("Location") != "" {
			t.Errorf("%s: %d to %s", name, resp.StatusCode, resp.Header.Get("Location"))
		}
		if got := p.answer("prompt", "none"); got.Get("error") != "login_required" {
			t.Errorf("%s: they are still signed in: %v", name, got)
		}
	}
}

// TestBackchannel tells a service that the session of somebody has ended, and again
// until it takes it.
func TestBackchannel(t *testing.T) {
	p := newPlain(t)
	told := make(chan string, 10)
	var status atomic.Int32
	status.Store(http.StatusServiceUnavailable)
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(int(status.Load()))
		told <- r.PostFormValue("logout_token")
	}))
	t.Cleanup(service.Close)
	p.settings(func(r *portalv1.SaveClientRequest) { r.BackchannelLogoutUrl = service.URL + "/ended" })
	said, _ := p.claims()
	p.claims() // the same session again
	tell := func() {
		t.Helper()
		if err := p.provider.tell(t.Context(), portal.VisitPrefix); err != nil {
			t.Fatal(err)
		}
	}
	uses := p.uses.Load()
	tell()
	if p.uses.Load() != uses {
		t.Error("the scan counts as use of the session")
	}
	select {
	case token := <-told:
		t.Fatalf("it is told of a session that lasts: %s", token)
	default:
	}
	if err := p.signOut(t.Context(), callerOf(said)); err != nil {
		t.Fatal(err)
	}
	tell()
	<-told
	status.Store(http.StatusOK)
	p.pass(2 * time.Minute)
	tell()
	token := <-told
	verifier := oidc.NewVerifier(p.url+Path, oidc.NewRemoteKeySet(t.Context(), p.endpoint("jwks_uri")), &oidc.Config{ClientID: p.client, SkipExpiryCheck: true})
	if _, err := verifier.Verify(t.Context(), token); err != nil {
		t.Fatal(err)
	}
	var header, claims map[string]any
	if err := json.Unmarshal(part(t, token, 0), &header); err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(part(t, token, 1), &claims); err != nil {
		t.Fatal(err)
	}
	events, _ := claims["events"].(map[string]any)
	if header["typ"] != "logout+jwt" || claims["sid"] != said["sid"] || claims["sub"] != p.admin || claims["jti"] == nil || claims["nonce"] != nil || events["http://schemas.openid.net/event/backchannel-logout"] == nil {
		t.Errorf("the logout token is %v %v", header, claims)
	}
	if resp, _ := p.get("/userinfo", token); resp.StatusCode != http.StatusUnauthorized {
		t.Errorf("it opens userinfo: %d", resp.StatusCode)
	}
	p.eventually("the visit is forgotten", func() bool {
		for _, err := range p.provider.store.vault.All(t.Context(), portal.VisitPrefix) {
			return err != nil
		}
		return true
	})
}

// expired returns an id token as it would be if it had been given yesterday.
func (h *house) expired(token string) string {
	h.t.Helper()
	var said map[string]any
	if err := json.Unmarshal(part(h.t, token, 1), &said); err != nil {
		h.t.Fatal(err)
	}
	for _, name := range []string{"exp", "iat", "auth_time"} {
		said[name] = said[name].(float64) - 24*60*60
	}
	key, err := h.provider.store.signer(h.t.Context(), "RS256")
	if err != nil {
		h.t.Fatal(err)
	}
	signer, err := op.SignerFromKey(key)
	if err != nil {
		h.t.Fatal(err)
	}
	out, err := crypto.Sign(said, signer)
	if err != nil {
		h.t.Fatal(err)
	}
	return out
}

// callerOf is who an id token was given to.
func callerOf(claims map[string]any) *portal.Caller {
	return &portal.Caller{User: claims["sub"].(string), Company: "acme", Session: claims["sid"].(string)}
}

// eventually waits until something holds that happens by itself.
func (h *house) eventually(what string, holds func() bool) {
	h.t.Helper()
	end := time.Now().Add(10 * time.Second)
	for !holds() {
		if time.Now().After(end) {
			h.t.Fatalf("%s: it does not happen", what)
		}
		runtime.Gosched()
	}
}
