// Package outside signs people in with the OpenID Connect providers of others. It is a
// relying party that uses the authorization code flow with PKCE, state and nonce. It does
// not know who may sign in or what a session is, and stores nothing but the metadata of
// providers.
//
// Companies enter the URLs of their providers, so these cannot be trusted: client.go
// limits where requests go and how much of an answer is read. Start reading at Client.
package outside

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/pemba-authz/pemba/internal/hostname"
)

// Config configures a Client.
type Config struct {
	// Loopback allows providers on this machine, without TLS. It is for installations
	// that are only reachable from this machine, too.
	Loopback bool
	Now      func() time.Time // nil: time.Now
}

// Client sends requests to providers. It is safe for concurrent use.
type Client struct {
	config Config
	http   *http.Client

	mu    sync.Mutex
	known map[string]*known // by issuer
}

// known is the cached metadata of a provider.
type known struct {
	provider *oidc.Provider
	issuer   string // as the provider names itself
	read     time.Time
}

const (
	freshFor = time.Hour // then the metadata of a provider is read again
	maxKnown = 1_000
)

// New returns a client.
func New(c Config) *Client {
	if c.Now == nil {
		c.Now = time.Now
	}
	return &Client{config: c, http: newHTTP(c.Loopback), known: map[string]*known{}}
}

// Provider is a provider, with the client that is registered there for this installation.
type Provider struct {
	Issuer, ClientID, Secret string
	Redirect                 string // where the provider sends people back to
}

// Attempt has the secrets of one sign-in.
type Attempt struct {
	State    string // returned with the answer
	Nonce    string // returned in the id token
	Verifier string // of PKCE
}

// NewAttempt returns new random secrets.
func NewAttempt() Attempt {
	return Attempt{State: oauth2.GenerateVerifier(), Nonce: oauth2.GenerateVerifier(), Verifier: oauth2.GenerateVerifier()}
}

// Person is what a provider says about the person who signed in.
type Person struct {
	Subject  string // permanent id of the person at the provider
	Email    string
	Verified Verified // whether Email is verified
	Shared   bool     // many organisations share the issuer, and the person may belong to any of them
}

// Verified is whether a provider says that it has verified an address.
type Verified uint8

const (
	Unsaid Verified = iota
	No
	Yes
)

// ErrRefused means that a provider did not confirm who the person is, or that its answer
// is not valid.
var ErrRefused = errors.New("the identity provider did not confirm who it is")

// UnreachableError means that there is no working provider at an issuer's URL. Its text
// repeats nothing of an answer but the issuer.
type UnreachableError struct {
	Issuer string
	Other  string // how the provider names itself instead; "": unknown
}

func (e *UnreachableError) Error() string {
	if e.Other != "" {
		return fmt.Sprintf("the identity provider at %s reports the issuer %s: if that is correct, enter it as the issuer", e.Issuer, e.Other)
	}
	return fmt.Sprintf("discovery failed for the identity provider %s: it must serve /.well-known/openid-configuration with this issuer and https endpoints", e.Issuer)
}

// CheckIssuer returns an error if a URL cannot be an issuer.
func (c *Client) CheckIssuer(issuer string) error {
	u, err := url.Parse(issuer)
	switch {
	case err != nil || u.Host == "" || u.User != nil || u.RawQuery != "" || u.Fragment != "" || strings.ContainsAny(issuer, " *#?"):
		return errors.New("an issuer must be a URL such as https://login.example.com, without a query")
	case c.secure(u):
		return nil
	case u.Scheme == "http" && hostname.URLLoopback(u.Hostname()):
		return errors.New("a loopback issuer is allowed only if the installation is reachable only from this machine")
	}
	return errors.New("an issuer must be https")
}

// secure reports whether requests to a URL are encrypted, or stay on this machine.
func (c *Client) secure(u *url.URL) bool {
	return u.Scheme == "https" || u.Scheme == "http" && c.config.Loopback && hostname.URLLoopback(u.Hostname())
}

// Probe reads the metadata of a provider again and returns the issuer to store: the
// provider's name for itself, or if many organisations share it, the one that was
// entered. It returns an *UnreachableError if there is no provider.
func (c *Client) Probe(ctx context.Context, issuer string) (string, error) {
	c.mu.Lock()
	delete(c.known, issuer)
	c.mu.Unlock()
	k, err := c.provider(ctx, issuer)
	if err != nil {
		return "", err
	}
	if k.shared() {
		return issuer, nil
	}
	return k.issuer, nil
}

// provider returns the metadata of a provider, from the cache if it is fresh.
func (c *Client) provider(ctx context.Context, issuer string) (*known, error) {
	c.mu.Lock()
	k := c.known[issuer]
	c.mu.Unlock()
	if k != nil && c.config.Now().Sub(k.read) < freshFor {
		return k, nil
	}
	k = &known{read: c.config.Now()}
	// The library must not compare the issuers: Names does.
	p, err := oidc.NewProvider(oidc.InsecureIssuerURLContext(oidc.ClientContext(ctx, c.http), issuer), issuer)
	if err == nil {
		k.provider, k.issuer, err = p, published(p), c.checkEndpoints(p)
	}
	if err != nil {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		return nil, &UnreachableError{Issuer: issuer}
	}
	if !Names(issuer, k.issuer) {
		return nil, &UnreachableError{Issuer: issuer, Other: c.presentable(k.issuer)}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.known) >= maxKnown {
		clear(c.known)
	}
	c.known[issuer] = k
	return k, nil
}

