package portal

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/internal/lib/errtype"
	"github.com/pemba-authz/pemba/internal/portal/sso"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

const (
	attemptPrefix = DocumentPrefix + "outside/" // sign-ins that are under way, by the hash of their state
	attemptTime   = 10 * time.Minute            // from the redirect to an authenticator until its answer
	maxReturnTo   = 1_000
)

// attemptDoc is a sign-in by an outside authenticator that is under way.
type attemptDoc struct {
	Company       string    `json:"company"`
	Authenticator string    `json:"authenticator"`
	Issuer        string    `json:"issuer"` // that was asked
	Nonce         string    `json:"nonce"`
	Verifier      string    `json:"verifier"`
	ReturnTo      string    `json:"return_to"`
	Begun         time.Time `json:"begun"`

	Entered  string           `json:"entered,omitempty"` // id of the user whose address was entered
	Demand   *serviceDemand   `json:"demand,omitempty"`
	Founding *outsideFounding `json:"founding,omitempty"` // the first run that it is part of

	providerFault bool // it failed because of the provider or its settings
}

// home is where people land who wanted to go nowhere in particular.
const home = "/console/"

// returnPath reads where to go after a sign-in: a page of the console, or the
// identity provider that asked for it. Nothing else, so that no link to here leads
// elsewhere.
func returnPath(text string) (string, error) {
	if text == "" {
		return home, nil
	}
	u, err := url.Parse(text)
	bad := err != nil || len(text) > maxReturnTo || u.Scheme != "" || u.Host != "" || u.User != nil || u.Opaque != "" ||
		strings.ContainsAny(text, "\\\r\n\t") || strings.Contains(u.Path, "..") ||
		(!strings.HasPrefix(u.Path, home) && u.Path != "/console" && u.Path != continuePath)
	if bad {
		return "", invalid("return_to", "must be a path in the console; omit it to go to the start page")
	}
	return text, nil
}

// BeginSignIn says how an address signs in: with a password, or by an authenticator,
// to which the browser is sent. That depends on the domain alone, not on whether
// somebody has the address.
func (s *sessionService) BeginSignIn(ctx context.Context, r *portalv1.BeginSignInRequest) (*portalv1.BeginSignInResponse, error) {
	address, err := email("email", r.Email)
	if err != nil { // the error does not repeat the input: people enter passwords in the wrong field
		return nil, invalid("email", "not an email address; use the form name@example.com")
	}
	to, err := returnPath(r.ReturnTo)
	if err != nil {
		return nil, err
	}
	by, err := s.authenticatorOf(ctx, domainOf(address))
	if err != nil || by == nil {
		return &portalv1.BeginSignInResponse{}, err
	}
	redirect, err := s.beginOutside(ctx, by, address, to)
	if err != nil {
		return nil, err
	}
	return &portalv1.BeginSignInResponse{Redirect: redirect, Authenticator: by.Name}, nil
}

// beginOutside keeps a sign-in that is under way, and returns where the browser goes.
func (p *Portal) beginOutside(ctx context.Context, by *authenticator, address, to string) (string, error) {
	v, err := p.newest(ctx)
	if err != nil {
		return "", err
	}
	provider, providerErr := v.provider(by)
	demand, demandErr := v.demandOf(to)
	var entered emailDoc
	_, err = v.document(emailKey(address), &entered)
	v.close()
	if err := errors.Join(providerErr, demandErr, err); err != nil {
		return "", err
	}
	d := attemptDoc{Company: by.company, Authenticator: by.id, ReturnTo: to, Demand: demand}
	if entered.Company == by.company {
		d.Entered = entered.User
	}
	redirect, err := p.sendOutside(ctx, provider, address, d)
	if _, ok := errors.AsType[*sso.UnreachableError](err); ok {
		p.log.Warn("an outside authenticator is unreachable", "company", by.company, "authenticator", by.id, "error", err)
		d.providerFault = true
		p.noteOutside(ctx, &d, nil, whySilent)
		return "", &replica.UnavailableError{Msg: "“" + by.Name + "” is temporarily unreachable: try again", RetryAfter: 5 * time.Second}
	}
	return redirect, err
}

