package e2e_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/portal/internal/portaltest"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

const (
	serviceCallback = "http://127.0.0.1:9/callback"
	serviceBye      = "http://127.0.0.1:9/bye"
)

// subscribed gives acme the Modeler.
func (f *front) subscribed() {
	f.Helper()
	operators := portaltest.Operators(f.portal)
	ctx := portal.WithCaller(f.Context(), &portal.Caller{Operator: "ops", Admin: true})
	if _, err := operators.CreateSubscription(ctx, &portalv1.CreateSubscriptionRequest{CompanyId: "acme", Service: portalv1.Service_SERVICE_MODELER, Licences: 5, OwnerEmail: "ada@acme.example"}); err != nil {
		f.Fatal(err)
	}
}

// service registers the portal of a service. A public one has no secret.
func (f *front) service(ada *browser, more map[string]any) (id, secret string) {
	f.Helper()
	r := map[string]any{"name": "Modeler", "service": "SERVICE_MODELER", "redirectUrls": []string{serviceCallback}, "logoutUrls": []string{serviceBye}}
	for name, value := range more {
		r[name] = value
	}
	a := ada.must("/portal/v1/clients", asValue(f.T, r))
	var made struct{ Client struct{ ID string } }
	if err := json.Unmarshal([]byte(a.body), &made); err != nil {
		f.Fatal(err)
	}
	if secret := a.field("secret"); secret != "" {
		f.secrets = append(f.secrets, secret)
	}
	return made.Client.ID, a.field("secret")
}

// follow goes to an address as a browser does, until it leaves the server or comes to a
// page for people.
func (b *browser) follow(address string) string {
	b.Helper()
	for range 10 {
		path, ok := strings.CutPrefix(address, b.url)
		if !ok && !strings.HasPrefix(address, "/") || strings.HasPrefix(address, "/console/") {
			return address
		} else if !ok {
			path = address
		}
		a, header := b.send(http.MethodGet, path, "")
		if address = header.Get("Location"); address == "" {
			b.Fatalf("%s: %d %s", path, a.status, a.body)
		}
	}
	b.Fatal("it goes round in circles")
	return ""
}

// TestService signs in to a service, refreshes and signs out with go-oidc. The service
// is told of the end, no matter who brings it about.
func TestService(t *testing.T) {
	f := open(t, true)
	f.subscribed()
	told := make(chan string, 10)
	listener := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { told <- r.PostFormValue("logout_token") }))
	t.Cleanup(listener.Close)
	ada := f.ada()
	id, secret := f.service(ada, map[string]any{"backchannelLogoutUrl": listener.URL})
	ctx := oidc.ClientContext(t.Context(), &http.Client{Timeout: time.Minute})
	provider, err := oidc.NewProvider(ctx, f.url+"/oidc")
	if err != nil {
		t.Fatal(err)
	}
	config := &oauth2.Config{ClientID: id, ClientSecret: secret, RedirectURL: serviceCallback, Endpoint: provider.Endpoint(), Scopes: []string{"openid", "profile", "email", "offline_access"}}
	enter := func(b *browser) *oauth2.Token {
		t.Helper()
		back, err := url.Parse(b.follow(config.AuthCodeURL("s")))
		if err != nil {
			t.Fatal(err)
		}
		token, err := config.Exchange(ctx, back.Query().Get("code"))
		if err != nil {
			t.Fatalf("%s: %v", back, err)
		}
		return token
	}
	token := enter(ada)
	said, err := provider.Verifier(&oidc.Config{ClientID: id}).Verify(ctx, token.Extra("id_token").(string))
	if err != nil {
		t.Fatal(err)
	}
	refreshed, err := config.TokenSource(ctx, &oauth2.Token{RefreshToken: token.RefreshToken}).Token()
	if err != nil {
		t.Fatal(err)
	}
	var meta struct {
		End string `json:"end_session_endpoint"`
	}
	if err := provider.Claims(&meta); err != nil {
		t.Fatal(err)
	}
	if to := ada.follow(meta.End + "?" + url.Values{"client_id": {id}, "post_logout_redirect_uri": {serviceBye}}.Encode()); to != serviceBye || ada.signedIn() != "" {
		t.Errorf("after signing out it leads to %s, and %q is signed in", to, ada.signedIn())
	}
	if _, err := config.TokenSource(ctx, &oauth2.Token{RefreshToken: refreshed.RefreshToken}).Token(); err == nil {
		t.Error("the refresh token outlives the session")
	}
	ended := func(what string) {
		t.Helper()
		select {
		case text := <-told:
			token, err := provider.Verifier(&oidc.Config{ClientID: id}).Verify(ctx, text)
			if err != nil || token.Subject != said.Subject {
				t.Errorf("%s: the service is told of %v (%v)", what, token, err)
			}
		case <-time.After(time.Minute):
			t.Errorf("%s: the service is not told", what)
		}
	}
	ended("signed out by the service")
	again := f.ada()
	enter(again)
	again.must("/portal/v1/session/end", "{}")
	ended("signed out in the portal")
}

