package e2e_test

import (
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/pquerna/otp/totp"
	"golang.org/x/oauth2"
)

// clone returns a browser that keeps the present session, as a service does.
func (b *browser) clone() *browser {
	c := b.browser()
	c.cookies[sessionCookie] = b.cookies[sessionCookie]
	return c
}

func (b *browser) signOut() {
	b.Helper()
	b.must("/portal/v1/session/end", "{}")
}

func (b *browser) signInWithKey() {
	b.Helper()
	b.must("/portal/v1/session/key", asJSON(b.T, "key", operatorKey))
}

// hasSession reports whether the cookie is valid, for a user or a key.
func (b *browser) hasSession() bool { return b.get("/portal/v1/me").status == http.StatusOK }

// authorizePath starts a client's request.
func authorizePath(client, parameters string) string {
	query := url.Values{"client_id": {client}, "redirect_uri": {serviceCallback}, "response_type": {"code"}, "scope": {"openid"}}
	return "/oidc/authorize?" + query.Encode() + parameters
}

// idToken signs in to a service with the browser's session.
func (b *browser) idToken(client, secret string) string {
	b.Helper()
	back, err := url.Parse(b.follow(authorizePath(client, "")))
	if err != nil {
		b.Fatal(err)
	}
	config := &oauth2.Config{ClientID: client, ClientSecret: secret, RedirectURL: serviceCallback, Endpoint: oauth2.Endpoint{TokenURL: b.url + "/oidc/oauth/token"}}
	token, err := config.Exchange(b.Context(), back.Query().Get("code"))
	if err != nil {
		b.Fatal(err)
	}
	return token.Extra("id_token").(string)
}

// enrolApp adds an authenticator app to the account of the browser's user, and returns a recovery code.
func (b *browser) enrolApp(password string) string {
	b.Helper()
	secret := b.must("/portal/v1/me/factors/begin", asJSON(b.T, "kind", "code", "password", password)).field("secret")
	code, err := totp.GenerateCode(secret, b.clock.Now())
	if err != nil {
		b.Fatal(err)
	}
	var made struct{ RecoveryCodes []string }
	if err := json.Unmarshal([]byte(b.must("/portal/v1/me/factors", asJSON(b.T, "code", code)).body), &made); err != nil {
		b.Fatal(err)
	}
	return made.RecoveryCodes[0]
}

func (b *browser) setPolicy(name string, value any) {
	b.Helper()
	var stored struct {
		Policies map[string]any `json:"policies"`
	}
	if err := json.Unmarshal([]byte(b.get("/portal/v1/policies").body), &stored); err != nil {
		b.Fatal(err)
	}
	stored.Policies[name] = value
	if a, _ := b.send(http.MethodPut, "/portal/v1/policies", asValue(b.T, stored)); a.status != http.StatusOK {
		b.Fatalf("setting %s: %d %s", name, a.status, a.body)
	}
}

func TestSignInEndsOnlyOtherPeoplesSessions(t *testing.T) {
	f := open(t, true)
	elsewhere := f.ada()
	b := f.ada()
	replaced := map[string]*browser{}
	const samePerson, anotherPerson = true, false
	replace := func(by string, stays bool, signIn func()) {
		t.Helper()
		old := b.clone()
		replaced[by] = old
		f.pass(time.Minute) // visitors are counted
		signIn()
		if b.cookies[sessionCookie] == old.cookies[sessionCookie] || old.hasSession() != stays {
			t.Errorf("%s: want a new cookie, and the old session to stay: %t", by, stays)
		}
	}
	byPassword := func() { b.signIn("ada@acme.example", adasPassword) }
	replace("a password", samePerson, byPassword)
	replace("a key", anotherPerson, b.signInWithKey)
	replace("the same key", samePerson, b.signInWithKey)
	replace("a password after a key", anotherPerson, byPassword)
	replace("an invitation", anotherPerson, func() {
		elsewhere.must("/portal/v1/users", asJSON(t, "email", "bea@acme.example", "givenName", "Bea"))
		b.redeem(f.link("bea@acme.example"), beasPassword)
	})
	replace("a reset", anotherPerson, func() {
		f.person(elsewhere, "cy", beasPassword)
		f.pass(6 * time.Minute) // since the last link
		b.must("/portal/v1/links/request", asJSON(t, "email", "cy@acme.example"))
		b.redeem(f.link("cy@acme.example"), beasPassword)
	})
	replace("a second factor", samePerson, func() {
		code := b.enrolApp(beasPassword)
		var first struct{ SecondFactor struct{ Ticket string } }
		if err := json.Unmarshal([]byte(b.signIn("cy@acme.example", beasPassword).body), &first); err != nil {
			t.Fatal(err)
		}
		b.must("/portal/v1/session/second", asJSON(t, "ticket", first.SecondFactor.Ticket, "code", code))
	})
	f.portal.FlushAudit(t.Context())
	if log := elsewhere.get("/portal/v1/audit").body; strings.Count(log, "was signed out by another user of the same browser") != 3 {
		t.Errorf("want records for ada, twice, and for bea: %s", log)
	}
	b.signOut()
	for by, old := range replaced {
		if old.hasSession() {
			t.Errorf("the session that %s replaced is still valid", by)
		}
	}
	if !elsewhere.hasSession() {
		t.Error("another browser was signed out")
	}
}

