package portal

import (
	"context"
	"fmt"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// errInvitationShown answers the retry of an invitation whose link was in the first response.
var errInvitationShown = errOnce("the invitation link")

// maxNote is the maximum length of the message in an invitation, in characters.
const maxNote = 1_000

// welcome sends the link with which a new user of the caller's company sets their
// password. The user exists even if this fails: a link can be sent again. again says that
// the call that created the user is a repetition. Without a mail server the link is
// returned, so that the caller can pass it on.
func (p *Portal) welcome(ctx context.Context, userID, note string, again bool) (link string) {
	link, err := p.sendLink(ctx, CallerOf(ctx).Company, userID, note, firstOr(again))
	if err != nil {
		p.log.Warn("a user was created without an invitation link; resend the invitation", "user", userID, "error", err)
	}
	return link
}

// firstOr returns the occasion for a call that created a user, or for its repetition.
func firstOr(again bool) occasion {
	if again {
		return reinvited
	}
	return invited
}

// ResendInvitation sends a new link to a user who never signed in, and invalidates the
// previous one.
func (s *peopleService) ResendInvitation(ctx context.Context, r *portalv1.ResendInvitationRequest) (*portalv1.Written, error) {
	token := newLinkToken()
	var m *message
	written, err := s.answer(ctx, nil, func(v *view, a *action) error {
		c := v.caller.Company
		a.target = user(r.Id)
		if err := v.begin(ctx, a, "user.invite", v.company(), "create_user"); err != nil {
			return err
		}
		if err := v.exists("id", "user", r.Id, userKey(c, r.Id)); err != nil {
			return err
		}
		a.called = v.person(r.Id)
		active, err := v.active(r.Id)
		if err != nil {
			return err
		}
		if !active {
			return ruleViolation("5", "%s is deactivated; activate them first", a.called)
		}
		if _, had, err := v.password(c, r.Id); err != nil || had != 0 {
			if err != nil {
				return err
			}
			return ruleViolation("18", "%s has already set a password; reset it instead", a.called)
		}
		a.sentence = fmt.Sprintf("sent a new invitation to %s", a.called)
		if s.config.Mailer != nil {
			return v.queueLink(ctx, a, r.Id, "", invited)
		}
		m, err = v.planLink(ctx, a, r.Id, token, invited)
		if err != nil || m == nil || m.kind == linkSignIn {
			return err
		}
		return v.checkInstallationRole(ctx, r.Id, "invite them, or to "+suspendRole)
	})
	if err != nil {
		return nil, err
	}
	s.mailer.wake()
	if written.again && s.config.Mailer == nil {
		return nil, errInvitationShown
	}
	if m != nil {
		written.Link = s.handOver(m, CallerOf(ctx).Company, r.Id, token)
	}
	return written.Written, nil
}

// ListUserSessions returns where a user of the company is signed in.
func (s *peopleService) ListUserSessions(ctx context.Context, r *portalv1.ListUserSessionsRequest) (*portalv1.ListSessionsResponse, error) {
	v, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	if err := v.reads(ctx, "user.sessions", permissionOn{v.company(), "edit_user"}); err != nil {
		return nil, err
	}
	if err := v.exists("id", "user", r.Id, userKey(v.caller.Company, r.Id)); err != nil {
		return nil, err
	}
	return v.sessionsOf(ctx, r.Id)
}

// EndUserSessions ends one session of a user of the company, or all.
func (s *peopleService) EndUserSessions(ctx context.Context, r *portalv1.EndUserSessionsRequest) (*portalv1.Written, error) {
	return s.act(ctx, func(v *view, a *action) error {
		a.target = user(r.Id)
		if err := v.begin(ctx, a, "session.end", v.company(), "edit_user"); err != nil {
			return err
		}
		if err := v.exists("id", "user", r.Id, userKey(v.caller.Company, r.Id)); err != nil {
			return err
		}
		return v.planEnd(ctx, a, r.Id, r.SessionId, "")
	})
}
