package portal

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/internal/portal/mfa"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// factorService is pemba.portal.v1.FactorService. This file lists and removes second
// factors, credential_factors_enrol.go sets them up, and credential_factors_signin.go uses them to sign in.
type factorService struct {
	portalv1.UnimplementedFactorServiceServer
	*Portal
}

// FactorService returns the service of second factors.
func (p *Portal) FactorService() portalv1.FactorServiceServer { return &factorService{Portal: p} }

// Kinds of second factors.
const (
	kindCode    = "code"
	kindPasskey = "passkey"
)

const maxPasskeys = 20 // of a user

func factorsKey(company, id string) string { return companyPrefix(company) + "factors/" + id }

// factorsDoc has the second factors of a user.
type factorsDoc struct {
	Handle   []byte       `json:"handle,omitempty"` // identifies the user to passkeys
	Secret   string       `json:"secret,omitempty"` // for one-time codes; "": none
	Since    time.Time    `json:"since,omitzero"`
	Step     int64        `json:"step,omitempty"` // time step of the last code that was accepted
	Passkeys []passkeyDoc `json:"passkeys,omitempty"`
	Recovery []string     `json:"recovery,omitempty"` // hashes of the unused recovery codes
}

type passkeyDoc struct {
	ID   string          `json:"id"`
	Name string          `json:"name"`
	Made time.Time       `json:"made"`
	Key  json.RawMessage `json:"key"`
}

// none reports whether there is no second factor.
func (d *factorsDoc) none() bool { return d.Secret == "" && len(d.Passkeys) == 0 }

// holder returns the user as package factor needs them.
func (d *factorsDoc) holder(u *userDoc) *mfa.Holder {
	h := &mfa.Holder{Handle: d.Handle, Email: u.Email, Name: u.name()}
	for _, key := range d.Passkeys {
		h.Keys = append(h.Keys, key.Key)
	}
	return h
}

func (v *view) factors(company, id string) (*factorsDoc, store.Revision, error) {
	d := &factorsDoc{}
	version, err := v.document(factorsKey(company, id), d)
	return d, version, err
}

// ListMyFactors returns the caller's second factors.
func (s *factorService) ListMyFactors(ctx context.Context, _ *portalv1.ListMyFactorsRequest) (*portalv1.ListMyFactorsResponse, error) {
	v, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	c := v.caller
	if c.User == "" {
		return nil, v.nobody()
	}
	d, _, err := v.factors(c.Company, c.User)
	if err != nil {
		return nil, err
	}
	policies, _, err := v.policies(c.Company)
	if err != nil {
		return nil, err
	}
	resp := &portalv1.ListMyFactorsResponse{RecoveryCodes: uint32(len(d.Recovery)), Required: policies.SecondFactor, ReadAt: v.token()}
	if d.Secret != "" {
		resp.Factors = append(resp.Factors, &portalv1.Factor{Id: kindCode, Kind: kindCode, Name: "One-time codes", CreatedAt: timestamppb.New(d.Since)})
	}
	for _, key := range d.Passkeys {
		resp.Factors = append(resp.Factors, &portalv1.Factor{Id: key.ID, Kind: kindPasskey, Name: key.Name, CreatedAt: timestamppb.New(key.Made)})
	}
	var u userDoc
	if _, err := v.document(userKey(c.Company, c.User), &u); err != nil {
		return nil, err
	}
	if ok, err := s.byPassword(ctx, c.Company, c.User, u.Email); err != nil || !ok {
		resp.Unavailable = "your company uses single sign-on; its identity provider manages your second factor"
		return resp, err
	}
	return resp, nil
}

// proves refuses callers who do not know their own password. A wrong password counts as a
// failed attempt to sign in.
func (s *factorService) proves(ctx context.Context, password string) error {
	who, err := s.myAccount(ctx)
	if err != nil {
		return err
	}
	right, err := s.hasher.matches(ctx, password, who.hash)
	if err != nil || right {
		return err
	}
	if err := s.fail(ctx, who.email, who.policies); err != nil {
		return err
	}
	return invalid("password", "the password is wrong")
}

