package portal

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/portal/session"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// calling returns the context of a call with a token.
func (d *door) calling(token string) context.Context {
	d.t.Helper()
	c, err := d.SignedIn(d.t.Context(), token, "")
	done(d.t, err)
	return WithCaller(d.t.Context(), c)
}

func (d *door) hasEnded(token string) bool {
	_, err := d.SignedIn(session.Passive(d.t.Context()), token, "")
	return errors.Is(err, ErrEnded)
}

func TestRevocation_IssuedBetweenPlanAndCommit(t *testing.T) {
	d := newDoor(t)
	var token string
	_, err := d.act(as(t, "acme", d.ada), func(v *view, a *action) error {
		a.system, a.quiet = true, true
		_, err := v.revoke(t.Context(), a, "acme", d.ada, "", credSessions)
		token = d.signIn().Token
		return err
	})
	done(t, err)
	if !d.hasEnded(token) || d.hasEnded(d.signIn().Token) {
		t.Error("exactly the session from before the commit should have ended")
	}
}

func TestRevocation_BetweenProofAndIssue(t *testing.T) {
	d := newDoor(t)
	authenticated := d.calling(d.signIn().Token)
	proved, err := d.account(t.Context(), "admin@acme.example")
	done(t, err)
	_, err = d.session.ChangePassword(as(t, "acme", d.ada), &portalv1.ChangePasswordRequest{Present: goodPassword, Password: "another good password"})
	done(t, err)
	if _, err := d.enter(t.Context(), proved, "password", "signed in"); !errors.Is(err, errSignIn) {
		t.Errorf("a session for the old password: %v", err)
	}
	if _, err := d.session.CreateMyToken(authenticated, &portalv1.CreateMyTokenRequest{Name: "late"}); !errors.Is(err, ErrEnded) {
		t.Errorf("a token for the ended session: %v", err)
	}
}

func TestRevocation_SecondEnrolmentTicket(t *testing.T) {
	d := newDoor(t)
	d.demand()
	first, second := d.signIn().SecondFactor.Ticket, d.signIn().SecondFactor.Ticket
	d.enrol(first)
	if _, err := d.factors.BeginMyFactor(t.Context(), &portalv1.BeginMyFactorRequest{Kind: kindCode, Ticket: second}); !errors.Is(err, errTicket) {
		t.Errorf("a password alone replaces the new factor: %v", err)
	}
}

func TestRevocation_RequiredFactor(t *testing.T) {
	d := newDoor(t)
	mails := make(letters, 10)
	d.config.Mailer = mails
	own, other := d.calling(d.signIn().Token), d.calling(d.signIn().Token)
	machine := func(ctx context.Context) context.Context {
		made, err := d.session.CreateMyToken(ctx, &portalv1.CreateMyTokenRequest{Name: "script"})
		done(t, err)
		return d.calling(made.Token)
	}
	weak, unrecorded := machine(own), machine(as(t, "acme", d.ada))
	d.demand()
	if _, err := d.session.CreateMyToken(own, &portalv1.CreateMyTokenRequest{Name: "script"}); !errors.Is(err, errFactorRequired) {
		t.Errorf("a machine token without a factor: %v", err)
	}
	if _, err := (&settingsService{Portal: d.Portal}).SetPolicies(own, &portalv1.SetPoliciesRequest{Policies: defaultPolicies.message()}); !errors.Is(err, errFactorRequired) {
		t.Errorf("lifting the requirement without a factor: %v", err)
	}
	begun, err := d.factors.BeginMyFactor(own, &portalv1.BeginMyFactorRequest{Kind: kindCode, Password: goodPassword})
	done(t, err)
	_, err = d.factors.AddMyFactor(own, &portalv1.AddMyFactorRequest{Code: d.code(begun.Secret)})
	done(t, err)
	if mail := mails.next(t); !strings.Contains(mail, "An authenticator app was added") {
		t.Errorf("the mail: %s", mail)
	}
	d.clock.move(time.Second)
	for name, c := range map[string]struct {
		ctx  context.Context
		want error
	}{
		"the enrolling session": {own, nil}, "its new token": {machine(own), nil}, "a later token without methods": {machine(as(t, "acme", d.ada)), nil},
		"another session": {other, errFactorRequired}, "an earlier token": {weak, errFactorRequired}, "an earlier token without methods": {unrecorded, errFactorRequired},
	} {
		if _, err := (&scimService{Portal: d.Portal}).CreateScimToken(c.ctx, &portalv1.CreateScimTokenRequest{Name: name}); !errors.Is(err, c.want) {
			t.Errorf("a SCIM token by %s: %v, want %v", name, err, c.want)
		}
	}
	if _, err := d.factors.RenewMyRecoveryCodes(other, &portalv1.RenewMyRecoveryCodesRequest{Password: goodPassword}); refusal(t, err).Code != NotAllowed {
		t.Errorf("recovery codes for a password alone: %v", err)
	}
}

