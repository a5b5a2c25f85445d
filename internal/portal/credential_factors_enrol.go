package portal

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"time"

	"github.com/pemba-authz/pemba/internal/portal/mfa"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// factorTime is how long a sign-in waits for its second factor, and how long setting up a
// factor may take.
const factorTime = 10 * time.Minute

func enrolKey(company, id string) string { return companyPrefix(company) + "enrolment/" + id }

// enrolDoc is a factor that is being set up.
type enrolDoc struct {
	Secret string          `json:"secret,omitempty"`
	State  json.RawMessage `json:"state,omitempty"` // of a passkey
	Handle []byte          `json:"handle,omitempty"`
	Begun  time.Time       `json:"begun"`
}

// enrolling returns the context for setting up a factor: that of the caller, or with a
// ticket, that of the user who is signing in.
func (s *factorService) enrolling(ctx context.Context, ticket string) (context.Context, error) {
	if ticket == "" {
		return ctx, nil
	}
	t, err := s.findTicket(ctx, ticket)
	if err != nil {
		return nil, err
	}
	if !t.Enrol { // otherwise a password alone would suffice to add a factor
		return nil, &Error{Code: NotAllowed, Msg: "you have a second factor; sign in with it before you set up another one"}
	}
	return s.actingAs(ctx, &emailDoc{Company: t.Company, User: t.User}), nil
}

