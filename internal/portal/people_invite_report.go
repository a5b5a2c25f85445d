package portal

import (
	"context"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// effectNoLink is the kind of effect that says that a user needs a new one-time link.
const effectNoLink = "link_needed"

// reportUninvited adds an effect if the user whom a activates has no way to sign in. No link
// outlasts a deactivation.
func (v *view) reportUninvited(ctx context.Context, a *action, id string) error {
	of := v.caller.Company
	active, err := v.active(id)
	if err != nil || active { // a only confirms an earlier reactivation
		return err
	}
	_, hasPassword, err := v.password(of, id)
	if err != nil || hasPassword != 0 {
		return err
	}
	var u userDoc
	if _, err := v.document(userKey(of, id), &u); err != nil {
		return err
	}
	needsPassword, err := v.portal.byPassword(ctx, of, id, u.Email)
	if err != nil || !needsPassword {
		return err
	}
	a.effects = append(a.effects, &portalv1.Effect{Kind: effectNoLink, Resource: user(id).String(),
		Sentence: u.name() + " has no password, and no earlier invitation link works; resend the invitation"})
	return nil
}

// reportVoidedLink adds an effect if a change of a user's address invalidates their link.
func (v *view) reportVoidedLink(a *action, id, address string) error {
	of := v.caller.Company
	var u userDoc
	if _, err := v.document(userKey(of, id), &u); err != nil {
		return err
	}
	var link userLinkDoc
	version, err := v.document(userLinkKey(of, id), &link)
	if err != nil || version == 0 || emailKey(u.Email) == emailKey(address) {
		return err
	}
	sentence := "The invitation link of " + u.name() + " no longer works; resend the invitation"
	if link.Kind == linkReset {
		sentence = "The password reset link of " + u.name() + " no longer works; reset the password again"
	}
	a.effects = append(a.effects, &portalv1.Effect{Kind: effectNoLink, Resource: user(id).String(), Sentence: sentence})
	return nil
}
