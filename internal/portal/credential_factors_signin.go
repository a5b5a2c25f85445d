package portal

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/internal/portal/mfa"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// If a sign-in needs a second factor, the right password gives a ticket. It begins a
// session only together with the factor.

const ticketPrefix = DocumentPrefix + "second/"

func ticketKey(ticket string) string { return ticketPrefix + hashSecret(ticket) }

type ticketDoc struct {
	Company string          `json:"company"`
	User    string          `json:"user"`
	Begun   time.Time       `json:"begun"`
	By      string          `json:"by"`              // "password" or "link"
	State   json.RawMessage `json:"state,omitempty"` // of the passkey request that was sent
	Enrol   bool            `json:"enrol,omitempty"` // the user must set up a factor first
	Proved  []string        `json:"proved,omitempty"`
}

// errTicket refuses a ticket that is unknown, expired or revoked.
var errTicket = &Error{Code: NotSignedIn, Msg: "the sign-in timed out or was revoked; start again with your password"}

// errSecond refuses a wrong second factor.
var errSecond = &Error{Code: NotSignedIn, Msg: "the code or passkey is wrong, or was used before"}

// ticket reads a ticket. It returns errTicket if it is not valid. Unless a is nil, a fails
// if the ticket is revoked before it commits.
func (v *view) ticket(a *action, ticket string) (*ticketDoc, store.Revision, error) {
	t := &ticketDoc{}
	version, err := v.document(ticketKey(ticket), t)
	if err == nil && (version == 0 || v.engine.Now.Sub(t.Begun) > factorTime) {
		err = errTicket
	}
	if err == nil {
		err = v.unrevoked(a, revokedKey(t.Company, t.User, credTickets), version, errTicket)
	}
	return t, version, err
}

func (p *Portal) findTicket(ctx context.Context, ticket string) (*ticketDoc, error) {
	v, err := p.newest(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	t, _, err := v.ticket(nil, ticket)
	return t, err
}

// second returns which second factor a user needs after they proved themselves by a
// password or link (by); nil: none.
func (p *Portal) second(ctx context.Context, who *account, by string) (*portalv1.SecondFactor, error) {
	ctx = p.actingAs(ctx, &who.emailDoc)
	ticket := strings.ToLower(rand.Text())
	var out *portalv1.SecondFactor
	_, err := p.act(ctx, func(v *view, a *action) error {
		a.name = "session.begin"
		a.on = company(who.Company)
		a.permission = "sign_in"
		a.quiet = true
		out = nil
		may, err := v.may(ctx, a.on, a.permission)
		if err != nil {
			return err
		}
		if !may {
			return errSignIn
		}
		if err := v.stillProved(a, who); err != nil {
			return err
		}
		d, _, err := v.factors(who.Company, who.User)
		if err != nil {
			return err
		}
		a.unchanged = d.none() && !who.policies.SecondFactor
		if a.unchanged {
			return nil
		}
		t := ticketDoc{Company: who.Company, User: who.User, Begun: v.engine.Now, By: by, Enrol: d.none()}
		out = &portalv1.SecondFactor{Ticket: ticket, Codes: d.Secret != "", Enrol: t.Enrol}
		if len(d.Passkeys) > 0 {
			if t.State, out.Passkey, err = v.asksPasskey(d); err != nil {
				return err
			}
		}
		a.document(at(0, putSealed(ticketKey(ticket), t)))
		return nil
	})
	return out, err
}

// asksPasskey returns the request for a passkey that is sent to the browser. It is empty
// if the portal's URL no longer has a host name, without which passkeys do not work.
func (v *view) asksPasskey(d *factorsDoc) (state json.RawMessage, options string, err error) {
	keys, err := mfa.NewPasskeys(v.portal.publicURL())
	if errors.Is(err, mfa.ErrAddress) {
		return nil, "", nil
	}
	if err != nil {
		return nil, "", err
	}
	text, state, err := keys.Ask(d.holder(&userDoc{}))
	return state, string(text), err
}

// CompleteSignIn begins a session after checking the second factor.
func (s *factorService) CompleteSignIn(ctx context.Context, r *portalv1.CompleteSignInRequest) (*portalv1.SignInResponse, error) {
	t, err := s.findTicket(ctx, r.Ticket)
	if err != nil {
		return nil, err
	}
	who, err := s.accountOf(ctx, t)
	if err != nil {
		return nil, err
	}
	if t.Enrol {
		return nil, ruleViolation("18", "your company requires a second factor: set one up first")
	}
	var methods []string
	resp, err := s.enterBy(ctx, who, t.By, "signed in with a password and a second factor", func(v *view, a *action) ([]string, error) {
		t, version, err := v.ticket(a, r.Ticket)
		if err != nil {
			return nil, err
		}
		a.document(at(version, drop(ticketKey(r.Ticket))))
		methods = t.Proved
		if len(methods) == 0 {
			methods, err = v.planSecondFactor(a, t, r)
		}
		return append([]string{"pwd", methodMFA}, methods...), err
	})
	if !errors.Is(err, errSecond) && !errors.Is(err, errSignIn) {
		return resp, err
	}
	if failed := s.fail(ctx, who.email, who.policies); failed != nil {
		return nil, failed
	}
	s.noteSignIn(ctx, &who.emailDoc, "", "failed to sign in with a second factor")
	return nil, err
}

// accountOf returns the account of a ticket.
func (p *Portal) accountOf(ctx context.Context, t *ticketDoc) (*account, error) {
	v, err := p.newest(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	var u userDoc
	if _, err := v.document(userKey(t.Company, t.User), &u); err != nil {
		return nil, err
	}
	who, err := p.account(ctx, u.Email)
	if err != nil {
		return nil, err
	}
	ok, err := p.byPassword(ctx, t.Company, t.User, u.Email) // an authenticator may have taken over
	if err == nil && (!ok || who.User != t.User) {
		err = errTicket
	}
	return who, err
}

// planSecondFactor checks a code or passkey and plans that it cannot be used again. It
// returns the method that was used, in the words of RFC 8176.
func (v *view) planSecondFactor(a *action, t *ticketDoc, r *portalv1.CompleteSignInRequest) ([]string, error) {
	d, version, err := v.factors(t.Company, t.User)
	if err != nil {
		return nil, err
	}
	method := "otp"
	if r.Passkey != "" {
		if method, err = v.provesPasskey(d, t, r.Passkey); err != nil {
			return nil, err
		}
	} else if step, ok := mfa.Step(d.Secret, r.Code, v.engine.Now, d.Step); d.Secret != "" && ok {
		d.Step = step
	} else if i := mfa.Recovery(r.Code, d.Recovery); i >= 0 {
		d.Recovery = slices.Delete(d.Recovery, i, i+1)
	} else {
		return nil, errSecond
	}
	a.document(at(version, putSealed(factorsKey(t.Company, t.User), d)))
	return []string{method}, nil
}

func (v *view) provesPasskey(d *factorsDoc, t *ticketDoc, answer string) (string, error) {
	keys, err := mfa.NewPasskeys(v.portal.publicURL())
	if err != nil || t.State == nil {
		return "", errSecond
	}
	proof, err := keys.Proved(d.holder(&userDoc{}), t.State, json.RawMessage(answer))
	if err != nil || proof.Index < 0 {
		v.portal.log.Info("a passkey was refused", "user", t.User, "error", err)
		return "", errSecond
	}
	d.Passkeys[proof.Index].Key = proof.Key
	return proof.Method, nil
}