// sendOutside asks where a provider wants the browser, and keeps the attempt until it
// comes back. It returns an *sso.UnreachableError.
func (p *Portal) sendOutside(ctx context.Context, provider sso.Provider, address string, d attemptDoc) (string, error) {
	attempt := sso.NewAttempt()
	if d.Demand != nil {
		attempt.MaxAge = d.Demand.MaxAge
	}
	redirect, err := p.outside.Begin(ctx, provider, attempt, address)
	if err != nil {
		return "", err
	}
	d.Issuer = provider.Issuer
	d.Nonce = attempt.Nonce
	d.Verifier = attempt.Verifier
	d.Begun = p.now()
	tx := store.Transaction{Actor: "portal", Documents: []store.DocumentUpdate{at(0, putSealed(attemptPrefix+hashSecret(attempt.State), d))}}
	_, err = p.replica.Propose(ctx, replica.Proposal{Tx: tx, RequestID: CallerOf(ctx).RequestID})
	return redirect, err
}

// errOutside is the one answer to a sign-in by an authenticator that fails, whatever
// the reason. The audit log of the company has it.
var errOutside = &Error{Code: NotSignedIn, Msg: "the sign-in did not succeed: start again, or ask an administrator of your company"}

// Answer is with what a browser comes back from an outside authenticator.
type Answer struct {
	State, Cookie string // the same, if the browser is the one that was sent there
	Code, Issuer  string // Issuer may be empty
	Error         string // instead of the code
}

// FinishSignIn begins a session for the person that an authenticator names: an
// active user of its company whose address it may speak for, or the first person of an
// installation. It returns where the browser goes, to a page that says so if it failed.
// A state is used up, whatever follows. If the caller has a valid session that serves this
// sign-in too, the result has no token.
func (p *Portal) FinishSignIn(ctx context.Context, answer Answer) (session *portalv1.SignInResponse, goTo string, err error) {
	if answer.State == "" || subtle.ConstantTimeCompare([]byte(answer.State), []byte(answer.Cookie)) != 1 {
		p.noteOtherBrowser(ctx, answer.State)
		return nil, failedSignIn(home), errOutside
	}
	d, err := p.takeAttempt(ctx, answer.State)
	if d == nil {
		return nil, failedSignIn(home), err
	}
	if err != nil {
		return nil, failedSignIn(cmp.Or(d.ReturnTo, home)), err
	}
	if d.Founding != nil {
		return p.finishFirstRun(ctx, d, answer)
	}
	by, who, why, err := p.identify(ctx, d, answer)
	if err == nil && why == "" {
		session, err = p.enterOutside(ctx, by, who, d)
		if errors.Is(err, errSignIn) {
			err = nil
			why = whyInactive
		}
	}
	if err != nil {
		return nil, failedSignIn(d.ReturnTo), err
	}
	if why != "" {
		p.noteOutside(ctx, d, who, why)
		return nil, failedSignIn(d.ReturnTo), errOutside
	}
	return session, d.ReturnTo, nil
}

// failedSignIn is the page that says that a sign-in by an authenticator failed.
func failedSignIn(to string) string {
	return "/console/sign-in?failed=outside&to=" + url.QueryEscape(to)
}

