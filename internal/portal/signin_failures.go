package portal

import "context"

const actionSignIn = "session.begin"

// Why a sign-in was refused, and the remedy. A reason contains nothing that a visitor or a
// provider can choose, because notes are limited per reason.
const (
	whyWrongProof    = "the proof was wrong, or the user is not active"
	whyNoPassword    = "the user must use single sign-on; in its domains, only administrators can use a password"
	whyRefused       = "the identity provider refused the sign-in" // oautherror adds the remedy
	whyOtherProvider = "the answer came from another provider; check the issuer"
	whySilent        = "the identity provider does not answer; check for an outage, and that the server can reach the issuer"
	whyChanged       = "the identity provider was changed meanwhile; try again"
	whyLate          = "the user took more than ten minutes at the provider; try again"
	whyOtherBrowser  = "the browser returned without this sign-in's cookie; try again in one browser, at the public URL"
	whyNoAddress     = "the identity provider gave no email address; set one for the user at the provider"
	whyUnverified    = "the identity provider has not verified the email address; " +
		"verify it at the provider, or change its trusted addresses in the sign-in settings"
	whyUnmanaged = "the Google account belongs to no organization (no hd claim); use a Google Workspace account"
	whyNoUser    = "nobody in the company has the email address; add the user, or correct their address"
	whyUserGone  = "the linked user is gone; add the user again"
	whyInactive  = "the user is not active; activate them if they should have access"
	whyDomain    = "the identity provider does not have the domain of the user's address; add the domain to it"
	whyLinked    = "the user is linked to another account at the identity provider; " + unlinkRemedy
	whyLinkHeld  = "the user was deactivated, so they remain linked to an account at the previous issuer; " + unlinkRemedy
	whyTwoUsers  = "the account at the identity provider is linked to this deactivated user, but another user has its address; " +
		"if both are the same person, deactivate and erase the other user, then give this user the address and activate them"
	whyNotRecent = "a service demanded reauthentication, but the provider reported an older sign-in; " +
		"sign out at the provider, and try again"

	unlinkRemedy = "if this is the same person, unlink the user on their page or with pemba user unlink; " +
		"if the address was reused, deactivate and erase the user instead"
)

// outsideFailure begins the sentence of a refused sign-in through an authenticator.
const outsideFailure = "failed to sign in with the identity provider"

// noteOutside records a refused sign-in in the audit log of the company. It names the person
// whom the provider identified, or else the user whose address was entered. Only the provider
// can put an unknown address into the log: people enter passwords in the wrong field.
func (p *Portal) noteOutside(ctx context.Context, d *attemptDoc, who *identified, why string) {
	c := *CallerOf(ctx)
	c.Company = d.Company
	v, err := p.newest(WithCaller(ctx, &c))
	if err != nil {
		p.log.Warn("an audit record could not be written", "error", err)
		return
	}
	defer v.close()
	e := v.entry(actionSignIn, company(d.Company).String(), "")
	e.Result = resultRefused
	e.Sentence = outsideFailure
	e.Reason = why
	e.After = signInDetails{Authenticator: d.Authenticator, ProviderFault: d.providerFault}.encode()
	key := noteKey{company: d.Company, address: e.Address, action: e.Action, reason: why}
	switch {
	case who != nil && who.User != "":
		v.nameRefused(e, who.User)
		key.actor = who.User // colleagues share the office's network address
	case who != nil && who.email != "":
		e.Sentence += " as " + who.email
	case d.Entered != "":
		v.nameRefused(e, d.Entered)
	}
	p.notes.put(key, e)
}

// nameRefused makes a user the target of a refused sign-in.
func (v *view) nameRefused(e *entryDoc, userID string) {
	e.Target = user(userID).String()
	e.TargetName = v.person(userID)
	e.Sentence += " as " + e.TargetName
}

// noteOtherBrowser records an answer that arrived without its cookie. The attempt stays, so
// that the browser which began it can still finish it.
func (p *Portal) noteOtherBrowser(ctx context.Context, state string) {
	v, err := p.newest(ctx)
	if err != nil {
		p.log.Warn("an audit record could not be written", "error", err)
		return
	}
	defer v.close()
	var d attemptDoc
	version, err := v.document(attemptPrefix+hashSecret(state), &d)
	if err != nil || version == 0 || d.Founding != nil {
		return
	}
	why := whyOtherBrowser
	if v.engine.Now.Sub(d.Begun) > attemptTime {
		why = whyLate
	}
	p.noteOutside(ctx, &d, nil, why)
}

// unmatchedSignIn reports whether the entry is a refused sign-in of somebody who was no user.
// Its sentence may have their address.
func (e *entryDoc) unmatchedSignIn() bool {
	return e.Action == actionSignIn && e.Result == resultRefused && e.TargetName == ""
}
