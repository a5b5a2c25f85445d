package idp

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/rs/cors"
	"github.com/zitadel/oidc/v3/pkg/oidc"
	"github.com/zitadel/oidc/v3/pkg/op"

	"github.com/pemba-authz/pemba/internal/lib/bounded"
	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/portal/browser"
)

// Path is the path of the provider below the server's public URL.
const Path = "/oidc"

// expiredPage is for a request that has expired or is complete. Only the service can make a new
// one, and the console's Home links to the user's services.
const expiredPage = "/console/?expired=sign-in"

// Lifetimes.
const (
	requestTime = 15 * time.Minute // from the authorization request until the answer
	codeTime    = time.Minute      // RFC 6749, 4.1.2, allows ten at most
	tokenTime   = 5 * time.Minute  // access and id tokens
	refreshTime = 30 * 24 * time.Hour
)

// A Session returns who is signed in to the Customer Portal in the browser that sent a
// request, and since when. It returns a *portal.Error if nobody is.
type Session func(r *http.Request) (caller *portal.Caller, since time.Time, err error)

// Config configures a Provider. Portal, Session and SignIn are required.
type Config struct {
	Portal  *portal.Portal
	Session Session
	Ended   func(ctx context.Context, c *portal.Caller) error // returns nil if a session is still valid; nil: sessions are not checked
	SignIn  func(returnTo string) string                      // returns the URL of the sign-in page, which then sends people to a path; "": to its default page
	SignOut func(ctx context.Context, c *portal.Caller) error // ends a session; nil: sessions do not end
	Logger  *slog.Logger                                      // nil: slog.Default()
	Now     func() time.Time                                  // nil: time.Now
}

// Provider is the identity provider of one node. It is safe for concurrent use.
type Provider struct {
	config   Config
	store    *storage
	provider *op.Provider
	handler  http.Handler
	verified bounded.Cache[tokenHash, *verifiedToken]
}

