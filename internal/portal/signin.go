package portal

import (
	"context"
	"errors"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// sessionService is pemba.portal.v1.SessionService. This file has the sign-in with a
// password, credential_onetime_links.go and operator_firstrun.go the other built-in ways to sign in, and
// signin_outside.go the outside identity providers. people_me.go and credential_tokens.go have what users
// manage for themselves.
type sessionService struct {
	portalv1.UnimplementedSessionServiceServer
	*Portal
}

// SessionService returns the service for signing in. The server itself answers those of
// its methods that concern API keys.
func (p *Portal) SessionService() portalv1.SessionServiceServer { return &sessionService{Portal: p} }

// errSignIn is the answer to every sign-in that fails, whatever the reason.
var errSignIn = &Error{Code: NotSignedIn, Msg: "the email address or password is incorrect"}

// account is what is known about an address that is used to sign in.
type account struct {
	emailDoc // zero: nobody has the address
	email    string
	hash     string // of the password; "": there is none, or they sign in without
	policies *policiesDoc

	authenticator string         // id of the outside authenticator that identified the user
	read          store.Revision // of the state against which the user's proof was checked
	authTime      time.Time      // when the authenticator checked credentials; zero: unknown
}

// stillProved returns errSignIn if the proof for a sign-in was revoked while it was being
// checked, and makes the action fail if that happens before it commits.
func (v *view) stillProved(a *action, who *account) error {
	if who.authenticator != "" {
		if err := v.unrevoked(a, revokedKey(who.Company, who.authenticator, credSessions), who.read, errSignIn); err != nil {
			return err
		}
	}
	return v.unrevoked(a, revokedKey(who.Company, who.User, credTickets), who.read, errSignIn)
}

// account looks up an address. It does the same reads for an address that nobody has, so
// that the time reveals nothing.
func (p *Portal) account(ctx context.Context, address string) (*account, error) {
	v, err := p.newest(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	a := &account{read: v.snap.Revision()}
	taken := ""
	if a.email, err = email("email", address); err == nil {
		taken = a.email
	} else { // nobody has what is none, and it is treated like any other
		a.email = cutText(strings.TrimSpace(address), maxEmail)
	}
	attempts, _, err := v.attempts(a.email)
	if err != nil {
		return nil, err
	}
	if wait := attempts.locked(v.engine.Now); wait > 0 {
		return nil, lockedOut(wait)
	}
	if _, err = v.document(emailKey(taken), &a.emailDoc); err != nil {
		return nil, err
	}
	password, _, err := v.password(a.Company, a.User)
	if err != nil {
		return nil, err
	}
	a.hash = password.Hash
	stranger, err := p.strangerPolicies(ctx, a.email)
	if err != nil {
		return nil, err
	}
	a.policies, _, err = v.policies(a.Company)
	if a.User == "" {
		a.policies = stranger
	}
	return a, err
}

// SignIn begins a session with e-mail and password.
func (s *sessionService) SignIn(ctx context.Context, r *portalv1.SignInRequest) (*portalv1.SignInResponse, error) {
	who, err := s.account(ctx, r.Email)
	if err != nil {
		return nil, err
	}
	right, err := s.hasher.matches(ctx, r.Password, who.hash)
	if err != nil {
		return nil, err
	}
	why := whyWrongProof
	if right {
		if right, err = s.byPassword(ctx, who.Company, who.User, who.email); err != nil {
			return nil, err
		}
		if !right {
			why = whyNoPassword
		}
	}
	if right {
		resp := &portalv1.SignInResponse{}
		if resp.SecondFactor, err = s.second(ctx, who, "password"); err == nil && resp.SecondFactor == nil {
			resp, err = s.enter(ctx, who, "password", "signed in with a password")
		}
		if !errors.Is(err, errSignIn) {
			return resp, err
		}
	}
	if err := s.fail(ctx, who.email, who.policies); err != nil {
		return nil, err
	}
	s.noteAttempt(ctx, who, "failed to sign in with a password", why)
	return nil, errSignIn
}

// enter starts a session for a person who proved their identity, if the engine allows
// sign_in at that revision. It returns errSignIn if not. A sign-in with a password also
// clears the failed attempts, and is refused while the address is locked out.
func (p *Portal) enter(ctx context.Context, who *account, by, sentence string) (*portalv1.SignInResponse, error) {
	return p.enterBy(ctx, who, by, sentence, func(*view, *action) ([]string, error) { return methodsOf[by], nil })
}

// methodsOf says what proved who somebody is who signs in by the built-in authenticator
// (RFC 8176). What others ask for they say themselves.
var methodsOf = map[string][]string{"password": {"pwd"}, "link": {"pwd"}}

// enterBy is enter for people who must prove more, such as a second factor: proves plans
// that, and returns the method.
func (p *Portal) enterBy(ctx context.Context, who *account, by, sentence string, proves func(v *view, a *action) ([]string, error)) (*portalv1.SignInResponse, error) {
	ctx = p.actingAs(ctx, &who.emailDoc)
	var session *begun
	written, err := p.act(ctx, func(v *view, a *action) error {
		a.name = actionSignIn
		a.on = company(who.Company)
		a.permission = "sign_in"
		a.quiet = true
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
		if who.hash != "" { // only passwords can be guessed: the lockout applies to the built-in authenticator (rule 18)
			if err := v.forgive(a, who.email); err != nil {
				return err
			}
		}
		methods, err := proves(v, a)
		if err != nil {
			return err
		}
		session, err = v.newSession(ctx, who, by, methods...)
		if err != nil {
			return err
		}
		a.document(session.updates...)
		if !who.authTime.IsZero() {
			a.document(putSealed(authTimePrefix+hashSecret(session.token), authTimeDoc{At: who.authTime}))
		}
		return v.endOldestSessions(ctx, a, who.Company, who.User)
	})
	if err != nil {
		return nil, err
	}
	p.ReportDisplaced(ctx, session.displaced)
	p.noteAttempt(ctx, who, sentence, "")
	return &portalv1.SignInResponse{Token: session.token, ExpiresAt: timestamppb.New(session.expires), WrittenAt: written.WrittenAt}, nil
}

// forgive plans to clear the failed attempts, unless the address is locked out.
func (v *view) forgive(a *action, email string) error {
	attempts, version, err := v.attempts(email)
	if err != nil {
		return err
	}
	if wait := attempts.locked(v.engine.Now); wait > 0 {
		return lockedOut(wait)
	}
	if version != 0 {
		a.document(at(version, drop(attemptsKey(email))))
		return nil
	}
	a.requireVersion(attemptsKey(email), 0)
	return nil
}

// actingAs returns the context of a call whose caller has just proved their identity.
func (p *Portal) actingAs(ctx context.Context, who *emailDoc) context.Context {
	c := *CallerOf(ctx)
	c.User = who.User
	c.Company = who.Company
	c.Session = ""
	c.Operator = ""
	c.Admin = false
	c.IdempotencyKey = ""
	return WithCaller(ctx, &c)
}

// noteSignIn records a successful or refused sign-in in the audit log of the company.
// Attempts for addresses that nobody has belong to no company and are not recorded. The
// entered address is never written: people enter passwords in the wrong field.
func (p *Portal) noteSignIn(ctx context.Context, who *emailDoc, result, sentence string) {
	why := ""
	if result != resultAllowed {
		why = whyWrongProof
	}
	p.noteAttempt(ctx, &account{emailDoc: *who}, sentence, why)
}

// noteAttempt is noteSignIn with the reason for a refusal; "": the sign-in succeeded.
func (p *Portal) noteAttempt(ctx context.Context, who *account, sentence, why string) {
	v, err := p.newest(p.actingAs(ctx, &who.emailDoc)) // for every address alike, so that the time reveals nothing
	if err != nil {
		p.log.Warn("an audit record could not be written", "error", err)
		return
	}
	defer v.close()
	if who.User == "" {
		return
	}
	e := v.entry(actionSignIn, user(who.User).String(), v.person(who.User))
	e.Result = resultAllowed
	e.Sentence = sentence
	if who.authenticator != "" {
		e.After = signInDetails{Authenticator: who.authenticator}.encode()
	}
	if why != "" {
		e.Result = resultRefused
		e.Reason = why
		v.nameRefused(e, who.User)
		// it is not known who it was
		e.Actor = ""
		e.ActorName = ""
		e.ActorEmail = ""
	}
	p.notes.add(who.Company, e)
}
