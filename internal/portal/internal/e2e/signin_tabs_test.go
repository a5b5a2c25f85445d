package e2e_test

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"
)

func TestParallelSignIns(t *testing.T) {
	a := goAbroad(t)
	b := a.browser()
	var answers []*url.URL
	for i := range 12 {
		answers = append(answers, a.issuer.signIn(b.begin("eli@acme.example", fmt.Sprint("/console/", i)), "p-eli"))
		a.pass(10 * time.Second) // visitors are counted
	}
	if len(b.cookies) != 10 {
		t.Errorf("want the cookies of ten attempts: %v", b.cookies)
	}
	a.refused("an attempt whose cookie was displaced", b, answers[1], "")
	sessions := map[string]bool{}
	for _, i := range []int{2, 11, 5} {
		if to := b.arrive(answers[i]); to != fmt.Sprint("/console/", i) || b.signedIn() != "eli@acme.example" {
			t.Errorf("tab %d leads to %s", i, to)
		}
		sessions[b.cookies[sessionCookie]] = true
	}
	if len(sessions) != 1 {
		t.Errorf("the tabs have %d sessions, want one", len(sessions))
	}

	a.pass(time.Minute)
	a.issuer.person("p-ada", "ada@acme.example", true)
	other := a.issuer.signIn(b.begin("ada@acme.example", ""), "p-ada")
	b.arrive(a.issuer.signIn(b.begin("eli@acme.example", ""), "p-eli"))
	if sessions[b.cookies[sessionCookie]] {
		t.Error("a later sign-in did not start a new session")
	}
	b.arrive(other)
	if got := b.signedIn(); got != "ada@acme.example" {
		t.Errorf("another user's tab is signed in as %q", got)
	}
}

func TestStaleSignIn(t *testing.T) {
	a := goAbroad(t)
	a.subscribed()
	client, _ := a.service(a.ada, nil)
	b := a.browser()
	resume := b.resumePath(client, "")
	page := b.get("/portal/v1/first-run?returnTo=" + url.QueryEscape(resume))
	if page.field("clientName") != "Modeler" || page.field("companyName") == "" {
		t.Errorf("the sign-in page gets %s", page.body)
	}
	back := a.issuer.signIn(b.begin("eli@acme.example", resume), "p-eli")
	a.pass(11 * time.Minute)
	if to := b.arrive(back); b.signedIn() != "" || !strings.HasSuffix(to, url.QueryEscape(resume)) {
		t.Errorf("a late answer leads to %s", to)
	}
	a.pass(5 * time.Minute)
	back = a.issuer.signIn(b.begin("eli@acme.example", resume), "p-eli")
	if to := b.follow(b.arrive(back)); to != "/console/?expired=sign-in" {
		t.Errorf("an expired request leads to %s", to)
	}
}