func TestRevocation_RelaxedPolicyRevivesNothing(t *testing.T) {
	d := newDoor(t)
	hours := func(n uint32) {
		p := *defaultPolicies
		p.IdleMinutes, p.SessionHours, p.LinkHours = 600, n, n
		_, err := (&settingsService{Portal: d.Portal}).SetPolicies(as(t, "acme", d.ada), &portalv1.SetPoliciesRequest{Policies: p.message()})
		done(t, err)
	}
	hours(10)
	token := d.signIn().Token
	link, err := d.sendLink(t.Context(), "acme", d.ada, "", invited)
	done(t, err)
	d.clock.move(2 * time.Hour)
	for i, n := range []uint32{3, 1, 10, 12} {
		hours(n)
		_, err := d.session.InspectLink(t.Context(), &portalv1.InspectLinkRequest{Token: linkIn(link)})
		if want := i > 0; d.hasEnded(token) != want || errors.Is(err, errLink) != want {
			t.Errorf("at %d hours: session ended: %t, link: %v", n, d.hasEnded(token), err)
		}
	}
}

func TestRevocation_PassiveCheckIsNoUse(t *testing.T) {
	d := newDoor(t)
	token := d.signIn().Token
	for _, want := range []bool{false, true} {
		d.clock.move(40 * time.Minute)
		if d.hasEnded(token) != want {
			t.Errorf("ended should be %t", want)
		}
	}
}

func TestRevocation_Authenticator(t *testing.T) {
	d := newDoor(t)
	propose(t, d.Portal, store.Transaction{Documents: []store.DocumentUpdate{put(authenticatorKey("acme", "okta"), authenticatorDoc{Name: "Okta", Enabled: true})}})
	who := &account{emailDoc: emailDoc{"acme", d.ada}, policies: defaultPolicies, authenticator: "okta"}
	own, err := d.enter(t.Context(), who, "Okta", "signed in")
	done(t, err)
	other, err := d.enter(t.Context(), who, "Okta", "signed in")
	done(t, err)
	password := d.signIn()
	d.demand()
	done(t, d.Lasts(t.Context(), CallerOf(d.calling(other.Token)))) // the provider asks for the factor
	_, err = (&settingsService{Portal: d.Portal}).DeleteAuthenticator(d.calling(own.Token), &portalv1.DeleteAuthenticatorRequest{Id: "okta"})
	done(t, err)
	if !d.hasEnded(other.Token) || d.hasEnded(own.Token) || d.hasEnded(password.Token) {
		t.Error("exactly the authenticator's other session should have ended")
	}
}

// releasedScimToken stores a token in the format of version 0.2.0, which has no creator.
func (d *door) releasedScimToken(creator string) string {
	id := newID()
	_, err := d.act(as(d.t, "acme", creator), func(v *view, a *action) error {
		a.name, a.system, a.target, a.called = "scim.token.create", true, scimToken(id), "Old"
		a.relation(store.Create, v.company(), "scim_token", subject(a.target, ""))
		a.document(put(scimTokenKey("acme", id), json.RawMessage(fmt.Sprintf(`{"name":"Old","successor":%q,"created":"2026-01-02T03:04:05Z"}`, d.ada))),
			putSealed(scimSecretKey(id), scimSecretDoc{"acme", hashSecret("secret")}))
		return nil
	})
	done(d.t, err)
	return scimPrefix + id + "_secret"
}

