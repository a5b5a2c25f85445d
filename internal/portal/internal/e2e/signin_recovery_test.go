package e2e_test

import (
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"golang.org/x/oauth2"

	"github.com/pemba-authz/pemba/internal/portal"
)

// moveTo saves the authenticator with an issuer, and checks how many users it will link again.
func (a *abroad) moveTo(i *issuer, secret string, want int) {
	a.Helper()
	var got struct {
		Authenticators []struct{ ID string }
		UsersToRelink  int
	}
	if err := json.Unmarshal([]byte(a.ada.get("/portal/v1/authenticators").body), &got); err != nil {
		a.Fatal(err)
	}
	saved := a.ada.must("/portal/v1/authenticators", asValue(a.T, claims{
		"id": got.Authenticators[0].ID, "name": "Elsewhere", "issuer": i.url, "clientId": clientID,
		"clientSecret": secret, "domains": []string{"acme.example"}, "enabled": true,
	}))
	if err := json.Unmarshal([]byte(saved.body), &got); err != nil || got.UsersToRelink != want {
		a.Errorf("want %d users to relink: %s (%v)", want, saved.body, err)
	}
	a.issuer = i
}

// admits checks whether a subject with a user's address signs in as that user.
func (a *abroad) admits(subject, name string, want bool) {
	a.Helper()
	address := name + "@acme.example"
	a.issuer.person(subject, address, true)
	b := a.browser()
	b.arrive(a.issuer.signIn(b.begin(address, ""), subject))
	if got := b.signedIn(); want && got != address || !want && got != "" {
		a.Errorf("%s with the address of %s is signed in as %q", subject, name, got)
	}
	a.pass(10 * time.Second) // visitors are counted
}

func TestIssuerChange(t *testing.T) {
	a := goAbroad(t)
	first := a.issuer
	before := "/portal/v1/users/" + a.person(a.ada, "before", "")
	after := "/portal/v1/users/" + a.person(a.ada, "after", "")
	a.person(a.ada, "away", "")
	for _, name := range []string{"eli", "before", "after", "away"} {
		a.admits(name, name, true)
	}
	a.moveTo(first, clientSecret, 0)
	a.ada.must(before+"/deactivate", "{}")

	a.moveTo(newIssuer(t, a.url+portal.CallbackPath), clientSecret, 3)
	a.admits("away", "eli", true) // the same subject is another person here
	a.admits("eli", "eli", false)
	a.admits("hire", "before", false)
	a.ada.must(after+"/deactivate", "{}")
	a.ada.must(after+"/activate", "{}")
	a.ada.must(before+"/activate", "{}")
	a.admits("hire", "before", false)
	a.admits("hire", "after", false)

	third := newIssuer(t, a.url+portal.CallbackPath)
	a.moveTo(third, clientSecret, 2)
	a.admits("hire", "before", false)
	a.ada.must(after+"/unlink", "{}")
	a.admits("rehire", "after", true)

	a.moveTo(first, clientSecret, 2)
	a.admits("hire", "away", false)
	a.admits("recreated", "eli", true)
	a.admits("eli", "eli", false)
	a.admits("away", "away", true)
	a.admits("before", "before", true) // releases the hold
	a.moveTo(third, clientSecret, 3)
	a.admits("before", "before", true)
}

// audited waits until the audit log has a text, and returns its sign-ins.
func (a *abroad) audited(text string) string {
	a.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(200 * time.Millisecond) {
		log := a.ada.get("/portal/v1/audit?action=session.begin").body
		if strings.Contains(log, text) {
			return log
		}
		if time.Now().After(deadline) {
			a.Fatalf("the audit log lacks %q: %s", text, log)
		}
	}
}