// New returns a provider. Its keys are created when they are first needed.
func New(c Config) (*Provider, error) {
	if c.Portal == nil || c.Session == nil || c.SignIn == nil {
		return nil, errors.New("creating the identity provider: Portal, Session and SignIn are required")
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	issuer := c.Portal.Issuer()
	p := &Provider{config: c, verified: bounded.New[tokenHash, *verifiedToken](maxVerified)}
	p.store = &storage{config: c, vault: c.Portal.Vault()}
	// Pages of any origin may call: they authenticate with what they send, never with
	// cookies.
	pages := cors.Options{
		AllowedOrigins: []string{"*"}, AllowedMethods: []string{http.MethodGet, http.MethodHead, http.MethodPost}, AllowedHeaders: []string{"*"},
		ExposedHeaders: []string{"WWW-Authenticate"},
	}
	options := []op.Option{op.WithLogger(c.Logger), op.WithHttpInterceptors(p.routes), op.WithIDTokenHintKeySet(hintKeys{p.store}), op.WithCORSOptions(&pages)}
	if strings.HasPrefix(issuer, "http://") { // the server is only reachable from this machine
		options = append(options, op.WithAllowInsecure())
	}
	settings := &op.Config{
		CryptoKeyId:           "unused", // tokens are signed, not encrypted; the key below is random, so nobody can encrypt one
		CodeMethodS256:        true,
		AuthMethodPost:        true,
		GrantTypeRefreshToken: true,
		SupportedScopes:       []string{oidc.ScopeOpenID, oidc.ScopeProfile, oidc.ScopeEmail, oidc.ScopeOfflineAccess},
		SupportedClaims: []string{
			"sub", "aud", "azp", "exp", "iat", "iss", "auth_time", "nonce", "acr", "amr", "sid", "at_hash",
			"email", "email_verified", "name", "given_name", "family_name", "company", "company_name", "subscription",
		},
	}
	_, err := rand.Read(settings.CryptoKey[:])
	if err == nil {
		p.provider, err = op.NewProvider(settings, p.store, op.StaticIssuer(issuer), options...)
	}
	if err != nil {
		return nil, fmt.Errorf("creating the identity provider: %w", err)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+Path+"/continue", p.proceed)
	mux.HandleFunc("GET "+Path+"/continue/ready", p.ready)
	mux.Handle(Path+"/", http.StripPrefix(Path, p.provider))
	mux.Handle("GET "+MetadataPath, cors.New(pages).Handler(http.HandlerFunc(p.describe)))
	p.handler = mux
	c.Portal.Background(p.announce)
	return p, nil
}

// ServeHTTP serves Path and MetadataPath.
func (p *Provider) ServeHTTP(w http.ResponseWriter, r *http.Request) { p.handler.ServeHTTP(w, r) }

// routes handles the requests for which services need other answers than the library's,
// and passes the rest to the library.
func (p *Provider) routes(library http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", library)
	mux.HandleFunc(oidc.DiscoveryEndpoint, p.describe)
	mux.HandleFunc(metadata, p.describe)
	mux.HandleFunc("/authorize", p.authorize)
	mux.HandleFunc("/end_session", p.endSession)
	mux.Handle("/userinfo", private("Bearer", p.userinfo))
	mux.Handle("/oauth/token", private("Basic", p.token))
	mux.Handle("/oauth/introspect", private("Basic", p.introspect))
	mux.Handle("/revoke", private("Basic", library.ServeHTTP))
	return mux
}

// proceed continues an authorization request. It sends an answer if the user is signed
// in, and otherwise sends them to sign in.
func (p *Provider) proceed(w http.ResponseWriter, r *http.Request) {
	id := r.URL.Query().Get("request")
	ctx := r.Context()
	request, err := p.store.request(ctx, id)
	if errors.Is(err, errGone) {
		http.Redirect(w, r, expiredPage, http.StatusFound)
		return
	}
	if err != nil {
		p.unavailable(w, err)
		return
	}
	caller, since, err := p.config.Session(r)
	if err == nil {
		err = p.store.sessionValid(ctx, caller)
	}
	if err == nil && request.stale(since, p.config.Now()) {
		err = &portal.Error{Code: portal.NotSignedIn, Msg: "sign in again"}
	}
	refusal, refused := errors.AsType[*portal.Error](err)
	switch {
	case refused && refusal.Code == portal.NotSignedIn && request.Silent:
		p.deny(w, r, request, "login_required", "nobody is signed in")
	case refused && refusal.Code == portal.NotSignedIn:
		http.Redirect(w, r, p.config.SignIn(Path+"/continue?request="+url.QueryEscape(id)), http.StatusFound)
	case err != nil:
		p.unavailable(w, err)
	case request.expectsOther(caller.User):
		p.deny(w, r, request, "login_required", "the user who is signed in is not the one in id_token_hint")
	default:
		p.enter(w, portal.WithRequest(r, caller), request, caller, since)
	}
}

// enter completes an authorization request for a signed-in user.
func (p *Provider) enter(w http.ResponseWriter, r *http.Request, request *authRequest, caller *portal.Caller, since time.Time) {
	ctx := r.Context()
	client, err := p.config.Portal.ServiceClient(ctx, request.Client)
	if err == nil {
		_, err = p.config.Portal.Enter(ctx, caller.User, client)
	}
	if refusal, ok := errors.AsType[*portal.Error](err); ok {
		p.deny(w, r, request, "access_denied", refusal.Msg)
		return
	}
	code := rand.Text() + rand.Text()
	if err == nil {
		request.User = caller.User
		request.Session = caller.Session
		request.SignedIn = since
		request.Methods = caller.Methods
		request.Complete = true
		err = p.store.keepRequest(ctx, request)
	}
	if err == nil {
		err = p.store.SaveAuthCode(ctx, request.ID, code)
	}
	if err != nil {
		p.unavailable(w, err)
		return
	}
	p.reply(w, r, request, &reply{Code: code})
}

// deny ends an authorization request with an error.
func (p *Provider) deny(w http.ResponseWriter, r *http.Request, request *authRequest, code, why string) {
	if err := p.store.DeleteAuthRequest(r.Context(), request.ID); err != nil {
		p.config.Logger.Warn("an authorization request could not be deleted; it remains until it expires", "error", err)
	}
	p.reply(w, r, request, &reply{Error: code, Description: why})
}

// unavailable tells a browser that signing in is not possible now.
func (p *Provider) unavailable(w http.ResponseWriter, err error) {
	p.config.Logger.Error("a sign-in to a service failed", "error", err)
	browser.WriteErrorPage(w, http.StatusServiceUnavailable, "Sign-in is temporarily unavailable. Try again.")
}
