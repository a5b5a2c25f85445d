package idp

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/zitadel/oidc/v3/pkg/oidc"
	"github.com/zitadel/oidc/v3/pkg/op"

	"github.com/pemba-authz/pemba/internal/portal"
)

// entrant returns what a client learns about a user, if the user may still enter it.
func (s *storage) entrant(ctx context.Context, userID, clientID string) (*portal.Entrant, error) {
	c, err := s.config.Portal.ServiceClient(ctx, clientID)
	if err != nil {
		return nil, asOIDC(err)
	}
	e, err := s.config.Portal.Enter(ctx, userID, c)
	if err != nil {
		return nil, asOIDC(err)
	}
	return e, nil
}

// describe adds the claims that the scopes ask for, and the company and subscription.
func describe(to *oidc.UserInfo, e *portal.Entrant, scopes []string) {
	to.Subject = e.User
	if slices.Contains(scopes, oidc.ScopeProfile) {
		to.Name = strings.TrimSpace(e.GivenName + " " + e.Surname)
		to.GivenName = e.GivenName
		to.FamilyName = e.Surname
	}
	if slices.Contains(scopes, oidc.ScopeEmail) {
		to.Email = e.Email
		to.AppendClaims("email_verified", e.EmailVerified) // the library omits false
	}
	to.AppendClaims("company", e.Company)
	to.AppendClaims("company_name", e.CompanyName)
	to.AppendClaims("subscription", e.Subscription)
}

// SetUserinfoFromRequest fills in the user's claims in an id token, and the session in
// which they signed in.
func (s *storage) SetUserinfoFromRequest(ctx context.Context, to *oidc.UserInfo, r op.IDTokenRequest, scopes []string) error {
	e, err := s.entrant(ctx, r.GetSubject(), r.GetClientID())
	if err != nil {
		return err
	}
	describe(to, e, scopes)
	to.AppendClaims("sid", sessionOf(r))
	return nil
}

// sessionOf returns the id of the session behind a request for tokens.
func sessionOf(request any) string {
	switch r := request.(type) {
	case *authRequest:
		return r.Session
	case *refreshRequest:
		return r.Session
	}
	return ""
}

// GetPrivateClaimsFromRequest returns the company, subscription, session and scopes for
// an access token.
func (s *storage) GetPrivateClaimsFromRequest(ctx context.Context, r op.TokenRequest, _ []string) (map[string]any, error) {
	e, err := s.entrant(ctx, r.GetSubject(), r.GetAudience()[0])
	if err != nil {
		return nil, err
	}
	return map[string]any{"company": e.Company, "subscription": e.Subscription, "sid": sessionOf(r), "scope": strings.Join(r.GetScopes(), " ")}, nil
}

// The library requires the methods below, but never calls those that return errNotAsked,
// because the provider handles these requests itself.

var errNotAsked = errors.New("this request is handled by the provider, not by its storage")

// SetUserinfoFromScopes is the deprecated form of SetUserinfoFromRequest; the library
// calls both.
func (s *storage) SetUserinfoFromScopes(context.Context, *oidc.UserInfo, string, string, []string) error {
	return nil
}

// SetUserinfoFromToken is replaced by Provider.userinfo.
func (s *storage) SetUserinfoFromToken(context.Context, *oidc.UserInfo, string, string, string) error {
	return errNotAsked
}

// SetIntrospectionFromToken is replaced by Provider.introspect.
func (s *storage) SetIntrospectionFromToken(context.Context, *oidc.IntrospectionResponse, string, string, string) error {
	return errNotAsked
}

// GetPrivateClaimsFromScopes is the deprecated form of GetPrivateClaimsFromRequest.
func (s *storage) GetPrivateClaimsFromScopes(context.Context, string, string, []string) (map[string]any, error) {
	return nil, errNotAsked
}

// TerminateSession is replaced by Provider.endSession.
func (s *storage) TerminateSession(context.Context, string, string) error { return errNotAsked }