func TestSignOutAfterReauthentication(t *testing.T) {
	a := goAbroad(t)
	a.subscribed()
	client, _ := a.service(a.ada, nil)
	b := a.browser()
	b.arrive(a.issuer.signIn(b.begin("eli@acme.example", ""), "p-eli"))
	first := b.clone()
	a.pass(time.Minute)
	b.arrive(a.issuer.signIn(b.begin("eli@acme.example", b.resumePath(client, "&prompt=login")), "p-eli"))
	if b.cookies[sessionCookie] == first.cookies[sessionCookie] || !first.hasSession() {
		t.Fatal("want a new cookie, and the old session to stay")
	}
	b.signOut()
	if first.hasSession() {
		t.Error("the replaced session is still valid")
	}
}

func TestEveryEndReachesReplacedSessions(t *testing.T) {
	f := open(t, true)
	f.subscribed()
	ada := f.ada()
	client, secret := f.service(ada, nil)
	f.person(ada, "bea", beasPassword)
	// idle lets the cookie's session time out, while a service uses the first.
	idle := func(b, first *browser) {
		b.signIn("ada@acme.example", adasPassword)
		for range 2 {
			f.pass(40 * time.Minute)
			first.hasSession()
			ada.hasSession()
		}
		if b.hasSession() || !first.hasSession() {
			t.Fatal("want only the first session to be valid")
		}
	}
	for name, end := range map[string]func(b, first *browser){
		"end_session with a key's session": func(b, _ *browser) {
			b.signInWithKey()
			b.follow("/oidc/end_session")
		},
		"end_session with a replaced session's hint, and no cookie": func(b, _ *browser) {
			hint := b.idToken(client, secret)
			b.signIn("ada@acme.example", adasPassword)
			f.browser().follow("/oidc/end_session?id_token_hint=" + hint)
		},
		"end_session when idle": func(b, first *browser) {
			idle(b, first)
			b.follow("/oidc/end_session")
		},
		"sign-out when idle": func(b, first *browser) {
			idle(b, first)
			b.signOut()
		},
		"sign-in when idle, and sign-out": func(b, first *browser) {
			idle(b, first)
			b.signIn("ada@acme.example", adasPassword)
			b.signOut()
		},
		"another user signs in when idle": func(b, first *browser) {
			idle(b, first)
			b.clone().signIn("bea@acme.example", beasPassword)
		},
		"the user ends the session from another browser": func(b, _ *browser) {
			b.signIn("ada@acme.example", adasPassword)
			var list struct {
				Sessions []struct {
					ID      string
					Current bool
				}
			}
			if err := json.Unmarshal([]byte(b.get("/portal/v1/me/sessions").body), &list); err != nil {
				t.Fatal(err)
			}
			for _, s := range list.Sessions {
				if s.Current {
					ada.must("/portal/v1/me/sessions/end", asJSON(t, "id", s.ID))
				}
			}
		},
	} {
		f.pass(time.Minute)
		b := f.ada()
		first := b.clone()
		end(b, first)
		if first.hasSession() || b.hasSession() {
			t.Errorf("%s: a session of the browser is still valid", name)
		}
	}
}

func TestReplacedSessionsAreCountedOnce(t *testing.T) {
	f := open(t, true)
	b := f.ada()
	b.signIn("ada@acme.example", adasPassword)
	other := f.ada()
	const next = "Another-one-for-27-sheep"
	other.must("/portal/v1/me/password", asJSON(t, "present", adasPassword, "password", next))
	other.must("/portal/v1/me/password", asJSON(t, "present", next, "password", adasPassword))
	if log := other.get("/portal/v1/audit").body; strings.Count(log, "ended 0 sessions") != 1 {
		t.Errorf("want the second change to end no session: %s", log)
	}
}

func TestSignOutAfterEarlierSessionExpired(t *testing.T) {
	f := open(t, true)
	b := f.browser()
	b.signInWithKey()
	f.pass(11*time.Hour + 30*time.Minute)
	b.signInWithKey()
	second := b.clone()
	b.signInWithKey()
	f.pass(40 * time.Minute)
	if err := f.portal.Sessions().Sweep(t.Context()); err != nil || !second.hasSession() {
		t.Fatalf("want the second session to outlive the sweep: %v", err)
	}
	b.signOut()
	if second.hasSession() {
		t.Error("the replaced session is still valid")
	}
}

