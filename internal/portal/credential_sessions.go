package portal

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/portal/browser"
	"github.com/pemba-authz/pemba/internal/portal/session"
	"github.com/pemba-authz/pemba/internal/store"
)

// Sessions returns the keeper of sessions, which other parts of the server share.
func (p *Portal) Sessions() *session.Manager { return p.sessions }

// wasSeen returns the update that records a user's last activity, written together with
// the use of a session.
func wasSeen(company, user string, at time.Time) store.DocumentUpdate {
	return put(seenKey(company, user), seenDoc{At: at})
}

// ErrEnded says that a session is no longer valid. It does not say why.
var ErrEnded = &Error{Code: NotSignedIn, Msg: "the session has ended: sign in again"}

// SignedIn returns the caller that a session token or machine token belongs to, or a
// *Error. It reads the newest revision, so that deactivated users are signed out at
// once. address is where the call comes from. The caller must fill in the other fields
// that describe the request.
func (p *Portal) SignedIn(ctx context.Context, token, address string) (*Caller, error) {
	v, err := p.acknowledged(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	s, err := session.Find(v.snap, token)
	if err != nil {
		return nil, err
	}
	if s == nil {
		return nil, ErrEnded
	}
	c, err := v.lasting(ctx, nil, s)
	if err != nil {
		return nil, err
	}
	c.Address = address
	// A machine token has no idle timeout, and must not seem unused while it serves a watch.
	if s.Machine || !session.IsPassive(ctx) {
		p.sessions.Use(s)
	}
	return c, nil
}

// lasting returns the caller of a valid session, or ErrEnded. Unless a is nil, a fails if
// the session is revoked before it commits.
func (v *view) lasting(ctx context.Context, a *action, s *session.Session) (*Caller, error) {
	c := &Caller{
		User: s.User, Company: s.Company, Session: s.ID, Machine: s.Machine, Since: s.Begun, Expires: s.Expires,
		Operator: s.Operator, Role: s.Role, Proof: s.Proof, Methods: s.Methods,
	}
	if s.User == "" {
		if v.portal.sessions.Over(s, KeyIdle) {
			return nil, ErrEnded
		}
		c.Admin = s.Role == adminRole
		return c, nil
	}
	if err := v.sessionUnrevoked(a, s); err != nil {
		return nil, err
	}
	cutoffs, err := v.cutoffs(s.Company)
	if err != nil {
		return nil, err
	}
	active, err := v.can(ctx, s.User, company(s.Company), "sign_in")
	if err != nil {
		return nil, err
	}
	expired := !s.Machine && (!s.Begun.After(cutoffs.Begun) || v.portal.sessions.Seen(s).Before(cutoffs.Seen))
	if !active || expired || v.portal.sessions.Over(s, 0) {
		return nil, ErrEnded
	}
	return c, nil
}

// validSession returns the session with an id, or ErrEnded. Unless a is nil, a fails if
// the session ends before it commits.
func (v *view) validSession(ctx context.Context, a *action, id string) (*session.Session, error) {
	s, err := session.Get(v.snap, id)
	if err != nil {
		return nil, err
	}
	if s == nil {
		return nil, ErrEnded
	}
	if a != nil {
		a.tx.DocumentPreconditions = append(a.tx.DocumentPreconditions, s.Unchanged())
	}
	_, err = v.lasting(ctx, a, s)
	return s, err
}

// validSessions returns the valid sessions and machine tokens of a user of the caller's
// company, newest first.
func (v *view) validSessions(ctx context.Context, userID string) ([]*session.Session, error) {
	all, err := session.Of(ctx, v.snap, v.caller.Company, userID)
	if err != nil {
		return nil, err
	}
	var valid []*session.Session
	for _, s := range all {
		if _, err := v.lasting(ctx, nil, s); err == nil {
			valid = append(valid, s)
		} else if !errors.Is(err, ErrEnded) {
			return nil, err
		}
	}
	slices.SortFunc(valid, func(a, b *session.Session) int { return b.Begun.Compare(a.Begun) })
	return valid, nil
}

// KeyIdle is how long a session that was started with an API key may be unused.
const KeyIdle = time.Hour

// adminRole is the role of the keys by which operators do what the installation
// needs.
const adminRole = "admin"

// Lasts returns ErrEnded, a *Error, if the caller's session no longer admits to
// services: it has ended, or lacks a required second factor. Otherwise the call counts as
// use of the session, unless ctx is passive.
func (p *Portal) Lasts(ctx context.Context, c *Caller) error {
	v, err := p.acknowledged(ctx)
	if err != nil {
		return err
	}
	defer v.close()
	s, err := v.validSession(ctx, nil, c.Session)
	if err != nil {
		return err
	}
	if err = v.requireFactorPolicy(nil, s); errors.Is(err, errFactorRequired) {
		return ErrEnded
	}
	if err == nil && !session.IsPassive(ctx) {
		p.sessions.Use(s)
	}
	return err
}

// IdleTimeout returns how long the sessions of a company may be unused.
func (p *Portal) IdleTimeout(ctx context.Context, company string) (time.Duration, error) {
	v, err := p.acknowledged(ctx)
	if err != nil {
		return 0, err
	}
	defer v.close()
	policies, _, err := v.policies(company)
	if err != nil {
		return 0, err
	}
	return policies.idle(), nil
}

// Reach is how far a person may use the installation beyond their company.
type Reach uint8

const (
	ReachNone    Reach = iota
	ReachObserve       // see everything
	ReachOperate       // and change it
)

// Reach returns how far a person who is signed in may use the installation.
func (p *Portal) Reach(ctx context.Context, c *Caller) (Reach, error) {
	v, err := p.acknowledged(ctx)
	if err != nil {
		return ReachNone, err
	}
	defer v.close()
	return v.reach(ctx, c.User)
}

func (v *view) reach(ctx context.Context, userID string) (Reach, error) {
	holds, err := v.rights(ctx, userID, []permissionOn{{installation, "operate"}, {installation, "observe"}})
	switch {
	case err != nil:
		return ReachNone, err
	case holds[0]:
		return ReachOperate, nil
	case holds[1]:
		return ReachObserve, nil
	}
	return ReachNone, nil
}

// maxSessions is how many sessions a person can have at once; a new one then ends the one
// that has been unused for longest. It also limits machine tokens.
const maxSessions = 100

// begun is a session that is about to be written.
type begun struct {
	token     string
	expires   time.Time
	updates   []store.DocumentUpdate
	displaced []*session.Session // for ReportDisplaced
}

// newSession creates a session for a person and the call of ctx; methods are how they
// proved their identity.
func (v *view) newSession(ctx context.Context, who *account, by string, methods ...string) (*begun, error) {
	c := CallerOf(ctx)
	now := v.portal.now()
	expires := now.Add(who.policies.session())
	signIn, err := browser.Begin(ctx, v.snap, session.Record{
		User: who.User, Company: who.Company, Authenticator: who.authenticator, Begun: now, Expires: expires,
		Address: cutText(c.Address, 64), Agent: cutText(c.Agent, 200), By: by, Methods: methods,
	})
	if err != nil {
		return nil, err
	}
	updates := append(signIn.Updates, wasSeen(who.Company, who.User, now)) // also record users who leave at once
	return &begun{token: signIn.Token, expires: expires, updates: updates, displaced: signIn.Displaced}, nil
}

// endOldestSessions plans to end the session that a person has not used for longest, if
// they already have maxSessions.
func (v *view) endOldestSessions(ctx context.Context, a *action, company, userID string) error {
	all, err := session.Of(ctx, v.snap, company, userID)
	if err != nil {
		return err
	}
	var oldest *session.Session
	count := 0
	for _, s := range all {
		if s.Machine {
			continue
		}
		count++
		if oldest == nil || s.Seen.Before(oldest.Seen) {
			oldest = s
		}
	}
	if count >= maxSessions {
		return v.endSession(a, oldest, "")
	}
	return nil
}

// ended counts the sessions and tokens that were ended, and those that were kept.
type ended struct {
	sessions, tokens int
	kept             int // tokens of machines
}

// String says it in a sentence about a person.
func (e ended) String() string {
	out := "ended " + humanize.Count(e.sessions, "session")
	if e.tokens > 0 {
		out += " and revoked " + humanize.Irregular(e.tokens, "machine token", "machine tokens")
	}
	if e.kept > 0 {
		out += "; " + humanize.Irregular(e.kept, "machine token stays", "machine tokens stay")
	}
	return out
}

// endSessions is the part of revoke that deletes the sessions of a person except but, and
// their machine tokens if machines is set.
func (v *view) endSessions(ctx context.Context, a *action, company, userID, but string, machines bool) (ended, error) {
	all, err := session.Of(ctx, v.snap, company, userID)
	if err != nil {
		return ended{}, err
	}
	var e ended
	for _, s := range all {
		switch {
		case s.ID == but:
			continue
		case s.Machine && !machines:
			if !v.portal.sessions.Over(s, 0) {
				e.kept++
			}
			continue
		case s.Machine:
			e.tokens++
		case len(s.Replaced) > 0 && errors.Is(v.sessionUnrevoked(nil, s), ErrEnded): // it was counted before
		default:
			e.sessions++
		}
		// A new password or factor is no reason to end another user's session, which a member of
		// 0.11.0 may have listed. The marker revokes this one, and its record stays, so that the
		// browser's sign-out finds those that it replaced.
		if len(s.Replaced) > 0 && !machines {
			continue
		}
		if err := v.endSession(a, s, but); err != nil {
			return e, err
		}
	}
	return e, nil
}

// cutText shortens a text with which a client describes itself.
func cutText(text string, most int) string {
	for i := range text {
		if i >= most {
			return text[:i]
		}
	}
	return text
}