func TestFailedSignInIsExplained(t *testing.T) {
	a := goAbroad(t)
	a.admits("stranger", "stranger", false)
	a.audited("as stranger@acme.example")
	stranger := "/portal/v1/users/" + a.person(a.ada, "stranger", "")
	a.ada.must(stranger+"/deactivate", "{}")
	a.ada.must(stranger+"/erase", "{}")
	if log := a.audited("add the user"); strings.Contains(log, "stranger") {
		t.Errorf("the address was not erased: %s", log)
	}

	a.secrets = append(a.secrets, "typed-by-mistake", "free-text")
	for _, code := range []string{"access_denied", "free-text"} {
		b := a.browser()
		b.begin("typed-by-mistake@acme.example", "")
		_, state := b.attempt()
		query := url.Values{"state": {state}, "error": {code}, "error_description": {"free-text"}}
		a.refused(code, b, &url.URL{Path: portal.CallbackPath, RawQuery: query.Encode()}, "(access_denied)")
	}

	a.moveTo(a.issuer, "expired", 0)
	a.admits("p-eli", "eli", false)
	var log struct {
		Records []struct{ Target, Reason string }
	}
	if err := json.Unmarshal([]byte(a.audited("invalid_client")), &log); err != nil {
		t.Fatal(err)
	}
	if last := log.Records[0]; last.Target != "user:"+a.eli || !strings.Contains(last.Reason, "save a new secret") {
		t.Errorf("an expired secret is recorded as %+v", last)
	}
	back := a.issuer.signIn(a.browser().begin("eli@acme.example", ""), "p-eli")
	a.refused("another browser", a.browser(), back, "in one browser")
	a.browser().signIn("eli@acme.example", "Eli-counts-27-sheep")
	a.audited("must use single sign-on")
}

func TestReauthentication(t *testing.T) {
	a := goAbroad(t)
	a.subscribed()
	i := a.issuer
	i.person("p-ada", "ada@acme.example", true)
	id, secret := a.service(a.ada, nil)
	config := &oauth2.Config{
		ClientID: id, ClientSecret: secret, RedirectURL: serviceCallback, Scopes: []string{"openid"},
		Endpoint: oauth2.Endpoint{AuthURL: a.url + "/oidc/authorize", TokenURL: a.url + "/oidc/oauth/token"},
	}
	parameter := func(address, name string) string {
		u, err := url.Parse(address)
		if err != nil {
			t.Fatal(err)
		}
		return u.Query().Get(name)
	}
	ago := func(d time.Duration) any { return float64(a.clock.Now().Add(-d).Unix()) }
	for _, c := range []struct {
		demand, prompt, maxAge string
		authTime               any
		refused                bool
	}{
		{"", "", "", ago(time.Hour), false},
		{"", "", "", nil, false},
		{"&prompt=login", "login", "0", ago(2 * time.Minute), false},
		{"&prompt=login", "login", "0", nil, false},
		{"&prompt=login", "login", "0", ago(time.Hour), true},
		{"&prompt=select_account", "", "", ago(time.Hour), false},
		{"&max_age=1800", "", "1800", ago(20 * time.Minute), false},
		{"&max_age=1800", "", "1800", ago(time.Hour), true},
	} {
		a.pass(10 * time.Second) // visitors are counted
		b := a.browser()
		resume := parameter(b.follow(config.AuthCodeURL("s")+c.demand), "to")
		if c.demand != "" {
			i.on("/oauth/token", i.resigned(i.own(), claims{"auth_time": ago(time.Hour)}))
			b.arrive(i.signIn(b.begin("ada@acme.example", ""), "p-ada"))
			if to := b.follow(resume); parameter(to, "code") != "" {
				t.Fatalf("%+v: a sign-in without the demand satisfied it", c)
			}
		}
		asked := b.begin("ada@acme.example", resume)
		if parameter(asked, "prompt") != c.prompt || parameter(asked, "max_age") != c.maxAge {
			t.Errorf("%+v: the provider is asked %s", c, asked)
		}
		i.on("/oauth/token", i.resigned(i.own(), claims{"auth_time": c.authTime}))
		to := b.arrive(i.signIn(asked, "p-ada"))
		if c.refused {
			if parameter(to, "failed") == "" {
				t.Errorf("%+v: it leads to %s", c, to)
			}
			continue
		}
		if err := a.portal.Sweep(t.Context()); err != nil {
			t.Fatal(err)
		}
		token, err := config.Exchange(t.Context(), parameter(b.follow(to), "code"))
		if err != nil {
			t.Fatalf("%+v: %v", c, err)
		}
		signed, err := jwt.ParseSigned(token.Extra("id_token").(string), []jose.SignatureAlgorithm{jose.RS256})
		if err != nil {
			t.Fatal(err)
		}
		if c.authTime == nil {
			c.authTime = ago(0) // the start of the session
		}
		var said claims
		if err := signed.UnsafeClaimsWithoutVerification(&said); err != nil || said["auth_time"] != c.authTime {
			t.Errorf("%+v: auth_time is %v (%v)", c, said["auth_time"], err)
		}
	}
}