func TestReplacedSessionDoesNotOutliveCookie(t *testing.T) {
	f := open(t, true)
	f.ada().setPolicy("sessionHours", 24)
	b := f.ada()
	first := b.clone()
	b.setPolicy("sessionHours", 12)
	b.signIn("ada@acme.example", adasPassword)
	if first.hasSession() {
		t.Error("the replaced session would stay after the browser drops its cookie")
	}
}

func TestManyReplacements(t *testing.T) {
	f := open(t, true)
	b := f.browser()
	var all []*browser
	for range 102 {
		f.pass(10 * time.Second) // visitors are counted
		b.signInWithKey()
		all = append(all, b.clone())
	}
	if all[0].hasSession() || !all[1].hasSession() {
		t.Error("want only the session beyond the latest 100 replaced ones to end")
	}
	b.signOut()
	for i, old := range all {
		if old.hasSession() {
			t.Errorf("session %d is still valid", i)
		}
	}
}

// The command line signs in and out for some commands, while it holds a token.
func TestProgramKeepsItsToken(t *testing.T) {
	f := open(t, true)
	ada := f.ada()
	machine := ada.must("/portal/v1/me/tokens", asJSON(t, "name", "script")).field("token")
	for _, token := range []string{machine, ada.cookies[sessionCookie]} {
		program := f.browser()
		program.header = http.Header{"Authorization": {"Bearer " + token}}
		program.signInWithKey()
		program.clone().signOut()
		clear(program.cookies)
		if !program.hasSession() {
			t.Errorf("the token %.14s… has ended", token)
		}
	}
}

// resumePath starts a client's request that needs a sign-in, and returns where the sign-in resumes it.
func (b *browser) resumePath(client, parameters string) string {
	b.Helper()
	page, err := url.Parse(b.follow(authorizePath(client, parameters)))
	if err != nil || page.Query().Get("to") == "" {
		b.Fatalf("%q leads to %s, want the sign-in page: %v", parameters, page, err)
	}
	return page.Query().Get("to")
}

func TestSignInPageContinuesOnlyWithSufficientSession(t *testing.T) {
	f := open(t, true)
	f.subscribed()
	ada := f.ada()
	client, secret := f.service(ada, nil)
	f.person(ada, "bea", beasPassword)
	bea := f.browser()
	bea.signIn("bea@acme.example", beasPassword)
	operator := f.browser()
	operator.signInWithKey()
	f.pass(2 * time.Minute)
	expect := func(name string, b *browser, resume string, want bool) {
		t.Helper()
		a := b.get(strings.Replace(resume, "?", "/ready?", 1))
		var got struct{ Ready bool }
		if err := json.Unmarshal([]byte(a.body), &got); err != nil || got.Ready != want {
			t.Errorf("%s: %d %s, want ready: %t", name, a.status, a.body, want)
		}
		if got.Ready && strings.HasPrefix(b.follow(resume), "/console/sign-in") {
			t.Errorf("%s: continuing leads back to the sign-in page", name)
		}
	}
	request := func(parameters string) string { return f.browser().resumePath(client, parameters) }
	expect("a session", ada, request(""), true)
	expect("no session", f.browser(), request(""), false)
	expect("a key's session", operator, request(""), false)
	expect("no access to the service", bea, request(""), false)
	expect("a recent session", ada, request("&max_age=600"), true)
	expect("an old session", ada, request("&max_age=60"), false)
	expect("prompt=select_account", ada, request("&prompt=select_account"), false)
	expect("an expired request", ada, "/oidc/continue?request=gone", true)
	expect("an expired request, and no session", f.browser(), "/oidc/continue?request=gone", false)

	demand := request("&prompt=login")
	f.pass(time.Second)
	expect("prompt=login, and a later sign-in in another tab", f.ada(), demand, false)

	ada.must("/portal/v1/subscriptions/acme-modeler/users", `{"members": [{"user": "`+bea.userID()+`"}], "role": "user"}`)
	hint := "&id_token_hint=" + bea.idToken(client, secret)
	expect("the hinted user", bea, request(hint), true)
	expect("another user than the hinted one", ada, request(hint), false)

	ada.setPolicy("secondFactor", true)
	expect("no second factor", bea, request(""), false)
}

func (b *browser) userID() string {
	b.Helper()
	var me struct{ Person struct{ ID string } }
	if err := json.Unmarshal([]byte(b.get("/portal/v1/me").body), &me); err != nil {
		b.Fatal(err)
	}
	return me.Person.ID
}