// takeAttempt uses up a sign-in that is under way: of two who come with its state one
// gets it.
func (p *Portal) takeAttempt(ctx context.Context, state string) (*attemptDoc, error) {
	v, err := p.newest(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	var d attemptDoc
	key := attemptPrefix + hashSecret(state)
	version, err := v.document(key, &d)
	if err != nil {
		return nil, err
	}
	if version == 0 {
		return nil, errOutside
	}
	tx := store.Transaction{Actor: "portal", Documents: []store.DocumentUpdate{at(version, drop(key))}}
	if _, err = p.replica.Propose(ctx, replica.Proposal{Tx: tx}); overtaken(err) {
		return nil, errOutside
	}
	if err == nil && v.engine.Now.Sub(d.Begun) > attemptTime {
		err = errOutside
		if d.Founding == nil {
			p.noteOutside(ctx, &d, nil, whyLate)
		}
	}
	return &d, err
}

// identified is who an authenticator says that somebody is, and which user that is.
type identified struct {
	account
	subject string // hash of issuer and subject
}

// identify asks the authenticator who it is. why says, for the audit log, why nobody
// may sign in.
func (p *Portal) identify(ctx context.Context, d *attemptDoc, answer Answer) (by *authenticator, who *identified, why string, err error) {
	v, err := p.newest(ctx)
	if err != nil {
		return nil, nil, "", err
	}
	defer v.close()
	by, err = v.authenticator(claimDoc{d.Company, d.Authenticator})
	if err != nil {
		return nil, nil, "", err
	}
	if by == nil || by.Issuer != d.Issuer {
		return by, nil, whyChanged, nil
	}
	provider, err := v.provider(by)
	if err != nil {
		return nil, nil, "", err
	}
	person, why, err := p.ask(ctx, provider, d, answer)
	if err == nil && why == "" {
		who, why, err = p.recognise(ctx, by, person)
	}
	if who != nil {
		who.authenticator = by.id
		who.read = v.snap.Revision()
		who.authTime = person.AuthTime
		if why == "" && d.Demand.ignored(d.Begun, person.AuthTime) {
			why = whyNotRecent
		}
	}
	return by, who, why, err
}

// ask returns who a provider says that somebody is. why says why it does not.
func (p *Portal) ask(ctx context.Context, provider sso.Provider, d *attemptDoc, answer Answer) (person *sso.Person, why string, err error) {
	switch {
	case answer.Issuer != "" && !sso.Names(provider.Issuer, answer.Issuer): // RFC 9207
		return nil, whyOtherProvider, nil
	case answer.Error != "" || answer.Code == "":
		return nil, sso.ExplainError(whyRefused, answer.Error), nil
	}
	person, err = p.outside.Finish(ctx, provider, sso.Attempt{Nonce: d.Nonce, Verifier: d.Verifier}, answer.Code)
	_, unreachable := errors.AsType[*sso.UnreachableError](err)
	d.providerFault = unreachable || errtype.Is[*sso.ProviderFault](err)
	switch {
	case errors.Is(err, sso.ErrRefused):
		p.log.Warn("a sign-in through an outside authenticator failed",
			"company", d.Company, "authenticator", d.Authenticator, "error", err)
		return nil, strings.TrimPrefix(err.Error(), sso.ErrRefused.Error()+": "), nil
	case unreachable:
		p.log.Warn("an outside authenticator is unreachable", "company", d.Company, "authenticator", d.Authenticator, "error", err)
		return nil, whySilent, nil
	}
	return person, "", err
}

// identityKey is where the user is found whom an authenticator knows by a name that
// stays, once they have signed in by it; userIdentityKey is the way back.
func identityKey(by *authenticator, subject string) string {
	return identityPrefix + by.company + "/" + by.id + "/subject/" + subject
}
func userIdentityKey(by *authenticator, userID string) string {
	return identityPrefix + by.company + "/" + by.id + "/user/" + userID
}

const identityPrefix = DocumentPrefix + "identity/"

type identityDoc struct {
	User    string `json:"user,omitempty"`
	Subject string `json:"subject,omitempty"` // hash

	// Only at userIdentityKey; see signin_authenticators_issuer.go.
	Issuer string `json:"issuer,omitempty"`
	Held   bool   `json:"held,omitempty"`
}

// subjectHash names a person of a provider in keys.
func subjectHash(issuer, subject string) string {
	sum := sha256.Sum256([]byte(issuer + "\x00" + subject))
	return hex.EncodeToString(sum[:])
}

// recognise returns which user somebody is whom an authenticator has identified: the
// one it was linked to at the first sign-in, or else the one who has the address, if
// the authenticator has verified it. why says why it is nobody.
func (p *Portal) recognise(ctx context.Context, by *authenticator, person *sso.Person) (*identified, string, error) {
	v, err := p.newest(ctx)
	if err != nil {
		return nil, "", err
	}
	defer v.close()
	who := &identified{subject: subjectHash(by.Issuer, person.Subject)}
	var known identityDoc
	version, err := v.document(identityKey(by, who.subject), &known)
	if err != nil {
		return nil, "", err
	}
	if version != 0 {
		who.emailDoc = emailDoc{Company: by.company, User: known.User}
	} else if why, err := v.byAddress(by, person, who); err != nil || why != "" {
		return who, why, err
	}
	var u userDoc
	if version, err = v.document(userKey(who.Company, who.User), &u); err != nil {
		return nil, "", err
	}
	if version == 0 {
		return who, whyUserGone, nil
	}
	who.email = u.Email
	if two, err := v.hasSecondUser(ctx, person, who); err != nil || two {
		return who, whyTwoUsers, err
	}
	speaks, err := p.authenticatorOf(ctx, domainOf(u.Email))
	if err != nil {
		return nil, "", err
	}
	if speaks == nil || speaks.company != by.company || speaks.id != by.id {
		return who, whyDomain, nil
	}
	who.policies, _, err = v.policies(by.company)
	return who, "", err
}

// believed returns the address of a person, if it is valid. why says why the authenticator's
// word is not enough to link it. Of an issuer that many organisations share anybody could
// make up what it does not verify.
func (d *authenticatorDoc) believed(person *sso.Person) (address, why string) {
	address, err := email("email", person.Email)
	if err != nil {
		return "", whyNoAddress
	}
	own := slices.Contains(d.Domains, domainOf(address)) && !person.Shared
	switch {
	case own && d.Trust == trustAll:
		return address, ""
	case person.Unmanaged:
		return address, whyUnmanaged
	case person.Verified == sso.Yes, own && d.Trust == trustUndenied && person.Verified == sso.Unsaid:
		return address, ""
	}
	return address, whyUnverified
}

// byAddress finds the user of the address by which an authenticator knows a person.
func (v *view) byAddress(by *authenticator, person *sso.Person, who *identified) (why string, err error) {
	address, why := by.believed(person)
	if address == "" {
		return why, nil
	}
	who.email = address
	if _, err := v.document(emailKey(address), &who.emailDoc); err != nil {
		return "", err
	}
	if who.Company != by.company {
		who.emailDoc = emailDoc{}
		return cmp.Or(why, whyNoUser), nil
	}
	var link identityDoc
	if _, err := v.document(userIdentityKey(by, who.User), &link); err != nil || why != "" {
		return why, err
	}
	return v.linkConflict(by, link, who.subject)
}

// enterOutside begins the session, and links the user at their first sign-in.
func (p *Portal) enterOutside(ctx context.Context, by *authenticator, who *identified, d *attemptDoc) (*portalv1.SignInResponse, error) {
	if err := p.link(ctx, by, who); err != nil {
		return nil, err
	}
	sentence := signedInBy(by.Name)
	shared, err := p.sharedSession(ctx, who, d)
	if err != nil {
		return nil, err
	}
	if shared != nil {
		p.noteAttempt(ctx, &who.account, sentence, "")
		return shared, nil
	}
	return p.enterBy(ctx, &who.account, by.Name, sentence, func(v *view, a *action) ([]string, error) {
		return nil, v.answerDemand(a, d.Demand, who.authTime)
	})
}

// link keeps which person of an authenticator a user is, unless it is known.
func (p *Portal) link(ctx context.Context, by *authenticator, who *identified) error {
	_, err := p.act(p.actingAs(ctx, &who.emailDoc), func(v *view, a *action) error {
		a.name = "identity.link"
		a.on = company(by.company)
		a.permission = "sign_in"
		a.target = user(who.User)
		a.sentence = fmt.Sprintf("was linked to their account at “%s”", by.Name)
		if may, err := v.may(ctx, a.on, a.permission); err != nil || !may {
			if err == nil {
				err = errSignIn
			}
			return err
		}
		if err := v.stillProved(a, &who.account); err != nil {
			return err
		}
		return v.planLinked(a, by, who)
	})
	return err
}

// planLinked plans a user's link, in place of one to a previous issuer.
func (v *view) planLinked(a *action, by *authenticator, who *identified) error {
	var holder, old identityDoc
	holderVersion, err := v.document(identityKey(by, who.subject), &holder)
	if err != nil {
		return err
	}
	version, err := v.document(userIdentityKey(by, who.User), &old)
	if err != nil {
		return err
	}
	why, err := v.linkConflict(by, old, who.subject)
	link := identityDoc{Subject: who.subject, Issuer: by.Issuer}
	switch {
	case err != nil:
		return err
	case why != "", holderVersion != 0 && holder.User != who.User: // linked otherwise meanwhile
		return errSignIn
	case old == link:
		a.unchanged = true
		return nil
	case old.Subject == who.subject: // only records the issuer, or releases the hold
		a.quiet = true
	case old.Subject != "":
		a.sentence += " after its issuer changed"
		a.document(drop(identityKey(by, old.Subject)))
	}
	if holderVersion == 0 {
		a.document(at(0, putSealed(identityKey(by, who.subject), identityDoc{User: who.User})))
	} else { // its version dates the link
		a.requireVersion(identityKey(by, who.subject), holderVersion)
	}
	a.document(at(version, putSealed(userIdentityKey(by, who.User), link)))
	return nil
}

// linked keeps that a user is a person of an authenticator: both are of nobody yet.
func linked(by *authenticator, userID, subject string) []store.DocumentUpdate {
	return []store.DocumentUpdate{
		at(0, putSealed(identityKey(by, subject), identityDoc{User: userID})),
		at(0, putSealed(userIdentityKey(by, userID), identityDoc{Subject: subject, Issuer: by.Issuer})),
	}
}
