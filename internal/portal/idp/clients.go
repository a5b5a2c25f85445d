package idp

import (
	"context"
	"errors"
	"net/url"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/zitadel/oidc/v3/pkg/oidc"
	"github.com/zitadel/oidc/v3/pkg/op"

	"github.com/pemba-authz/pemba/internal/portal"
)

// client is the portal of a service. It implements op.Client.
type client struct{ *portal.ServiceClient }

func (c client) GetID() string                    { return c.ID }
func (c client) RedirectURIs() []string           { return c.RedirectURLs }
func (c client) PostLogoutRedirectURIs() []string { return c.LogoutURLs }
func (c client) ResponseTypes() []oidc.ResponseType {
	return []oidc.ResponseType{oidc.ResponseTypeCode}
}
func (c client) AccessTokenType() op.AccessTokenType { return op.AccessTokenTypeJWT }
func (c client) IDTokenLifetime() time.Duration      { return tokenTime }
func (c client) IsScopeAllowed(string) bool          { return false } // only the standard scopes of OpenID Connect
func (c client) ClockSkew() time.Duration            { return 0 }

// IDTokenUserinfoClaimsAssertion puts names and e-mail addresses into the id token, so
// that services need no second request.
func (c client) IDTokenUserinfoClaimsAssertion() bool { return true }

func (c client) GrantTypes() []oidc.GrantType {
	return []oidc.GrantType{oidc.GrantTypeCode, oidc.GrantTypeRefreshToken}
}

// ApplicationType is not used, because authorize checks redirect URLs itself.
func (c client) ApplicationType() op.ApplicationType { return op.ApplicationTypeWeb }

func (c client) AuthMethod() oidc.AuthMethod {
	if c.Public {
		return oidc.AuthMethodNone
	}
	return oidc.AuthMethodBasic
}

// DevMode would allow http for any redirect URL.
func (c client) DevMode() bool { return false }

// LoginURL returns where the browser continues after the request was accepted.
func (c client) LoginURL(request string) string {
	return Path + "/continue?request=" + url.QueryEscape(request)
}

func (c client) RestrictAdditionalIdTokenScopes() func([]string) []string {
	return func(scopes []string) []string { return scopes }
}

func (c client) RestrictAdditionalAccessTokenScopes() func([]string) []string {
	return func(scopes []string) []string { return scopes }
}

// GetClientByClientID returns the client with an id.
func (s *storage) GetClientByClientID(ctx context.Context, id string) (op.Client, error) {
	c, err := s.config.Portal.ServiceClient(ctx, id)
	if err != nil {
		return nil, asOIDC(err)
	}
	return client{c}, nil
}

// AuthorizeClientIDSecret returns an error if the secret is not the client's.
func (s *storage) AuthorizeClientIDSecret(ctx context.Context, id, secret string) error {
	c, err := s.config.Portal.ServiceClient(ctx, id)
	if err != nil {
		return asOIDC(err)
	}
	if !c.Proves(secret) {
		return oidc.ErrInvalidClient().WithDescription("the client secret is wrong")
	}
	return nil
}

var errNoJWT = errors.New("clients authenticate with a secret or PKCE; keys are not supported")

// GetKeyByIDAndClientID always fails, because clients have no keys.
func (s *storage) GetKeyByIDAndClientID(context.Context, string, string) (*jose.JSONWebKey, error) {
	return nil, errNoJWT
}

// ValidateJWTProfileScopes always fails, because clients have no keys.
func (s *storage) ValidateJWTProfileScopes(context.Context, string, []string) ([]string, error) {
	return nil, errNoJWT
}
