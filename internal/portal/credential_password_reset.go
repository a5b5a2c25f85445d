package portal

import (
	"context"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// ResetUserPassword gives a user a link that sets a new password. The link is mailed, or
// returned if there is no mail server.
func (s *peopleService) ResetUserPassword(ctx context.Context, r *portalv1.ResetUserPasswordRequest) (*portalv1.Written, error) {
	token := newLinkToken()
	var m *message
	written, err := s.answer(ctx, nil, func(v *view, a *action) error {
		a.target = user(r.Id)
		if err := v.begin(ctx, a, "password.reset", v.company(), "edit_user"); err != nil {
			return err
		}
		if err := v.exists("id", "user", r.Id, userKey(v.caller.Company, r.Id)); err != nil {
			return err
		}
		a.called = v.person(r.Id)
		if err := v.checkResettable(ctx, r.Id); err != nil {
			return err
		}
		if s.config.Mailer != nil {
			a.sentence = "sent a password reset link to " + a.called
			return v.queueLink(ctx, a, r.Id, "", reset)
		}
		if err := v.checkMaySeeLink(ctx, r.Id); err != nil {
			return err
		}
		a.sentence = "was shown a password reset link for " + a.called
		var err error
		m, err = v.planLink(ctx, a, r.Id, token, reset)
		return err
	})
	if err != nil {
		return nil, err
	}
	s.mailer.wake()
	if written.again && s.config.Mailer == nil {
		return nil, errOnce("the reset link")
	}
	if m != nil {
		written.Link = s.handOver(m, CallerOf(ctx).Company, r.Id, token)
	}
	return written.Written, nil
}

// checkResettable says why a user of the caller's company cannot get a reset link.
func (v *view) checkResettable(ctx context.Context, userID string) error {
	of := v.caller.Company
	active, err := v.active(userID)
	if err != nil {
		return err
	}
	if !active {
		return ruleViolation("5", "%s is deactivated; activate them first", v.person(userID))
	}
	var u userDoc
	if _, err := v.document(userKey(of, userID), &u); err != nil {
		return err
	}
	byPassword, err := v.portal.byPassword(ctx, of, userID, u.Email)
	if err != nil {
		return err
	}
	if !byPassword {
		return ruleViolation("17", "%s uses single sign-on; reset their password at the identity provider", v.person(userID))
	}
	bypasses, err := v.resetBypassesProvider(ctx, of, userID, u.Email)
	if err != nil {
		return err
	}
	if bypasses {
		return ruleViolation("17", "%s has no second factor here, so a reset link would bypass single sign-on; they can sign in through the identity provider, or an operator can recover their account", v.person(userID))
	}
	return nil
}

// checkMaySeeLink refuses to show the caller a reset link that would give them more than they
// have: a password of their own without the current one, a role on the installation, or a
// session in place of a machine token.
func (v *view) checkMaySeeLink(ctx context.Context, userID string) error {
	if userID == v.caller.User {
		return ruleViolation("18", "you cannot reset your own password; change it on your account page, or ask another administrator")
	}
	if err := v.checkInstallationRole(ctx, userID, "reset their password or recover their account"); err != nil {
		return err
	}
	return v.inPerson()
}

// resetBypassesProvider reports whether a reset link alone would sign in a user whose domain
// has single sign-on. A second factor prevents that, because the link does not replace it.
func (v *view) resetBypassesProvider(ctx context.Context, of, userID, email string) (bool, error) {
	provider, err := v.portal.authenticatorOf(ctx, domainOf(email))
	if err != nil || provider == nil || provider.company != of {
		return false, err
	}
	factors, _, err := v.factors(of, userID)
	if err != nil {
		return false, err
	}
	return factors.none(), nil
}