// change changes the caller's own factors. answer is that of Portal.answer.
func (s *factorService) change(ctx context.Context, name string, answer any, plan func(v *view, a *action, d *factorsDoc) error) (outcome, error) {
	return s.answer(ctx, answer, func(v *view, a *action) error {
		if err := v.own(ctx, a, name); err != nil {
			return err
		}
		if err := v.inPerson(); err != nil {
			return err
		}
		d, version, err := v.factors(v.caller.Company, v.caller.User)
		if err != nil {
			return err
		}
		if err := v.mayChangeFactors(ctx, a, d); err != nil {
			return err
		}
		// Sign-ins in progress were started against the previous factors.
		if _, err := v.revoke(ctx, a, v.caller.Company, v.caller.User, "", credTickets); err != nil {
			return err
		}
		if err := plan(v, a, d); err != nil {
			return err
		}
		a.document(at(version, putSealed(factorsKey(v.caller.Company, v.caller.User), d)))
		return nil
	})
}

// RemoveMyFactor removes one of the caller's factors.
func (s *factorService) RemoveMyFactor(ctx context.Context, r *portalv1.RemoveMyFactorRequest) (*portalv1.Written, error) {
	if err := s.proves(ctx, r.Password); err != nil {
		return nil, err
	}
	written, err := s.change(ctx, "factor.remove", nil, func(v *view, a *action, d *factorsDoc) error {
		i := slices.IndexFunc(d.Passkeys, func(k passkeyDoc) bool { return k.ID == r.Id })
		switch {
		case r.Id == kindCode && d.Secret != "":
			d.Secret = ""
			d.Step = 0
			d.Since = time.Time{}
			a.sentence = "removed their own one-time codes"
		case i >= 0:
			a.sentence = fmt.Sprintf("removed their own passkey “%s”", d.Passkeys[i].Name)
			d.Passkeys = slices.Delete(d.Passkeys, i, i+1)
		default:
			return notFound("factor", r.Id)
		}
		if err := v.alert(a, "A second factor was removed", "A second factor was removed from your account. If you did not remove it, change your password and tell an administrator of your company.", v.caller.User); err != nil {
			return err
		}
		if !d.none() {
			return nil
		}
		d.Recovery = nil
		policies, _, err := v.policies(v.caller.Company)
		if err == nil && policies.SecondFactor {
			err = ruleViolation("18", "your company requires a second factor: set up another one before you remove the last")
		}
		return err
	})
	return written.Written, err
}

// RenewMyRecoveryCodes replaces the caller's recovery codes.
func (s *factorService) RenewMyRecoveryCodes(ctx context.Context, r *portalv1.RenewMyRecoveryCodesRequest) (*portalv1.RenewMyRecoveryCodesResponse, error) {
	if err := s.proves(ctx, r.Password); err != nil {
		return nil, err
	}
	codes, hashes := mfa.NewRecoveryCodes()
	written, err := s.change(ctx, "factor.recovery", nil, func(_ *view, a *action, d *factorsDoc) error {
		if d.none() {
			return ruleViolation("18", "recovery codes replace a second factor that you have lost; set one up first")
		}
		d.Recovery = hashes
		a.sentence = "generated new recovery codes"
		return nil
	})
	if err != nil {
		return nil, err
	}
	if written.again {
		return nil, errOnce("a set of recovery codes")
	}
	return &portalv1.RenewMyRecoveryCodesResponse{RecoveryCodes: codes, WrittenAt: written.WrittenAt}, nil
}

// ResetUserFactors removes all factors of a user and ends their sessions, because a lost
// device may be in the hands of others. The user is told by mail.
func (s *peopleService) ResetUserFactors(ctx context.Context, r *portalv1.ResetUserFactorsRequest) (*portalv1.Written, error) {
	return s.act(ctx, func(v *view, a *action) error {
		of := v.caller.Company
		a.target = user(r.Id)
		if err := v.begin(ctx, a, "factor.reset", v.company(), "edit_user"); err != nil {
			return err
		}
		if err := v.exists("id", "user", r.Id, userKey(of, r.Id)); err != nil {
			return err
		}
		_, version, err := v.factors(of, r.Id)
		if err != nil {
			return err
		}
		a.unchanged = version == 0
		if a.unchanged {
			return nil
		}
		if err := v.checkInstallationRole(ctx, r.Id, "reset their second factor, or to "+suspendRole); err != nil {
			return err
		}
		a.document(at(version, drop(factorsKey(of, r.Id))))
		e, err := v.revoke(ctx, a, of, r.Id, "", signInCredentials(false)...)
		if err != nil {
			return err
		}
		a.sentence = fmt.Sprintf("removed the second factor of %s and %s", v.person(r.Id), e)
		return v.alert(a, "Your second factor was reset", "An administrator of your company removed your second factor and ended your sessions. If you did not request this, tell them.", r.Id)
	})
}
