package idp

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/zitadel/oidc/v3/pkg/oidc"
	"github.com/zitadel/oidc/v3/pkg/op"

	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/portal/session"
)

// Issued reports whether a bearer token names this provider as its issuer. Caller checks
// whether that is true.
func (p *Provider) Issued(token string) bool {
	var claims struct {
		Issuer string `json:"iss"`
	}
	_, err := oidc.ParseToken(token, &claims)
	return err == nil && claims.Issuer == p.config.Portal.Issuer()
}

// Caller returns the user for whom a service acts with an access token, if they may still
// enter the service. It returns a *portal.Error for an invalid token.
func (p *Provider) Caller(ctx context.Context, token string) (*portal.Caller, error) {
	claims, err := p.access(ctx, token)
	if err != nil {
		return nil, err
	}
	client, err := p.config.Portal.ServiceClient(ctx, clientOf(claims.JWTID))
	if err != nil {
		return nil, err
	}
	entrant, err := p.config.Portal.Enter(ctx, claims.Subject, client)
	if err != nil {
		return nil, err
	}
	return &portal.Caller{User: entrant.User, Company: entrant.Company, Machine: true, Service: client.Service}, nil
}

// Serves reports whether pages of an origin may use an access token: only those of the
// service it was issued to. It does not check whether the token is valid.
func (p *Provider) Serves(ctx context.Context, token, origin string) bool {
	var claims struct {
		ID string `json:"jti"`
	}
	if !p.Issued(token) {
		return false
	}
	if _, err := oidc.ParseToken(token, &claims); err != nil {
		return false
	}
	c, err := p.config.Portal.ServiceClient(ctx, clientOf(claims.ID))
	return err == nil && slices.ContainsFunc(c.RedirectURLs, func(text string) bool {
		u, err := url.Parse(text)
		return err == nil && u.Scheme+"://"+u.Host == origin
	})
}

// scopes returns the scopes of an access token. Tokens of older versions name none, and
// are valid for all.
func scopes(claims *oidc.AccessTokenClaims) []string {
	if len(claims.Scopes) == 0 {
		return []string{oidc.ScopeOpenID, oidc.ScopeProfile, oidc.ScopeEmail}
	}
	return claims.Scopes
}

// private wraps a handler whose requests or answers contain secrets. Answers must not be
// cached (RFC 6749, 5.1), and an answer with status 401 names the authentication scheme
// (5.2; RFC 6750, 3).
func private(scheme string, next http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "no-store")
		w.Header().Set("Pragma", "no-cache")
		next(&challenger{w, scheme}, r)
	})
}

// challenger adds the authentication scheme to answers with status 401.
type challenger struct {
	http.ResponseWriter
	scheme string
}

// WriteHeader implements http.ResponseWriter.
func (c *challenger) WriteHeader(code int) {
	if code == http.StatusUnauthorized && c.Header().Get("WWW-Authenticate") == "" {
		c.Header().Set("WWW-Authenticate", c.scheme+` realm="pemba"`)
	}
	c.ResponseWriter.WriteHeader(code)
}

// token issues tokens for a code or a refresh token.
func (p *Provider) token(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodPost { // secrets do not belong in URLs
		w.Header().Set("Allow", http.MethodPost)
		writeJSON(w, http.StatusMethodNotAllowed, oidc.ErrInvalidRequest().WithDescription("use POST"))
		return
	}
	// The library would continue with an empty request if it cannot be parsed.
	err := r.ParseForm()
	if err == nil {
		err = op.ParseAuthenticatedTokenRequest(r, p.provider.Decoder(), &oidc.AccessTokenRequest{})
	} else {
		err = oidc.ErrInvalidRequest().WithDescription("the form body cannot be parsed").WithParent(err)
	}
	if err != nil {
		op.RequestError(w, r, err, p.config.Logger)
		return
	}
	request := &signing{storage: p.store}
	op.Exchange(earlyRefresh{w, request}, r, exchanger{p.provider, request})
}

// earlyRefresh limits expires_in to half the idle timeout. A service that verifies tokens by
// itself shows use only by refreshing, and after tokenTime the session may have ended. The
// tokens stay valid for tokenTime, for services that rely on that.
type earlyRefresh struct {
	http.ResponseWriter
	request *signing
}

// Write implements http.ResponseWriter. The library writes a response in one call.
func (e earlyRefresh) Write(body []byte) (int, error) {
	limit := uint64(e.request.idle / 2 / time.Second)
	var response oidc.AccessTokenResponse
	if json.Unmarshal(body, &response) != nil || response.ExpiresIn <= limit {
		return e.ResponseWriter.Write(body)
	}
	response.ExpiresIn = limit
	return len(body), json.NewEncoder(e.ResponseWriter).Encode(&response)
}

