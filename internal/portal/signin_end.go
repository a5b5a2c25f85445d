package portal

import (
	"cmp"
	"context"
	"slices"

	"github.com/pemba-authz/pemba/internal/portal/browser"
	"github.com/pemba-authz/pemba/internal/portal/session"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

const (
	actionSignOut = "session.end"
	signedOut     = "signed out"
)

// SignOut ends every session of the caller's browser, or revokes the token that the call came with.
func (s *sessionService) SignOut(ctx context.Context, _ *portalv1.SignOutRequest) (*portalv1.SignOutResponse, error) {
	if CallerOf(ctx).Session == "" && !browser.HasCookie(ctx) {
		return nil, &Error{Code: NotSignedIn, Msg: "nobody is signed in"}
	}
	var ending []*session.Session
	var entries []pendingNote
	written, err := s.act(ctx, func(v *view, a *action) (err error) {
		a.name = actionSignOut
		a.system = true
		a.quiet = true
		ending, err = v.sessionsToSignOut(ctx)
		if err != nil {
			return err
		}
		entries = nil
		a.unchanged = len(ending) == 0
		if a.unchanged {
			return nil
		}
		// A browser whose newest session has expired calls as nobody.
		entries = v.signOutEntries(ending, cmp.Or(v.caller.User, ending[0].User))
		a.document(browser.End(ending)...)
		return nil
	})
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		s.notes.add(e.company, e.entry)
	}
	s.announceSignOut(ending)
	return &portalv1.SignOutResponse{WrittenAt: written.WrittenAt}, nil
}

// ReportDisplaced tells the audit log and the services that a sign-in has ended other people's
// sessions in its browser.
func (p *Portal) ReportDisplaced(ctx context.Context, displaced []*session.Session) {
	if len(displaced) == 0 {
		return
	}
	p.announceSignOut(displaced)
	v, err := p.newest(p.actingAs(ctx, &emailDoc{})) // the new user may belong to another company
	if err != nil {
		p.log.Warn("an audit record could not be written", "error", err)
		return
	}
	defer v.close()
	for _, e := range v.signOutEntries(displaced, "") {
		p.notes.add(e.company, e.entry)
	}
}

// signOutEntries returns an audit entry for each user whose sessions end. by is the id of the
// user who signs out, or "".
func (v *view) signOutEntries(ending []*session.Session, by string) []pendingNote {
	var entries []pendingNote
	seen := map[emailDoc]bool{}
	for _, s := range ending {
		who := emailDoc{Company: s.Company, User: s.User}
		if s.User == "" || seen[who] { // a key has no audit log
			continue
		}
		seen[who] = true
		var d userDoc
		if version, err := v.document(userKey(s.Company, s.User), &d); err != nil || version == 0 {
			continue // an erased user stays out of the log
		}
		e := v.entry(actionSignOut, user(s.User).String(), d.name())
		e.Actor = s.User
		e.ActorName = d.name()
		e.ActorEmail = d.Email
		e.Result = resultAllowed
		e.Sentence = signedOut
		if s.User != by {
			e.Sentence = "was signed out by another user of the same browser"
		}
		entries = append(entries, pendingNote{s.Company, e})
	}
	return entries
}

// sessionsToSignOut returns the sessions that the caller's sign-out ends. Some may be repeated.
func (v *view) sessionsToSignOut(ctx context.Context) ([]*session.Session, error) {
	all, err := browser.Sessions(ctx, v.snap)
	if err != nil || v.caller.Session == "" {
		return all, err
	}
	newest, err := v.sessionAndSuccessors(ctx)
	if err != nil {
		return nil, err
	}
	for _, s := range newest {
		linked, err := browser.WithReplaced(v.snap, s)
		if err != nil {
			return nil, err
		}
		all = append(all, linked...)
	}
	return all, nil
}

// sessionAndSuccessors returns the caller's session, and those of the same user that replaced it.
// A service may name a replaced session in a request that has no cookie.
func (v *view) sessionAndSuccessors(ctx context.Context) ([]*session.Session, error) {
	c := v.caller
	all, err := session.Of(ctx, v.snap, c.Company, c.User)
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(s *session.Session) bool { return !slices.Contains(s.Replaced, c.Session) })
	own, err := session.Get(v.snap, c.Session)
	if own != nil {
		all = append(all, own)
	}
	return all, err
}

// announceSignOut lets the services of ended sessions be told at once.
func (p *Portal) announceSignOut(ended []*session.Session) {
	announced := map[string]bool{}
	for _, s := range ended {
		if s.User == "" || announced[s.User] {
			continue
		}
		announced[s.User] = true
		select {
		case p.left <- s.User:
		default: // nobody listens
		}
	}
}

// endSession plans to end a session and those that it replaced, which no sign-out could find
// afterwards. keep is the id of a session that stays, or "".
func (v *view) endSession(a *action, s *session.Session, keep string) error {
	all, err := browser.WithReplaced(v.snap, s)
	all = slices.DeleteFunc(all, func(s *session.Session) bool { return s.ID == keep })
	a.document(browser.End(all)...)
	return err
}
