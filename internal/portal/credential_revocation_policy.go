package portal

import (
	"context"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/internal/portal/session"
)

// Security policies are applied whenever a credential is used, so a stricter policy also
// holds for what was issued before it.

func cutoffsKey(company string) string { return companyPrefix(company) + "cutoffs" }

// cutoffsDoc has the times up to which credentials have expired by policy. It is stored
// with each change of the policies, so that relaxing them revives nothing.
type cutoffsDoc struct {
	Begun time.Time `json:"begun"` // start of a session
	Seen  time.Time `json:"seen"`  // last use of a session
	Link  time.Time `json:"link"`  // creation of a link

	FactorRequiredBy string `json:"factor_required_by,omitempty"` // the session that may undo the requirement without a factor
}

// cutoffs returns the cutoffs of a company under its current and all earlier policies.
func (v *view) cutoffs(company string) (cutoffsDoc, error) {
	var d cutoffsDoc
	policies, _, err := v.policies(company)
	if err != nil {
		return d, err
	}
	_, err = v.document(cutoffsKey(company), &d)
	advance := func(stored time.Time, lifetime time.Duration) time.Time {
		if t := v.engine.Now.Add(-lifetime); t.After(stored) {
			return t
		}
		return stored
	}
	return cutoffsDoc{advance(d.Begun, policies.session()), advance(d.Seen, policies.idle()), advance(d.Link, policies.link()), d.FactorRequiredBy}, err
}

// methodMFA marks a session in which a second factor was presented (RFC 8176).
const methodMFA = "mfa"

var errFactorRequired = &Error{Code: NotAllowed, Msg: "your company requires a second factor, and you signed in without one: set one up on your account page, or sign in again"}

// requireFactorPolicy returns errFactorRequired for a session or machine token that rests on
// a password alone while its company requires a second factor. Unless a is nil, a fails if
// the policies change before it commits.
func (v *view) requireFactorPolicy(a *action, s *session.Session) error {
	policies, version, err := v.policies(s.Company)
	if err != nil {
		return err
	}
	if a != nil {
		a.requireVersion(policiesKey(s.Company), version)
	}
	if !policies.SecondFactor {
		return nil
	}
	weak, err := v.passwordOnly(s)
	if err == nil && weak {
		return errFactorRequired
	}
	return err
}

// passwordOnly reports whether a session or machine token rests on a password alone.
func (v *view) passwordOnly(s *session.Session) (bool, error) {
	if s.By != "" {
		return s.Authenticator == "" && methodsOf[s.By] != nil && !slices.Contains(s.Methods, methodMFA), nil
	}
	return v.presumePasswordOnly(s)
}

// mayIssue refuses a caller whose session may not create credentials, and makes the action
// fail if the session ends before it commits. It returns the session's record, which is
// empty for callers within the process.
func (v *view) mayIssue(ctx context.Context, a *action) (session.Record, error) {
	if v.caller.Session == "" {
		return session.Record{}, nil
	}
	s, err := v.validSession(ctx, a, v.caller.Session)
	if err != nil {
		return session.Record{}, err
	}
	return s.Record, v.requireFactorPolicy(a, s)
}

// mayChangeFactors refuses a session that is older than the user's second factor.
// Otherwise the password would suffice to replace the factor.
func (v *view) mayChangeFactors(ctx context.Context, a *action, d *factorsDoc) error {
	if v.caller.Session == "" {
		return nil
	}
	s, err := v.validSession(ctx, a, v.caller.Session)
	if err != nil || d.none() {
		return err
	}
	weak, err := v.passwordOnly(s)
	if err == nil && weak {
		return &Error{Code: NotAllowed, Msg: "you signed in without your second factor: sign in again before you change it"}
	}
	return err
}
