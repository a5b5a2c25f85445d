package portal

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// Kinds of one-time links.
const (
	linkActivation = "activation" // sets the first password
	linkReset      = "reset"
	linkSignIn     = "sign-in" // no secret: an outside authenticator signs the user in
)

const linkPrefix = DocumentPrefix + "link/"

// linkKey is the key of a link. Only the hash of its token is stored.
func linkKey(hash string) string { return linkPrefix + hash }

// userLinkKey is the key of a user's link. A user has at most one.
func userLinkKey(company, id string) string { return companyPrefix(company) + "link/" + id }

// linkDoc names the user of a link.
type linkDoc struct {
	Company string `json:"company"`
	User    string `json:"user"`
}

// userLinkDoc is the link of a user.
type userLinkDoc struct {
	Hash    string    `json:"hash"`
	Kind    string    `json:"kind"`
	Made    time.Time `json:"made"`
	Expires time.Time `json:"expires"`
	Mailed  bool      `json:"mailed,omitempty"` // it was sent only to the user's address
	Issuer  string    `json:"issuer,omitempty"` // id of the administrator to whom it was shown instead

	// NoBypass is set if the link was made on the occasion forgot or reset. Such a link works
	// only while it would not bypass single sign-on.
	NoBypass bool `json:"no_bypass,omitempty"`
}

// linkToken is the prefix of link tokens.
const linkToken = "pemba_link_"

func newLinkToken() string { return linkToken + strings.ToLower(rand.Text()) }

// occasion is the reason for creating a link.
type occasion uint8

const (
	invited   occasion = iota // an authorized caller creates or invites the user
	reinvited                 // the call that created the user is repeated: it creates a link only if the first call did not
	forgot                    // requested by somebody who is not signed in
	queued                    // the queued mail of an invitation is being sent
	reset                     // an administrator resets a password, or the queued mail of any reset is being sent
)

// resets reports whether the occasion is a forgotten password, not an invitation.
func (on occasion) resets() bool { return on == forgot || on == reset }

// whenSent returns the occasion for the link of a queued mail. It is exempt from the limits
// on repetition, because each try needs a new link.
func (on occasion) whenSent() occasion {
	if on.resets() {
		return reset
	}
	return queued
}

// linkPause is the minimum time between two links for a forgotten password.
const linkPause = 5 * time.Minute

// errLink is the answer to every link that does not work, whatever the reason.
var errLink = &Error{Code: NotFound, Msg: "this link was used, has expired or never existed: ask for a new one"}

// errSingleSignOn is the answer to a valid link whose user must sign in at a provider.
var errSingleSignOn = ruleViolation("17", "your company uses single sign-on: enter your email address on the sign-in page")

// sendLink creates a one-time link with which a user of a company sets their password; it
// replaces an earlier link. The link is mailed to the user, and the result is empty.
// Without a mail server the link is returned. Call it after the transaction
// that created the user. note is a message from the person who invites, and may be empty.
func (p *Portal) sendLink(ctx context.Context, company, userID, note string, on occasion) (link string, err error) {
	inviter := &Caller{Company: company, RequestID: CallerOf(ctx).RequestID}
	if c := CallerOf(ctx); c.Company == company {
		inviter.User = c.User
	}
	ctx = WithCaller(ctx, inviter)
	if p.config.Mailer != nil {
		_, err := p.act(ctx, func(v *view, a *action) error {
			a.name = "link.send"
			a.system = true
			a.quiet = true
			return v.queueLink(ctx, a, userID, note, on)
		})
		p.mailer.wake()
		return "", err
	}
	token := newLinkToken()
	var m *message
	_, err = p.act(ctx, func(v *view, a *action) error {
		a.name = "link.send"
		a.system = true
		a.quiet = true
		var err error
		m, err = v.planLink(ctx, a, userID, token, on)
		a.unchanged = m == nil || m.kind == linkSignIn
		return err
	})
	if err != nil || m == nil {
		return "", err
	}
	return p.handOver(m, company, userID, token), nil
}

// linkURL returns the address that a link opens.
func (p *Portal) linkURL(m *message, token string) string {
	if m.kind == linkSignIn {
		return p.publicURL() + "/console/sign-in"
	}
	return p.publicURL() + "/console/invite/" + token
}

// handOver returns a link that no mail server can send. The link must stay out of the log,
// whose readers could otherwise sign in as the user.
func (p *Portal) handOver(m *message, company, userID, token string) string {
	p.log.Debug("a one-time link was made for the caller to pass on", "kind", m.kind, "user", userID, "company", company)
	return p.linkURL(m, token)
}

