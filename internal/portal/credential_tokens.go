package portal

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/portal/session"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// How long machine tokens are valid, in days.
const (
	defaultDays = 90
	maxDays     = 365
)

// CreateMyToken creates a token with which a machine acts as the caller.
func (s *sessionService) CreateMyToken(ctx context.Context, r *portalv1.CreateMyTokenRequest) (*portalv1.CreateMyTokenResponse, error) {
	name, err := line("name", r.Name, 1, 100)
	if err != nil {
		return nil, err
	}
	days := r.Days
	if days == 0 {
		days = defaultDays
	}
	if days > maxDays {
		return nil, invalid("days", "%d exceeds the maximum token lifetime of %d days", days, maxDays)
	}
	c := CallerOf(ctx)
	now := s.now()
	resp := &portalv1.CreateMyTokenResponse{ExpiresAt: timestamppb.New(now.Add(time.Duration(days) * 24 * time.Hour))}
	written, err := s.answer(ctx, nil, func(v *view, a *action) error {
		if err := errors.Join(v.own(ctx, a, "token.create"), v.inPerson()); err != nil {
			return err
		}
		from, err := v.mayIssue(ctx, a)
		if err != nil {
			return err
		}
		all, err := v.tokens(ctx)
		if err != nil {
			return err
		}
		if len(all) >= maxSessions {
			return &Error{Code: Rule, Msg: fmt.Sprintf("you have %d tokens, which is the limit; revoke one that is not used", len(all))}
		}
		token, id, updates := session.Begin(session.Record{
			User: c.User, Company: c.Company, Machine: true, Name: name, Begun: now, Expires: resp.ExpiresAt.AsTime(),
			Address: cutText(c.Address, 64), Agent: cutText(c.Agent, 200), By: from.By, Methods: from.Methods, Authenticator: from.Authenticator,
		})
		resp.Token = token
		resp.Id = id
		a.sentence = fmt.Sprintf("created the machine token “%s”, valid for %d days", name, days)
		a.after = map[string]any{"token": id, "name": name, "expires": resp.ExpiresAt.AsTime()}
		a.document(updates...)
		return nil
	})
	if err != nil {
		return nil, err
	}
	if written.again {
		return nil, errOnce("the token “" + name + "”")
	}
	resp.WrittenAt = written.WrittenAt
	return resp, nil
}

// tokens returns the caller's valid machine tokens, newest first.
func (v *view) tokens(ctx context.Context) ([]*session.Session, error) {
	all, err := v.validSessions(ctx, v.caller.User)
	return slices.DeleteFunc(all, func(s *session.Session) bool { return !s.Machine }), err
}

// ListMyTokens returns the caller's machine tokens, newest first.
func (s *sessionService) ListMyTokens(ctx context.Context, _ *portalv1.ListMyTokensRequest) (*portalv1.ListMyTokensResponse, error) {
	v, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	if v.caller.User == "" {
		return nil, v.nobody()
	}
	all, err := v.tokens(ctx)
	if err != nil {
		return nil, err
	}
	resp := &portalv1.ListMyTokensResponse{}
	for _, t := range all {
		resp.Tokens = append(resp.Tokens, v.tokenMessage(t))
	}
	return resp, nil
}

// tokenMessage is a token of a machine as it is answered.
func (v *view) tokenMessage(t *session.Session) *portalv1.MachineToken {
	m := &portalv1.MachineToken{Id: t.ID, Name: t.Name, CreatedAt: timestamppb.New(t.Begun), ExpiresAt: timestamppb.New(t.Expires)}
	if seen := v.portal.sessions.Seen(t); seen.After(t.Begun) {
		m.SeenAt = timestamppb.New(seen)
	}
	return m
}

// RevokeMyToken ends a token of the caller.
func (s *sessionService) RevokeMyToken(ctx context.Context, r *portalv1.RevokeMyTokenRequest) (*portalv1.Written, error) {
	if err := engine.CheckObjectID(r.Id); err != nil {
		return nil, invalid("id", "%v", err)
	}
	return s.act(ctx, func(v *view, a *action) error {
		if err := v.own(ctx, a, "token.revoke"); err != nil {
			return err
		}
		found, err := session.Get(v.snap, r.Id)
		if err != nil {
			return err
		}
		if found == nil || !found.Machine || found.User != v.caller.User || found.Company != v.caller.Company {
			return notFound("token", r.Id)
		}
		a.sentence = fmt.Sprintf("revoked the token “%s”", found.Name)
		a.before = map[string]any{"token": r.Id, "name": found.Name}
		a.document(found.End()...)
		return nil
	})
}