// checkEndpoints refuses a provider with an endpoint that does not use https.
func (c *Client) checkEndpoints(p *oidc.Provider) error {
	var published struct {
		Keys string `json:"jwks_uri"`
	}
	if err := p.Claims(&published); err != nil {
		return err
	}
	addresses := []string{p.Endpoint().AuthURL, p.Endpoint().TokenURL, published.Keys}
	if info := p.UserInfoEndpoint(); info != "" {
		addresses = append(addresses, info)
	}
	for _, text := range addresses {
		if u, err := url.Parse(text); err != nil || u.Host == "" || !c.secure(u) {
			return errors.New("an endpoint of the provider does not use https")
		}
	}
	return nil
}

func (c *Client) oauth(p Provider, at *oidc.Provider) *oauth2.Config {
	return &oauth2.Config{
		ClientID: p.ClientID, ClientSecret: p.Secret, Endpoint: at.Endpoint(), RedirectURL: p.Redirect,
		Scopes: []string{oidc.ScopeOpenID, "email"},
	}
}

// Begin returns the URL to which the browser goes to sign in. hint is the e-mail address
// that the person entered; it may be empty.
func (c *Client) Begin(ctx context.Context, p Provider, a Attempt, hint string) (string, error) {
	k, err := c.provider(ctx, p.Issuer)
	if err != nil {
		return "", err
	}
	options := []oauth2.AuthCodeOption{oidc.Nonce(a.Nonce), oauth2.S256ChallengeOption(a.Verifier)}
	if hint != "" {
		options = append(options, oauth2.SetAuthURLParam("login_hint", hint))
	}
	return c.oauth(p, k.provider).AuthCodeURL(a.State, options...), nil
}

// Finish exchanges the code that the browser brought back, and returns who signed in. It
// returns ErrRefused if the provider's answer is not valid.
func (c *Client) Finish(ctx context.Context, p Provider, a Attempt, code string) (*Person, error) {
	k, err := c.provider(ctx, p.Issuer)
	if err != nil {
		return nil, err
	}
	at := k.provider
	ctx = oidc.ClientContext(ctx, c.http)
	token, err := c.oauth(p, at).Exchange(ctx, code, oauth2.VerifierOption(a.Verifier))
	if err != nil {
		return nil, refused(ctx, "the code was not taken")
	}
	raw, ok := token.Extra("id_token").(string)
	if !ok {
		return nil, refused(ctx, "there is no id token")
	}
	id, err := at.Verifier(&oidc.Config{ClientID: p.ClientID, Now: c.config.Now, SkipIssuerCheck: true}).Verify(ctx, raw)
	if err != nil || !k.gave(id) {
		return nil, refused(ctx, "the id token is not valid")
	}
	if subtle.ConstantTimeCompare([]byte(id.Nonce), []byte(a.Nonce)) != 1 {
		return nil, refused(ctx, "the id token is of another sign-in")
	}
	return c.person(ctx, p, k, id, token)
}

// claims are the claims that are read from an id token or from userinfo.
type claims struct {
	Email    string `json:"email"`
	Verified any    `json:"email_verified"` // some providers send a string
	Owned    any    `json:"xms_edov"`       // Microsoft Entra ID: the owner of the address's domain has verified it
	Party    string `json:"azp"`
}

// verified returns what the claims say about the address.
func (c *claims) verified() Verified {
	out := Unsaid
	for _, said := range []any{c.Verified, c.Owned} {
		switch said {
		case true, "true", "True", "1", 1.0:
			return Yes
		case nil, "":
		default:
			out = No
		}
	}
	return out
}

// person returns the person of an id token. It asks userinfo for what the token lacks.
func (c *Client) person(ctx context.Context, p Provider, k *known, id *oidc.IDToken, token *oauth2.Token) (*Person, error) {
	at := k.provider
	var said claims
	if err := id.Claims(&said); err != nil || id.Subject == "" {
		return nil, refused(ctx, "the id token does not say whose it is")
	}
	if len(id.Audience) > 1 && said.Party != p.ClientID {
		return nil, refused(ctx, "the id token was made for another")
	}
	if (said.Email == "" || said.verified() == Unsaid) && at.UserInfoEndpoint() != "" {
		// The id tokens of Okta and others contain the address at most.
		var more claims
		info, err := at.UserInfo(ctx, oauth2.StaticTokenSource(token))
		told := err == nil && info.Subject == id.Subject && info.Claims(&more) == nil
		switch {
		case !told && said.Email == "":
			return nil, refused(ctx, "it does not say whose the id token is")
		case told && (said.Email == "" || strings.EqualFold(said.Email, more.Email)): // email_verified is about the address in the same answer
			said = more
		}
	}
	who := &Person{Subject: id.Subject, Email: said.Email, Verified: said.verified(), Shared: k.shared()}
	if who.Shared { // subjects are unique only within an organisation
		who.Subject = id.Issuer + "\x00" + id.Subject
	}
	return who, nil
}

// refused returns ErrRefused with a reason for the log. The reason repeats nothing that a
// provider sent.
func refused(ctx context.Context, why string) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return fmt.Errorf("%w: %s", ErrRefused, why)
}
