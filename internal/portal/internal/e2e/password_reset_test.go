package e2e_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pquerna/otp/totp"

	"github.com/pemba-authz/pemba/internal/portal"
)

const resetPassword = "a-password-set-by-a-reset"

func resetPath(id string) string { return "/portal/v1/users/" + id + "/reset-password" }

// id returns the id of the user who is signed in.
func (b *browser) id() string {
	b.Helper()
	var me struct{ Person struct{ ID string } }
	if err := json.Unmarshal([]byte(b.get("/portal/v1/me").body), &me); err != nil {
		b.Fatal(err)
	}
	return me.Person.ID
}

// refuses posts what has to fail for a reason.
func (b *browser) refuses(path, body, reason string) {
	b.Helper()
	if got := b.post(path, body); got.status == http.StatusOK || !strings.Contains(got.field("message"), reason) {
		b.Errorf("POST %s: %v, and not %q", path, got, reason)
	}
}

// TestResetWithoutMail has an administrator pass on the links. The front looks for them in the log.
func TestResetWithoutMail(t *testing.T) {
	f := open(t, false)
	ada := f.ada()
	invitation := linkIn(ada.must("/portal/v1/users", asJSON(t, "email", "bea@acme.example", "givenName", "Bea")).field("link"))
	f.pass(10 * time.Minute)
	for _, email := range []string{"bea@acme.example", "nobody@acme.example"} {
		f.browser().refuses("/portal/v1/links/request", asJSON(t, "email", email), "ask an administrator")
	}
	bea := f.browser()
	bea.redeem(invitation, beasPassword)
	id := bea.id()

	bea.refuses(resetPath(ada.id()), "{}", "edit_user")
	ada.refuses(resetPath(ada.id()), "{}", "your own password")
	script := f.bearer(ada.must("/portal/v1/me/tokens", asJSON(t, "name", "script")).field("token"))
	script.refuses(resetPath(id), "{}", "a machine token")
	link := linkIn(ada.must(resetPath(id), "{}").field("link"))
	f.reasons = append(f.reasons, "was shown a password reset link for Bea")
	if bea.signedIn() == "" {
		t.Error("an unused link has ended a session")
	}
	next := f.browser()
	next.redeem(link, resetPassword)
	if next.signedIn() != "bea@acme.example" || bea.signedIn() != "" {
		t.Errorf("the link signs in %q, and the earlier session is that of %q", next.signedIn(), bea.signedIn())
	}

	f.setOperator("bea@acme.example", "observer")
	ada.refuses(resetPath(id), "{}", "ask an operator")
}

// TestResetByMail mails an administrator's link to the user, and shows it to nobody else.
func TestResetByMail(t *testing.T) {
	f := open(t, true)
	ada := f.ada()
	id := f.person(ada, "bea", beasPassword)
	script := f.bearer(ada.must("/portal/v1/me/tokens", asJSON(t, "name", "script")).field("token"))
	if link := script.must(resetPath(id), "{}").field("link"); link != "" {
		t.Errorf("the administrator sees %s", link)
	}
	f.browser().redeem(f.link("bea@acme.example"), resetPassword)
}

// TestResetWithSingleSignOn gives a reset link only to an administrator with a second factor.
func TestResetWithSingleSignOn(t *testing.T) {
	a := goAbroad(t)
	a.ada.refuses(resetPath(a.eli), "{}", "uses single sign-on")
	a.ada.refuses(resetPath(a.ada.id()), "{}", "no second factor")
	a.person(a.ada, "out@other.example", "")
	a.pass(10 * time.Minute)
	for _, email := range []string{"eli@acme.example", "ada@acme.example", "out@other.example"} {
		a.browser().must("/portal/v1/links/request", asJSON(t, "email", email))
	}
	a.link("out@other.example") // and none to the others before

	secret := a.ada.must("/portal/v1/me/factors/begin", asJSON(t, "kind", "code", "password", adasPassword)).field("secret")
	code, err := totp.GenerateCode(secret, a.clock.Now())
	if err != nil {
		t.Fatal(err)
	}
	a.ada.must("/portal/v1/me/factors", asJSON(t, "code", code))
	a.mail("ada@acme.example") // the notice of her new factor
	b := a.browser()
	b.must("/portal/v1/links/request", asJSON(t, "email", "ada@acme.example"))
	b.redeem(a.link("ada@acme.example"), resetPassword)
	if b.signedIn() != "" {
		t.Error("the link has replaced the second factor")
	}
}

// TestResetBeforeSingleSignOn refuses a link that was requested before the provider was added.
func TestResetBeforeSingleSignOn(t *testing.T) {
	f := open(t, true)
	ada := f.ada()
	f.browser().must("/portal/v1/links/request", asJSON(t, "email", "ada@acme.example"))
	link := f.link("ada@acme.example")
	provider := newIssuer(t, f.url+portal.CallbackPath)
	ada.must("/portal/v1/authenticators", asValue(t, map[string]any{
		"name": "Elsewhere", "issuer": provider.url, "clientId": clientID, "clientSecret": clientSecret, "domains": []string{"acme.example"}, "enabled": true,
	}))
	f.browser().refuses("/portal/v1/links/redeem", asJSON(t, "token", link, "password", resetPassword), "single sign-on")
}