// planLink plans a new link for a user. It returns nil if the user should not get one.
func (v *view) planLink(ctx context.Context, a *action, userID, token string, on occasion) (*message, error) {
	of := v.caller.Company
	var u userDoc
	if version, err := v.document(userKey(of, userID), &u); err != nil || version == 0 {
		return nil, err
	}
	if active, err := v.active(userID); err != nil || !active {
		return nil, err
	}
	if on.resets() {
		if bypasses, err := v.resetBypassesProvider(ctx, of, userID, u.Email); err != nil || bypasses {
			return nil, err
		}
	}
	if ok, err := v.portal.byPassword(ctx, of, userID, u.Email); err != nil || !ok {
		if err != nil || on.resets() {
			return nil, err
		}
		return &message{user: userID, to: u.Email, name: u.name(), kind: linkSignIn}, nil
	}
	a.requireRelationship(v.company(), "deactivated", subject(user(userID), ""), false)
	policies, _, err := v.policies(of)
	if err != nil {
		return nil, err
	}
	var old userLinkDoc
	version, err := v.document(userLinkKey(of, userID), &old)
	if err != nil {
		return nil, err
	}
	now := v.engine.Now
	password, had, err := v.password(of, userID)
	if err != nil {
		return nil, err
	}
	if (on == forgot && now.Sub(old.Made) < linkPause) || (on == reinvited && (version != 0 || password.Hash != "")) {
		return nil, nil
	}
	d := userLinkDoc{Hash: hashSecret(token), Kind: linkActivation, Made: now, Expires: now.Add(policies.link()), Mailed: v.portal.config.Mailer != nil}
	d.NoBypass = on.resets()
	if !d.Mailed {
		d.Issuer = v.caller.User
	}
	if had != 0 {
		d.Kind = linkReset
	}
	if version != 0 {
		a.document(drop(linkKey(old.Hash)))
	}
	a.document(at(version, putSealed(userLinkKey(of, userID), d)), putSealed(linkKey(d.Hash), linkDoc{of, userID}))
	return &message{user: userID, to: u.Email, name: u.name(), kind: d.Kind, expires: d.Expires}, nil
}

// voidLink plans to invalidate a user's link, if there is one, and makes the action fail
// if another is created meanwhile.
func (v *view) voidLink(a *action, company, userID string) error {
	var old userLinkDoc
	version, err := v.document(userLinkKey(company, userID), &old)
	switch {
	case err != nil:
		return err
	case version == 0:
		a.requireVersion(userLinkKey(company, userID), 0)
	default:
		a.document(at(version, drop(userLinkKey(company, userID))), drop(linkKey(old.Hash)))
	}
	return nil
}

// link is a valid one-time link.
type link struct {
	linkDoc
	userLinkDoc
	version store.Revision
	user    userDoc
}

// findLink returns the link of a token, or errLink. Unless a is nil, a fails if the link
// is revoked before it commits.
func (v *view) findLink(ctx context.Context, a *action, token string) (*link, error) {
	if !strings.HasPrefix(token, linkToken) {
		return nil, errLink
	}
	l := &link{}
	version, err := v.document(linkKey(hashSecret(token)), &l.linkDoc)
	if err == nil && version != 0 {
		l.version, err = v.document(userLinkKey(l.Company, l.User), &l.userLinkDoc)
	}
	if err == nil && l.version != 0 {
		_, err = v.document(userKey(l.Company, l.User), &l.user)
	}
	if err != nil {
		return nil, err
	}
	if l.version == 0 || l.Hash != hashSecret(token) || !v.engine.Now.Before(l.Expires) {
		return nil, errLink
	}
	cutoffs, err := v.cutoffs(l.Company)
	if err != nil {
		return nil, err
	}
	if !l.Made.After(cutoffs.Link) {
		return nil, errLink
	}
	if l.Issuer != "" {
		if err := v.unrevoked(a, revokedKey(l.Company, l.Issuer, credDelegated), l.version, errLink); err != nil {
			return nil, err
		}
		// The user may have been given a role since the link was shown.
		outranks, err := v.outranks(ctx, l.User, subject(user(l.Issuer), ""))
		if err != nil {
			return nil, err
		}
		if outranks {
			return nil, errLink
		}
	}
	return l, v.unrevoked(a, revokedKey(l.Company, l.User, credLinks), l.version, errLink)
}

// RequestLink mails a link to the user with an address. It answers before it looks the
// address up, so the answer does not reveal whether a user has it.
func (s *sessionService) RequestLink(_ context.Context, r *portalv1.RequestLinkRequest) (*portalv1.RequestLinkResponse, error) {
	address, err := email("email", r.Email)
	if err != nil { // the error does not repeat the input: people enter passwords in the wrong field
		return nil, invalid("email", "not an email address; use the form name@example.com")
	}
	if s.config.Mailer == nil {
		return nil, ruleViolation("18", "this portal cannot send email; ask an administrator of your company for a link")
	}
	s.mailer.ask(address)
	return &portalv1.RequestLinkResponse{}, nil
}

