package server

import (
	"context"
	"errors"
	"net/http"
	"net/netip"
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/throttle"
	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/portal/browser"
	"github.com/pemba-authz/pemba/internal/portal/session"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/service/rpc"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

const operatorPrefix = rpc.PortalPrefix + "OperatorService/"

// fromHTTP returns the address that a request comes from.
func (s *Server) fromHTTP(r *http.Request) netip.Addr {
	at, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return netip.Addr{}
	}
	return throttle.Origin(at.Addr().Unmap(), strings.Join(r.Header.Values("X-Forwarded-For"), ","), s.config.TrustedProxies)
}

// authenticate identifies the caller of a method, and returns an error if the
// caller may not call it. For methods of the portal, the context that it returns
// holds the caller.
func (s *Server) authenticate(ctx context.Context, method string) (context.Context, error) {
	if s.config.LocalOnly && needs(method) != RoleNone {
		if sign := foreignCall(ctx); sign != "" {
			return ctx, s.refuseForeign(sign)
		}
	}
	var err error
	switch {
	case rpc.IsPortal(method):
		ctx, err = s.authenticatePortal(ctx, method)
	case s.config.Auth == nil || needs(method) == RoleNone:
		return ctx, nil
	default:
		err = s.authenticateShared(ctx, method)
	}
	if err := s.backend.CheckClock(ctx); err != nil { // neither acceptance nor expiry is certain
		return ctx, err
	}
	if d, ok := errors.AsType[*apiconv.Denial](err); ok {
		err = httpDenial(ctx, err)
		s.backend.Metrics.Denials.WithLabelValues(d.Why).Inc()
	} else if rpc.OutOfScope(err) {
		s.backend.Metrics.Denials.WithLabelValues(whyScope).Inc()
	} else if r, ok := errors.AsType[*portal.Error](err); ok && r.Code == portal.NotSignedIn {
		s.backend.Metrics.Denials.WithLabelValues("session").Inc()
	}
	return ctx, err
}

// authenticateShared authenticates calls outside of the portal. It accepts a key, a
// token of the issuer, a certificate or a session, if its role is high enough.
func (s *Server) authenticateShared(ctx context.Context, method string) error {
	token := apiconv.Header(ctx, "authorization")
	var who Identity
	var err error
	if t := bearer(token); session.IsToken(t) {
		who, err = s.sessionIdentity(ctx, t)
	} else {
		who, err = s.config.Auth.authenticate(ctx, s.backend, token)
	}
	if err != nil {
		return err
	}
	c := backend.CallOf(ctx)
	c.Caller = who.Name
	c.Role = uint8(who.Role)
	return who.allows(method)
}

// reachRoles maps the access that a person has to the installation to a role.
var reachRoles = [...]Role{portal.ReachNone: RoleNone, portal.ReachObserve: RoleRead, portal.ReachOperate: RoleAdmin}

var errNoOperator = &apiconv.Denial{Code: codes.PermissionDenied, Why: "role",
	Msg: "your session gives access to the Customer Portal only; this method is restricted to operators", Retry: 0}

// sessionIdentity returns the name and role that a session, or a token of a
// machine, has outside of the portal.
func (s *Server) sessionIdentity(ctx context.Context, token string) (Identity, error) {
	c, err := s.signedIn(ctx, token)
	if err != nil {
		return Identity{}, err
	}
	if c.Operator != "" {
		role, err := ParseRole(c.Role)
		return Identity{c.Operator, role}, err
	}
	reach, err := s.config.Portal.Reach(ctx, c)
	if err == nil && reach == portal.ReachNone {
		err = errNoOperator
	}
	return Identity{personName(c), reachRoles[reach]}, err
}

// personName is the name of a person in logs and idempotency scopes.
func personName(c *portal.Caller) string { return "user:" + c.User }

// signedIn returns the owner of a session token, or a *portal.Error. A session
// that was started with a key ends when the key is removed.
func (s *Server) signedIn(ctx context.Context, token string) (*portal.Caller, error) {
	// Only sessions take the caller's word for this: a passive check of a key is not throttled.
	if isAutomatic(ctx) {
		ctx = session.Passive(ctx)
	}
	c, proof, err := s.findSession(ctx, token)
	if err != nil {
		return nil, err
	}
	if c.Operator != "" && (s.config.Auth == nil || !s.config.Auth.proves(ctx, c.Operator, c.Role, proof)) {
		return nil, portal.ErrEnded
	}
	return c, nil
}

// isAutomatic reports whether a call is made without a person's action. That includes every
// watch, because clients reconnect by themselves.
func isAutomatic(ctx context.Context) bool {
	if c := backend.CallOf(ctx); c != nil && rpc.PolicyOf(c.Method).Has(rpc.Watches) {
		return true
	}
	return apiconv.Header(ctx, headers.Passive) == "true"
}

