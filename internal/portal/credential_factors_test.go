package portal

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pquerna/otp/totp"

	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

const goodPassword = "a good long password"

// door is a firm whose administrator signs in with a password.
type door struct {
	*firm
	clock   *clock
	session portalv1.SessionServiceServer
	factors portalv1.FactorServiceServer
}

func newDoor(t *testing.T) *door {
	t.Helper()
	c := &clock{at: time.Now()}
	p := openAt(t, c.now)
	f := &firm{p, t, "acme", acme(t, p, "acme"), &peopleService{Portal: p}}
	kept, err := p.newPassword(t.Context(), goodPassword, "admin@acme.example", defaultPolicies)
	done(t, err)
	propose(t, p, store.Transaction{Documents: []store.DocumentUpdate{putSealed(passwordKey("acme", f.ada), kept)}})
	return &door{f, c, p.SessionService(), p.FactorService()}
}

// demand has the company demand a second factor.
func (d *door) demand() {
	d.t.Helper()
	policies := *defaultPolicies
	policies.SecondFactor = true
	_, err := (&settingsService{Portal: d.Portal}).SetPolicies(as(d.t, "acme", d.ada), &portalv1.SetPoliciesRequest{Policies: policies.message()})
	done(d.t, err)
}

func (d *door) signIn() *portalv1.SignInResponse {
	d.t.Helper()
	resp, err := d.session.SignIn(as(d.t, "", ""), &portalv1.SignInRequest{Email: "admin@acme.example", Password: goodPassword})
	done(d.t, err)
	return resp
}

// code is what the app shows now; each is good once, so that time passes first.
func (d *door) code(secret string) string {
	d.t.Helper()
	d.clock.move(time.Minute)
	code, err := totp.GenerateCode(secret, d.clock.now())
	done(d.t, err)
	return code
}

// enrol sets up codes, by a ticket or as ada.
func (d *door) enrol(ticket string) (secret string, recovery []string) {
	d.t.Helper()
	ctx, password := as(d.t, "acme", d.ada), goodPassword
	if ticket != "" {
		ctx, password = as(d.t, "", ""), ""
	}
	begun, err := d.factors.BeginMyFactor(ctx, &portalv1.BeginMyFactorRequest{Kind: "code", Password: password, Ticket: ticket})
	done(d.t, err)
	_, err = d.factors.AddMyFactor(ctx, &portalv1.AddMyFactorRequest{Code: "000000", Ticket: ticket})
	if r := refusal(d.t, err); r.Field != "code" {
		d.t.Errorf("a wrong code: %v", err)
	}
	made, err := d.factors.AddMyFactor(ctx, &portalv1.AddMyFactorRequest{Code: d.code(begun.Secret), Ticket: ticket})
	done(d.t, err)
	return begun.Secret, made.RecoveryCodes
}

func (d *door) complete(ticket, code string) (*Caller, error) {
	d.t.Helper()
	resp, err := d.factors.CompleteSignIn(as(d.t, "", ""), &portalv1.CompleteSignInRequest{Ticket: ticket, Code: code})
	if err != nil {
		return nil, err
	}
	return d.SignedIn(context.Background(), resp.Token, "")
}

// TestSecondFactor signs in with a code and with a recovery code, each of which is good
// once; the session says so.
func TestSecondFactor(t *testing.T) {
	d := newDoor(t)
	if resp := d.signIn(); resp.Token == "" || resp.SecondFactor != nil {
		t.Fatalf("without a second factor: %v", resp)
	}
	secret, recovery := d.enrol("")
	second := d.signIn()
	if second.Token != "" || !second.GetSecondFactor().GetCodes() || second.SecondFactor.Enrol {
		t.Fatalf("with one: %v", second)
	}
	ticket, code := second.SecondFactor.Ticket, d.code(secret)
	who, err := d.complete(ticket, code)
	done(t, err)
	if who.User != d.ada || !slices.Equal(who.Methods, []string{"pwd", "mfa", "otp"}) {
		t.Errorf("the session is of %+v", who)
	}
	if _, err := d.complete(ticket, d.code(secret)); !errors.Is(err, errTicket) {
		t.Errorf("a ticket is good again: %v", err)
	}
	if _, err := d.complete(d.signIn().SecondFactor.Ticket, code); !errors.Is(err, errSecond) {
		t.Errorf("a code is good again: %v", err)
	}
	_, err = d.complete(d.signIn().SecondFactor.Ticket, recovery[3])
	done(t, err)
	if _, err := d.complete(d.signIn().SecondFactor.Ticket, recovery[3]); !errors.Is(err, errSecond) {
		t.Errorf("a recovery code is good again: %v", err)
	}
	late := d.signIn().SecondFactor.Ticket
	d.clock.move(factorTime + time.Second)
	if _, err := d.complete(late, d.code(secret)); !errors.Is(err, errTicket) {
		t.Errorf("a ticket is good for ever: %v", err)
	}
}