// wantFailure checks the reason for which the provider is shown as failing; "": it is not.
func (a *abroad) wantFailure(when, want string) {
	a.Helper()
	a.portal.FlushAudit(a.Context())
	var list struct {
		Authenticators []struct{ Failure struct{ Reason string } }
	}
	if err := json.Unmarshal([]byte(a.ada.get("/portal/v1/authenticators").body), &list); err != nil {
		a.Fatal(err)
	}
	if got := list.Authenticators[0].Failure.Reason; !strings.Contains(got, want) || (want == "" && got != "") {
		a.Errorf("%s: the failure is %q, want %q", when, got, want)
	}
}

func TestProviderHealth(t *testing.T) {
	a := goAbroad(t)
	invent := func(answer string) {
		b := a.browser()
		b.begin("eli@acme.example", "")
		_, state := b.attempt()
		a.refused(answer, b, &url.URL{Path: portal.CallbackPath, RawQuery: answer + "&state=" + state}, "")
	}
	for _, answer := range []string{"error=invalid_client", "error=server_error", "code=invented", "code=x&iss=other"} {
		invent(answer)
		a.wantFailure(answer, "")
	}
	a.admits("stranger", "stranger", false)
	a.wantFailure("an unknown user", "")

	a.moveTo(a.issuer, "expired", 0)
	a.admits("p-eli", "eli", false)
	invent("error=access_denied")
	a.ada = a.front.ada() // a sign-in with a password says nothing about the provider
	a.wantFailure("a wrong secret", "invalid_client")
	a.moveTo(a.issuer, clientSecret, 0)
	a.admits("p-eli", "eli", true)
	a.wantFailure("after the repair", "")

	a.issuer.server.Close()
	invent("code=any")
	a.wantFailure("an outage", "does not answer")
}

func TestRenameWithSecondUser(t *testing.T) {
	a := goAbroad(t)
	since := a.clock.Now().Format(`"linkedAt":"2006-01-02T15:04:05`)
	a.admits("p-eli", "eli", true)
	former := "/portal/v1/users/" + a.eli
	second := "/portal/v1/users/" + a.person(a.ada, "smith", "")
	a.issuer.person("p-eli", "smith@acme.example", true)
	b := a.browser()
	b.arrive(a.issuer.signIn(b.begin("smith@acme.example", ""), "p-eli"))
	if got := b.signedIn(); got != "eli@acme.example" {
		t.Errorf("while the linked user is active, %q is signed in", got)
	}
	a.ada.must(former+"/deactivate", "{}")
	a.admits("p-eli", "smith", false)
	a.audited("another user has its address")

	// The remedy that the reason gives.
	a.ada.must(second+"/deactivate", "{}")
	a.ada.must(second+"/erase", "{}")
	a.ada.send(http.MethodPatch, former, `{"email": "smith@acme.example"}`)
	a.ada.must(former+"/activate", "{}")
	a.admits("p-eli", "smith", true)
	if got := a.ada.get(former).body; !strings.Contains(got, `"Elsewhere"`) || !strings.Contains(got, since) {
		t.Errorf("want a link with %s: %s", since, got)
	}
}