// findSession returns the owner of a session token and, if the session was started
// with a key, the proof of that key. Without the portal, only keys can start
// sessions.
func (s *Server) findSession(ctx context.Context, token string) (*portal.Caller, string, error) {
	if s.config.Portal != nil {
		c, err := s.config.Portal.SignedIn(ctx, token, s.backend.From(ctx).String())
		if err != nil {
			return nil, "", err
		}
		return c, c.Proof, nil
	}
	snap, err := s.backend.Replica.Snapshot(ctx, replica.Consistency{Mode: replica.Acknowledged})
	if err != nil {
		return nil, "", err
	}
	defer snap.Close()
	found, err := session.Find(snap, token)
	if err != nil {
		return nil, "", err
	}
	if found == nil || found.Operator == "" || s.sessions.Over(found, portal.KeyIdle) {
		return nil, "", portal.ErrEnded
	}
	if !session.IsPassive(ctx) {
		s.sessions.Use(found)
	}
	return &portal.Caller{
		Operator: found.Operator, Role: found.Role, Admin: found.Role == RoleAdmin.String(),
		Session: found.ID, Since: found.Begun, Expires: found.Expires,
	}, found.Proof, nil
}

// authenticatePortal identifies the caller of a portal method. Methods for signing
// in need no session, but one address can call them only so often.
func (s *Server) authenticatePortal(ctx context.Context, method string) (context.Context, error) {
	from := s.backend.From(ctx)
	p := rpc.PolicyOf(method)
	if p.Has(rpc.Guessable) {
		if err := s.visitors.Admit(from, s.config.Now()); err != nil {
			return ctx, err
		}
	}
	ctx = browser.WithCookie(ctx, apiconv.Header(ctx, headers.SessionCookie))
	c, err := s.portalCaller(ctx, method)
	// A browser can sign out after its session has ended, because those that it replaced may be valid.
	lateSignOut := method == portalv1.SessionService_SignOut_FullMethodName && errors.Is(err, portal.ErrEnded) && browser.HasCookie(ctx)
	switch {
	case err != nil && !p.Has(rpc.Anonymous) && !lateSignOut:
		return ctx, err
	case err != nil:
		c = &portal.Caller{}
	}
	name := apiconv.Header(ctx, headers.IdempotencyKey)
	if len(name) > apiconv.MaxIdempotencyKey {
		return ctx, apiconv.Invalid("the idempotency key has %d bytes; at most %d are allowed", len(name), apiconv.MaxIdempotencyKey)
	}
	call := backend.CallOf(ctx)
	switch {
	case c.User != "":
		call.Caller = personName(c)
	case c.Operator != "":
		call.Caller = c.Operator
	}
	c.Address = from.String()
	c.Agent = agent(ctx)
	c.RequestID = call.ID
	c.AtLeast = apiconv.Header(ctx, headers.AtLeast)
	c.IdempotencyKey = name
	return portal.WithCaller(ctx, c), nil
}

// agent returns the name of the caller's program, as the program reports it.
func agent(ctx context.Context) string {
	if browser := apiconv.Header(ctx, apiconv.HTTPUserAgent); browser != "" {
		return browser
	}
	return apiconv.Header(ctx, "user-agent")
}

// local is the name of the caller on a server without authentication.
const local = "local"

// portalCaller returns the caller of a portal method. Sessions and tokens of
// machines belong to people; keys belong to operators.
func (s *Server) portalCaller(ctx context.Context, method string) (*portal.Caller, error) {
	authorization := apiconv.Header(ctx, "authorization")
	token := bearer(authorization)
	// Browsers share cookies between the ports of a host, so a server on which nobody can sign in
	// may receive the session of another.
	hasSessions := s.config.Auth != nil || s.config.Portal != nil
	switch {
	case hasSessions && session.IsToken(token):
		return s.signedIn(ctx, token)
	case s.provider != nil && s.provider.Issued(token):
		return s.serviceCaller(ctx, method, token)
	case s.config.Auth == nil && s.openTo(method):
		return &portal.Caller{Operator: local, Role: RoleAdmin.String(), Admin: true}, nil
	case s.config.Auth == nil, token == "" && s.config.Auth.tokens:
		return nil, &portal.Error{Code: portal.NotSignedIn, Msg: "you are not signed in: sign in first"}
	}
	who, err := s.config.Auth.authenticate(ctx, s.backend, authorization)
	if err != nil {
		return nil, err
	}
	if who.Role < RoleAdmin && !rpc.PolicyOf(method).Has(rpc.AnyRole) {
		return nil, who.allows(method)
	}
	return &portal.Caller{Operator: who.Name, Role: who.Role.String(), Admin: who.Role == RoleAdmin}, nil
}

// mayTrace reports whether the caller may see traces, which show the schema and
// relationships. Others get their answer without one.
func (s *Server) mayTrace(ctx context.Context) bool {
	c := backend.CallOf(ctx)
	return s.config.Auth == nil || (c != nil && Role(c.Role) >= RoleRead)
}

// openTo reports whether a portal method needs no proof on a server without
// authentication. This holds for the methods of operators, because all other calls
// of operators are open there too. Without the portal it also holds for GetMe.
func (s *Server) openTo(method string) bool {
	return strings.HasPrefix(method, operatorPrefix) || (s.config.Portal == nil && method == portalv1.SessionService_GetMe_FullMethodName)
}