// BeginMyFactor returns the secret for one-time codes, or the options with which the
// browser creates a passkey.
func (s *factorService) BeginMyFactor(ctx context.Context, r *portalv1.BeginMyFactorRequest) (*portalv1.BeginMyFactorResponse, error) {
	if r.Kind != kindCode && r.Kind != kindPasskey {
		return nil, invalid("kind", "%.40q is unknown; use code or passkey", r.Kind)
	}
	if r.Ticket == "" {
		if err := s.proves(ctx, r.Password); err != nil {
			return nil, err
		}
	}
	ctx, err := s.enrolling(ctx, r.Ticket)
	if err != nil {
		return nil, err
	}
	v, err := s.newest(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	c := v.caller
	var u userDoc
	if _, err := v.document(userKey(c.Company, c.User), &u); err != nil {
		return nil, err
	}
	if ok, err := s.byPassword(ctx, c.Company, c.User, u.Email); err != nil || !ok {
		if err == nil {
			err = ruleViolation("17", "your company uses single sign-on; its identity provider manages your second factor")
		}
		return nil, err
	}
	has, _, err := v.factors(c.Company, c.User)
	if err != nil {
		return nil, err
	}
	if err := v.mayChangeFactors(ctx, nil, has); err != nil {
		return nil, err
	}
	d, resp, err := s.prepare(r.Kind, has, &u)
	if err != nil {
		return nil, err
	}
	d.Begun = v.engine.Now
	// A repetition begins anew, because the secret that it returns must be the stored one.
	_, err = s.act(further(ctx), func(v *view, a *action) error {
		a.quiet = true
		if err := v.own(ctx, a, "factor.begin"); err != nil {
			return err
		}
		a.document(putSealed(enrolKey(c.Company, c.User), d))
		return v.inPerson()
	})
	return resp, err
}

// prepare returns what is needed to set up a factor.
func (s *factorService) prepare(kind string, has *factorsDoc, u *userDoc) (*enrolDoc, *portalv1.BeginMyFactorResponse, error) {
	if kind == kindCode {
		secret, err := mfa.NewSecret("Customer Portal", u.Email)
		if err != nil {
			return nil, nil, err
		}
		return &enrolDoc{Secret: secret.Text}, &portalv1.BeginMyFactorResponse{Secret: secret.Text, Url: secret.URL, Picture: secret.Picture}, nil
	}
	keys, err := mfa.NewPasskeys(s.publicURL())
	if err != nil {
		return nil, nil, ruleViolation("18", "%v", err)
	}
	if len(has.Passkeys) >= maxPasskeys {
		return nil, nil, ruleViolation("18", "you have %d passkeys, which is the limit; remove one", len(has.Passkeys))
	}
	if has.Handle == nil {
		has.Handle = []byte(rand.Text())
	}
	options, state, err := keys.Make(has.holder(u))
	if err != nil {
		return nil, nil, err
	}
	return &enrolDoc{State: state, Handle: has.Handle}, &portalv1.BeginMyFactorResponse{Options: string(options)}, nil
}

// AddMyFactor adds a factor after checking that it works.
func (s *factorService) AddMyFactor(ctx context.Context, r *portalv1.AddMyFactorRequest) (*portalv1.AddMyFactorResponse, error) {
	name, err := line("name", r.Name, 0, maxName)
	if err != nil {
		return nil, err
	}
	if name == "" {
		name = "Passkey"
	}
	if ctx, err = s.enrolling(ctx, r.Ticket); err != nil {
		return nil, err
	}
	codes, hashes := mfa.NewRecoveryCodes()
	var first bool // the user had no factor, and so gets recovery codes
	written, err := s.change(ctx, "factor.add", &first, func(v *view, a *action, d *factorsDoc) error {
		first = d.none()
		if first {
			d.Recovery = hashes
		}
		if err := v.planAddFactor(a, d, r, name); err != nil {
			return err
		}
		method, what := "otp", "An authenticator app"
		if r.Passkey != "" {
			method = "swk"
			what = "A passkey"
		}
		text := what + " was added to your account as a second factor. If you did not add it, ask an administrator of your company to reset your second factor, and change your password."
		if err := v.alert(a, "A second factor was added", text, v.caller.User); err != nil {
			return err
		}
		if r.Ticket == "" { // the session has now presented a factor
			return v.reissue(ctx, a, v.caller.Session, "pwd", methodMFA, method)
		}
		t, version, err := v.ticket(a, r.Ticket)
		if err != nil {
			return err
		}
		t.Enrol = false
		t.Proved = []string{method}
		a.document(at(version, putSealed(ticketKey(r.Ticket), t)))
		return nil
	})
	if err != nil {
		return nil, err
	}
	resp := &portalv1.AddMyFactorResponse{WrittenAt: written.WrittenAt}
	if !first {
		return resp, nil
	}
	if written.again {
		return nil, conflict("the second factor was added by an earlier attempt of this request, whose response contained the only copy of your recovery codes; generate new ones")
	}
	resp.RecoveryCodes = codes
	return resp, nil
}

// planAddFactor plans that the factor that is being set up becomes valid, if its code or passkey
// is right.
func (v *view) planAddFactor(a *action, d *factorsDoc, r *portalv1.AddMyFactorRequest, name string) error {
	c := v.caller
	var begun enrolDoc
	version, err := v.document(enrolKey(c.Company, c.User), &begun)
	if err != nil {
		return err
	}
	if version == 0 || v.engine.Now.Sub(begun.Begun) > factorTime || (begun.Secret == "") != (r.Passkey != "") {
		return invalid("code", "no factor of this kind is being set up, or setup started more than ten minutes ago; start again")
	}
	a.document(at(version, drop(enrolKey(c.Company, c.User))))
	if begun.Secret != "" {
		step, ok := mfa.Step(begun.Secret, r.Code, v.engine.Now, 0)
		if !ok {
			return invalid("code", "the code is wrong; enter the app's current code, and check the clock of your device")
		}
		d.Secret = begun.Secret
		d.Step = step
		d.Since = v.engine.Now
		a.sentence = "set up one-time codes as second factor"
		return nil
	}
	var u userDoc
	if _, err := v.document(userKey(c.Company, c.User), &u); err != nil {
		return err
	}
	keys, err := mfa.NewPasskeys(v.portal.publicURL())
	if err != nil {
		return err
	}
	d.Handle = begun.Handle
	key, err := keys.Made(d.holder(&u), begun.State, json.RawMessage(r.Passkey))
	if err != nil {
		return invalid("passkey", "the credential does not match the request: %v", err)
	}
	d.Passkeys = append(d.Passkeys, passkeyDoc{ID: hashSecret(string(key))[:26], Name: name, Made: v.engine.Now, Key: key})
	a.sentence = fmt.Sprintf("set up the passkey “%s” as second factor", name)
	return nil
}