// exchanger is the provider for one token request.
type exchanger struct {
	*op.Provider
	signing *signing
}

// Storage implements op.Exchanger.
func (e exchanger) Storage() op.Storage { return e.signing }

// GrantTypeJWTAuthorizationSupported implements op.Exchanger: clients have no keys.
func (e exchanger) GrantTypeJWTAuthorizationSupported() bool { return false }

// signing is the storage for one token request. It remembers the client, because the
// library asks for a signing key without naming one.
type signing struct {
	*storage
	algorithm jose.SignatureAlgorithm
	idle      time.Duration // idle timeout of the client's company
}

// GetClientByClientID returns the client with an id, and remembers its settings.
func (s *signing) GetClientByClientID(ctx context.Context, id string) (op.Client, error) {
	c, err := s.config.Portal.ServiceClient(ctx, id)
	if err != nil {
		return nil, asOIDC(err)
	}
	s.algorithm = jose.SignatureAlgorithm(c.Algorithm)
	s.idle, err = s.config.Portal.IdleTimeout(ctx, c.Company)
	if err != nil {
		return nil, err
	}
	return client{c}, nil
}

// SigningKey returns the key that signs the client's tokens.
func (s *signing) SigningKey(ctx context.Context) (op.SigningKey, error) {
	return s.signer(ctx, s.algorithm)
}

// userinfo returns the claims about the user of an access token. It asks the engine
// again, so it stops working as soon as the user loses access.
func (p *Provider) userinfo(w http.ResponseWriter, r *http.Request) {
	token := bearer(r)
	if token == "" {
		http.Error(w, "send an access token: Authorization: Bearer TOKEN", http.StatusUnauthorized)
		return
	}
	var e *portal.Entrant
	claims, err := p.access(r.Context(), token)
	if err == nil {
		e, err = p.store.entrant(r.Context(), claims.Subject, clientOf(claims.JWTID))
	}
	if _, refused := errors.AsType[*oidc.Error](err); err != nil && !refused && !errors.Is(err, errAccessToken) {
		p.config.Logger.Error("a user could not be looked up", "error", err)
		http.Error(w, "try again", http.StatusServiceUnavailable)
		return
	}
	if err != nil {
		w.Header().Set("WWW-Authenticate", fmt.Sprintf("Bearer realm=%q, error=%q", "pemba", "invalid_token"))
		http.Error(w, "the access token is not valid or has expired; refresh it, or sign in again", http.StatusUnauthorized)
		return
	}
	var info oidc.UserInfo
	describe(&info, e, scopes(claims))
	writeJSON(w, http.StatusOK, &info)
}

// bearer returns the token in the header or the form of a request (RFC 6750, 2).
func bearer(r *http.Request) string {
	if scheme, token, ok := strings.Cut(r.Header.Get("Authorization"), " "); ok && strings.EqualFold(scheme, "Bearer") {
		return strings.TrimSpace(token)
	}
	if r.Method != http.MethodPost {
		return ""
	}
	return r.PostFormValue("access_token")
}

// introspect reports whether an access token is valid, to the client it was issued to
// (RFC 7662).
func (p *Provider) introspect(w http.ResponseWriter, r *http.Request) {
	token, clientID, err := op.ParseTokenIntrospectionRequest(r, p.provider)
	if err != nil {
		op.RequestError(w, r, oidc.ErrInvalidClient().WithDescription("send the client's id and secret as HTTP Basic").WithParent(err), p.config.Logger)
		return
	}
	said := &oidc.IntrospectionResponse{}
	// Services poll this to learn that a session has ended, so it must not keep the session alive.
	claims, err := p.access(session.Passive(r.Context()), token)
	if err == nil && clientOf(claims.JWTID) == clientID {
		var e *portal.Entrant
		if e, err = p.store.entrant(r.Context(), claims.Subject, clientID); err == nil {
			var info oidc.UserInfo
			describe(&info, e, scopes(claims))
			said.SetUserInfo(&info)
			said.Active = true
			said.ClientID = clientID
			said.Scope = scopes(claims)
			said.TokenType = oidc.BearerToken
			said.Issuer = claims.Issuer
			said.Audience = claims.Audience
			said.JWTID = claims.JWTID
			said.Expiration = claims.Expiration
			said.IssuedAt = claims.IssuedAt
			said.NotBefore = claims.NotBefore
		}
	}
	writeJSON(w, http.StatusOK, said)
}