// TestServicePages has pages of a service without a server of its own call the portal
// with their token, and nobody else's pages.
func TestServicePages(t *testing.T) {
	f := open(t, true)
	f.subscribed()
	ada := f.ada()
	id, _ := f.service(ada, map[string]any{"public": true})
	verifier := oauth2.GenerateVerifier()
	config := &oauth2.Config{ClientID: id, RedirectURL: serviceCallback, Endpoint: oauth2.Endpoint{AuthURL: f.url + "/oidc/authorize", TokenURL: f.url + "/oidc/oauth/token", AuthStyle: oauth2.AuthStyleInParams}, Scopes: []string{"openid"}}
	back, err := url.Parse(ada.follow(config.AuthCodeURL("s", oauth2.S256ChallengeOption(verifier))))
	if err != nil {
		t.Fatal(err)
	}
	token, err := config.Exchange(t.Context(), back.Query().Get("code"), oauth2.VerifierOption(verifier))
	if err != nil {
		t.Fatal(err)
	}
	const own, other = "http://127.0.0.1:9", "https://evil.example"
	ask := func(method, path, origin, bearer string) (*http.Response, string) {
		t.Helper()
		b := f.browser()
		b.header = http.Header{"Origin": {origin}, "Sec-Fetch-Site": {"cross-site"}}
		if bearer != "" {
			b.header.Set("Authorization", "Bearer "+bearer)
		} else {
			b.header.Set("Access-Control-Request-Method", http.MethodPost)
			b.header.Set("Access-Control-Request-Headers", "authorization,content-type")
		}
		a, header := b.send(method, path, "")
		return &http.Response{StatusCode: a.status, Header: header}, header.Get("Access-Control-Allow-Origin")
	}
	const path = "/portal/v1/me"
	if resp, allowed := ask(http.MethodOptions, "/portal/v1/workspaces", own, ""); resp.StatusCode/100 != 2 || allowed == "" || !strings.Contains(strings.ToLower(resp.Header.Get("Access-Control-Allow-Headers")), "authorization") {
		t.Errorf("the question before: %d %v", resp.StatusCode, resp.Header)
	}
	if resp, allowed := ask(http.MethodGet, path, own, token.AccessToken); resp.StatusCode != http.StatusOK || allowed != own && allowed != "*" || resp.Header.Get("Access-Control-Allow-Credentials") != "" {
		t.Errorf("its own page: %d %v", resp.StatusCode, resp.Header)
	}
	if _, allowed := ask(http.MethodGet, path, other, token.AccessToken); allowed != "" {
		t.Errorf("another page with the token reads the answer: %s", allowed)
	}
	if _, allowed := ask(http.MethodGet, path, own, ada.cookies[sessionCookie]); allowed != "" {
		t.Errorf("a page with the token of a session reads the answer: %s", allowed)
	}
	for _, path := range []string{"/oidc/.well-known/openid-configuration", "/oidc/keys", "/oidc/userinfo"} {
		if resp, allowed := ask(http.MethodGet, path, other, token.AccessToken); resp.StatusCode != http.StatusOK || allowed != "*" || resp.Header.Get("Access-Control-Allow-Credentials") != "" {
			t.Errorf("%s: %d %v", path, resp.StatusCode, resp.Header)
		}
	}
}

// TestServiceClients signs in to services with the clients of the npm registry.
func TestServiceClients(t *testing.T) {
	run := servertest.NodeProgram(t, "oidc")
	f := open(t, true)
	f.subscribed()
	ada := f.ada()
	id, secret := f.service(ada, nil)
	browser, _ := f.service(ada, map[string]any{"public": true, "name": "Pages"})
	run("node", "client.mjs", f.url, "ada@acme.example", adasPassword, id, secret, browser)
}