func TestRevocation_ReleasedScimTokens(t *testing.T) {
	d := newDoor(t)
	mails := make(letters, 10)
	d.config.Mailer = mails
	left, leaves := administrator(t, d.Portal, "acme", "left"), administrator(t, d.Portal, "acme", "leaves")
	tokens := []string{d.releasedScimToken(left), d.releasedScimToken(leaves), d.releasedScimToken(d.ada)}
	expect := func(valid ...bool) {
		t.Helper()
		for i, token := range tokens {
			if _, err := d.ScimCaller(t.Context(), token); (err == nil) != valid[i] {
				t.Errorf("token %d: %v, want valid = %t", i, err, valid[i])
			}
		}
	}
	expect(true, true, true)
	deactivate(t, d.Portal, "acme", left) // without a marker
	expect(false, true, true)
	done(t, d.turn(leaves, false))
	if mail := mails.next(t); !strings.HasPrefix(mail, "admin@acme.example\n") || !strings.Contains(mail, "“Old” was revoked") {
		t.Errorf("the mail: %s", mail)
	}
	done(t, errors.Join(d.turn(left, true), d.turn(leaves, true)))
	expect(false, false, true)
	list, err := (&scimService{Portal: d.Portal}).ListScimTokens(as(t, "acme", d.ada), &portalv1.ListScimTokensRequest{})
	done(t, err)
	if len(list.Tokens) != 1 || list.Tokens[0].Creator.Id != d.ada || len(d.log("scim.token.revoke")) != 1 {
		t.Errorf("tokens: %v; audit log: %v", list.Tokens, d.log("scim.token.revoke"))
	}
}

func TestRecoverAdministrator(t *testing.T) {
	d := newDoor(t)
	d.enrol("")
	acme(t, d.Portal, "globex")
	operators := &operatorService{Portal: d.Portal}
	for _, address := range []string{"typo@acme.example", "admin@globex.example"} {
		if _, err := operators.RecoverAdministrator(operator(t), &portalv1.RecoverAdministratorRequest{CompanyId: "acme", Email: address}); refusal(t, err).Field != "email" {
			t.Errorf("%s: %v", address, err)
		}
	}
	for _, address := range []string{"admin@acme.example", "new@acme.example"} {
		made, err := operators.RecoverAdministrator(operator(t), &portalv1.RecoverAdministratorRequest{CompanyId: "acme", Email: address, GivenName: "New"})
		done(t, err)
		if _, err := d.session.SignIn(t.Context(), &portalv1.SignInRequest{Email: address, Password: goodPassword}); !errors.Is(err, errSignIn) {
			t.Errorf("the old password of %s: %v", address, err)
		}
		token, err := d.redeem(linkIn(made.Link))
		done(t, err)
		_, err = d.people.ListAdministrators(d.calling(token), &portalv1.ListAdministratorsRequest{})
		done(t, err)
	}
	if got := d.log("administrator.recover"); len(got) != 2 {
		t.Errorf("the audit log has %v", got)
	}
}

// TestRevocation_LeftOutOfBackups ends one credential of each kind by its marker alone.
func TestRevocation_LeftOutOfBackups(t *testing.T) {
	d := newDoor(t)
	ada := d.calling(d.signIn().Token)
	_, machineErr := d.session.CreateMyToken(ada, &portalv1.CreateMyTokenRequest{Name: "script"})
	_, scimErr := (&scimService{Portal: d.Portal}).CreateScimToken(ada, &portalv1.CreateScimTokenRequest{Name: "directory"})
	_, linkErr := d.sendLink(t.Context(), "acme", d.ada, "", invited)
	done(t, errors.Join(machineErr, scimErr, linkErr))
	d.demand()
	d.signIn() // leaves a ticket
	leftOut := func() (n int) {
		v, err := d.read(as(t, "acme", d.ada))
		done(t, err)
		defer v.close()
		for doc, err := range v.snap.Documents(t.Context(), DocumentPrefix, "") {
			done(t, err)
			revoked, err := Revoked(t.Context(), v.snap, doc)
			if done(t, err); revoked {
				n++
			}
		}
		return n
	}
	if n := leftOut(); n != 0 {
		t.Fatalf("%d valid credentials are left out", n)
	}
	for _, kind := range allCredentials() {
		before := leftOut()
		_, err := d.act(as(t, "acme", d.ada), func(_ *view, a *action) error {
			a.system, a.quiet = true, true
			a.document(marker("acme", d.ada, kind))
			return nil
		})
		if done(t, err); leftOut() == before {
			t.Errorf("a restore would revive revoked %s", kind)
		}
	}
}
