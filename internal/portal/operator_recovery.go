package portal

import (
	"context"
	"fmt"

	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// RecoverAdministrator makes a user an administrator who starts over with a new password.
func (s *operatorService) RecoverAdministrator(ctx context.Context, r *portalv1.RecoverAdministratorRequest) (*portalv1.RecoverAdministratorResponse, error) {
	address, err := email("email", r.Email)
	if err != nil {
		return nil, err
	}
	var who created
	written, err := s.answer(ctx, &who, func(v *view, a *action) error {
		a.name = "administrator.recover"
		if err := v.planAsOperator(ctx, a); err != nil {
			return err
		}
		if _, ok, err := v.snap.Document(companyKey(r.CompanyId)); err != nil {
			return err
		} else if !ok {
			return &Error{Code: NotFound, Msg: fmt.Sprintf("there is no company %.50q", r.CompanyId)}
		}
		v = v.within(r.CompanyId)
		var err error
		if who.ID, err = v.recoveredUser(a, address, r); err != nil {
			return err
		}
		return v.planRecovery(ctx, a, who.ID, address)
	})
	if err != nil {
		return nil, err
	}
	resp := &portalv1.RecoverAdministratorResponse{AdministratorId: who.ID, WrittenAt: written.WrittenAt}
	if resp.Link, err = s.sendLink(ctx, r.CompanyId, who.ID, "", firstOr(written.again)); err != nil {
		return nil, fmt.Errorf("the credentials of %s were reset, but no link was created; repeat the call: %w", address, err)
	}
	return resp, nil
}

// recoveredUser returns the id of the user whom a recovery names, and plans to create them
// if it asks for that.
func (v *view) recoveredUser(a *action, address string, r *portalv1.RecoverAdministratorRequest) (string, error) {
	var who emailDoc
	version, err := v.document(emailKey(address), &who)
	switch {
	case err != nil:
		return "", err
	case version == 0 && r.GivenName == "":
		return "", invalid("email", "no user has the address %s; correct it, or add a given name to create the user", address)
	case version == 0:
		d, err := newPerson(address, r.GivenName, r.Surname)
		if err != nil {
			return "", err
		}
		id := newID()
		a.called = d.name()
		return id, v.addPerson(a, r.CompanyId, id, d)
	case who.Company != r.CompanyId:
		return "", invalid("email", "%s belongs to the company %s, not to %s", address, who.Company, r.CompanyId)
	case who.User == v.caller.User:
		return "", ruleViolation("12", "nobody can make themselves an administrator; ask another operator")
	}
	if active, err := v.active(who.User); err != nil {
		return "", err
	} else if !active {
		return "", ruleViolation("6", "%s is deactivated; name an active or a new user", address)
	}
	a.called = v.person(who.User)
	a.requirePermission(who.User, v.company(), "active_user", true)
	a.requireVersion(emailKey(address), version)
	return who.User, nil
}

func (v *view) planRecovery(ctx context.Context, a *action, id, address string) error {
	of := v.caller.Company
	a.company = of
	a.target = user(id)
	a.sentence = "restored administrator access for " + a.called + " and reset their credentials"
	was, err := v.has(v.company(), "administrator", subject(a.target, ""))
	if err != nil {
		return err
	}
	a.before = map[string]any{"administrator": was}
	a.after = map[string]any{"administrator": true}
	a.relation(store.Touch, v.company(), "administrator", subject(a.target, ""))
	a.document(drop(factorsKey(of, id)), drop(enrolKey(of, id)), drop(attemptsKey(address)))
	if _, had, err := v.password(of, id); err != nil {
		return err
	} else if had != 0 { // without its second factor, a stolen password would suffice
		a.document(putSealed(passwordKey(of, id), passwordDoc{Changed: v.engine.Now}))
	}
	if _, err := v.revoke(ctx, a, of, id, "", allCredentials()...); err != nil {
		return err
	}
	admins, err := v.holders(v.company(), "administrator")
	if err != nil {
		return err
	}
	return v.alert(a, "Administrator access was restored", fmt.Sprintf(
		"An operator restored administrator access for %s. That account's password, second factors, sessions, machine tokens and SCIM tokens are no longer valid. If your company did not request this, contact the operator at once.", address), admins...)
}

// SigningKeysName begins the names under which the identity provider stores its signing
// keys in the Vault.
const SigningKeysName = "keys"

// ReplaceSigningKeys deletes the signing keys. The identity provider reads them for every
// request, and creates new ones when there are none.
func (s *operatorService) ReplaceSigningKeys(ctx context.Context, _ *portalv1.ReplaceSigningKeysRequest) (*portalv1.Written, error) {
	written, err := s.act(ctx, func(v *view, a *action) error {
		a.name = "signing_keys.replace"
		a.sentence = "replaced the signing keys of the identity provider"
		if err := v.planAsOperator(ctx, a); err != nil {
			return err
		}
		a.quiet = v.caller.Company == "" // a key has no audit log
		for doc, err := range v.snap.Documents(ctx, vaultPrefix+SigningKeysName, "") {
			if err != nil {
				return err
			}
			a.document(drop(doc.Key))
		}
		a.unchanged = len(a.tx.Documents) == 0
		return nil
	})
	if err == nil {
		s.log.Warn("the signing keys of the identity provider were replaced", "by", CallerOf(ctx).actor())
	}
	return written, err
}