// InspectLink returns whom a link belongs to.
func (s *sessionService) InspectLink(ctx context.Context, r *portalv1.InspectLinkRequest) (*portalv1.InspectLinkResponse, error) {
	v, err := s.acknowledged(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	l, err := v.findLink(ctx, nil, r.Token)
	if err != nil {
		return nil, err
	}
	var c companyDoc
	if _, err := v.document(companyKey(l.Company), &c); err != nil {
		return nil, err
	}
	return &portalv1.InspectLinkResponse{
		Kind: l.Kind, Email: l.user.Email, GivenName: l.user.GivenName, Surname: l.user.Surname,
		CompanyName: c.Name, ExpiresAt: timestamppb.New(l.Expires),
	}, nil
}

// RedeemLink uses up a link: it sets the user's password, ends all their sessions,
// revokes their machine tokens if the request says so, and signs them in.
func (s *sessionService) RedeemLink(ctx context.Context, r *portalv1.RedeemLinkRequest) (*portalv1.SignInResponse, error) {
	l, policies, err := s.openLink(ctx, r.Token)
	if err != nil {
		return nil, err
	}
	password, err := s.newPassword(ctx, r.Password, l.user.Email, policies)
	if err != nil {
		return nil, err
	}
	if ok, err := s.byPassword(ctx, l.Company, l.User, l.user.Email); err != nil || !ok {
		if err == nil {
			err = errSingleSignOn
		}
		return nil, err
	}
	names := l.user
	if l.Kind == linkActivation {
		if err := names.rename(r.GivenName, r.Surname); err != nil {
			return nil, err
		}
	}
	who := &account{emailDoc: emailDoc(l.linkDoc), policies: policies}
	ctx = s.actingAs(ctx, &who.emailDoc)
	var session *begun
	asked := false // for a second factor, which a link does not replace
	written, err := s.act(ctx, func(v *view, a *action) error {
		has, version, err := v.factors(l.Company, l.User)
		if err != nil {
			return err
		}
		a.requireVersion(factorsKey(l.Company, l.User), version)
		session = &begun{}
		asked = !has.none() || policies.SecondFactor
		if !asked {
			session, err = v.newSession(ctx, who, "link", methodsOf["link"]...)
			if err != nil {
				return err
			}
		}
		a.name = "password.set"
		a.on = company(l.Company)
		a.permission = "sign_in"
		a.target = user(l.User)
		a.sentence = fmt.Sprintf("set a password by the %s link and signed in", l.Kind)
		return v.planRedeem(ctx, a, r, names, password, session)
	})
	if err != nil {
		return nil, err
	}
	if asked {
		if who.read, err = s.replica.ParseToken(written.WrittenAt.Token); err != nil {
			return nil, err
		}
		second, err := s.second(ctx, who, "link")
		return &portalv1.SignInResponse{SecondFactor: second, WrittenAt: written.WrittenAt}, err
	}
	s.ReportDisplaced(ctx, session.displaced)
	return &portalv1.SignInResponse{Token: session.token, ExpiresAt: timestamppb.New(session.expires), WrittenAt: written.WrittenAt}, nil
}

// openLink returns a link and the policies of its company.
func (p *Portal) openLink(ctx context.Context, token string) (*link, *policiesDoc, error) {
	v, err := p.newest(ctx)
	if err != nil {
		return nil, nil, err
	}
	defer v.close()
	l, err := v.findLink(ctx, nil, token)
	if err != nil {
		return nil, nil, err
	}
	policies, _, err := v.policies(l.Company)
	return l, policies, err
}

func (v *view) planRedeem(ctx context.Context, a *action, r *portalv1.RedeemLinkRequest, names userDoc, password *passwordDoc, session *begun) error {
	l, err := v.findLink(ctx, a, r.Token)
	if err != nil {
		return err
	}
	if may, err := v.may(ctx, a.on, a.permission); err != nil || !may {
		if err == nil {
			err = errLink // the user was deactivated meanwhile
		}
		return err
	}
	if l.NoBypass { // the provider may have been added, or the factor removed, since the link was made
		bypasses, err := v.resetBypassesProvider(ctx, l.Company, l.User, l.user.Email)
		if err != nil {
			return err
		}
		if bypasses {
			return errSingleSignOn
		}
	}
	var u userDoc
	version, err := v.document(userKey(l.Company, l.User), &u)
	if err != nil {
		return err
	}
	if u.GivenName != names.GivenName || u.Surname != names.Surname {
		u.GivenName = names.GivenName
		u.Surname = names.Surname
		a.document(at(version, put(userKey(l.Company, l.User), u)))
	}
	e, err := v.revoke(ctx, a, l.Company, l.User, "", signInCredentials(r.RevokeTokens)...)
	if err != nil {
		return err
	}
	if e != (ended{}) {
		a.sentence += "; " + e.String()
	}
	a.document(drop(attemptsKey(u.Email)))
	a.document(putSealed(passwordKey(l.Company, l.User), password))
	a.document(session.updates...)
	return v.planVerified(a, l)
}

// rename sets the names given in a request; empty ones leave the old name.
func (u *userDoc) rename(given, surname string) error {
	if given != "" {
		name, err := line("given_name", given, 1, 100)
		if err != nil {
			return err
		}
		u.GivenName = name
	}
	if surname != "" {
		name, err := line("surname", surname, 0, 100)
		if err != nil {
			return err
		}
		u.Surname = name
	}
	return nil
}