// TestSecondFactor_Lockout counts wrong codes as wrong passwords are counted.
func TestSecondFactor_Lockout(t *testing.T) {
	d := newDoor(t)
	secret, _ := d.enrol("")
	ticket := d.signIn().SecondFactor.Ticket
	for range defaultPolicies.Failures {
		if _, err := d.complete(ticket, "000000"); !errors.Is(err, errSecond) {
			t.Fatal(err)
		}
	}
	if _, err := d.complete(ticket, d.code(secret)); refusal(t, err).Code != Locked {
		t.Errorf("after %d wrong codes: %v", defaultPolicies.Failures, err)
	}
	_, err := d.session.SignIn(as(t, "", ""), &portalv1.SignInRequest{Email: "admin@acme.example", Password: goodPassword})
	if refusal(t, err).Code != Locked {
		t.Errorf("the password opens: %v", err)
	}
}

// TestSecondFactor_Demanded has somebody set one up who has none, and keeps the last.
func TestSecondFactor_Demanded(t *testing.T) {
	d := newDoor(t)
	d.demand()
	second := d.signIn().SecondFactor
	if second == nil || !second.Enrol {
		t.Fatalf("the company demands a second factor: %v", second)
	}
	_, err := d.complete(second.Ticket, "")
	ruled(t, err, "18")
	secret, recovery := d.enrol(second.Ticket)
	if len(recovery) == 0 {
		t.Error("there are no recovery codes")
	}
	_, err = d.complete(second.Ticket, "")
	done(t, err)
	if _, err := d.factors.BeginMyFactor(as(t, "", ""), &portalv1.BeginMyFactorRequest{Kind: "code", Ticket: d.signIn().SecondFactor.Ticket}); refusal(t, err).Code != NotAllowed {
		t.Errorf("who knows the password alone sets up another factor: %v", err)
	}
	_, err = d.complete(d.signIn().SecondFactor.Ticket, d.code(secret))
	done(t, err)
	_, err = d.factors.RemoveMyFactor(as(t, "acme", d.ada), &portalv1.RemoveMyFactorRequest{Id: "code", Password: goodPassword})
	ruled(t, err, "18")
	if _, err := d.factors.RemoveMyFactor(as(t, "acme", d.ada), &portalv1.RemoveMyFactorRequest{Id: "code", Password: "wrong"}); refusal(t, err).Field != "password" {
		t.Errorf("with a wrong password: %v", err)
	}
}

// TestSecondFactor_Reset helps who has lost the device. A link that sets a new password
// does not.
func TestSecondFactor_Reset(t *testing.T) {
	d := newDoor(t)
	secret, _ := d.enrol("")
	link, err := d.sendLink(t.Context(), "acme", d.ada, "", invited)
	done(t, err)
	redeemed, err := d.session.RedeemLink(as(t, "", ""), &portalv1.RedeemLinkRequest{Token: linkIn(link), Password: goodPassword})
	done(t, err)
	if redeemed.Token != "" || redeemed.SecondFactor == nil {
		t.Errorf("a link signs in without the second factor: %v", redeemed)
	}
	who, err := d.complete(redeemed.GetSecondFactor().GetTicket(), d.code(secret))
	done(t, err)
	eli := administrator(t, d.Portal, "acme", "eli")
	mails := make(letters, 10)
	d.config.Mailer = mails
	_, err = d.people.ResetUserFactors(as(t, "acme", eli), &portalv1.ResetUserFactorsRequest{Id: d.ada})
	done(t, err)
	if err := d.Lasts(t.Context(), who); !errors.Is(err, ErrEnded) {
		t.Errorf("a session lasts: %v", err)
	}
	if mail := mails.next(t); !strings.Contains(mail, "removed your second factor") {
		t.Errorf("the user is told: %s", mail)
	}
	if resp := d.signIn(); resp.Token == "" {
		t.Errorf("after the reset: %v", resp)
	}
}
