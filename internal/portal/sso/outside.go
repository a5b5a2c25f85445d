// Package sso signs people in with the OpenID Connect providers of others. It is a
// relying party that uses the authorization code flow with PKCE, state and nonce. It does
// not know who may sign in or what a session is, and stores nothing but the metadata and
// keys of providers.
//
// Companies enter the URLs of their providers, so these cannot be trusted: client.go
// limits where requests go and how much of an answer is read. Start reading at Client.
package sso

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/pemba-authz/pemba/internal/lib/netaddr"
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
	metadata metadata
	keys     *keyCache
}

// metadata is the part of a provider's metadata that the library does not expose.
type metadata struct {
	Issuer     string   `json:"issuer"`
	Keys       string   `json:"jwks_uri"`
	Algorithms []string `json:"id_token_signing_alg_values_supported"`
}

const (
	freshFor = time.Hour // then the metadata and keys of a provider are read again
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

	// MaxAge is how many seconds ago the person may have authenticated; nil: any time.
	MaxAge *uint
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

	Unmanaged bool      // a personal Google account with an address outside Gmail
	AuthTime  time.Time // when the person presented credentials; zero: the provider does not say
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
	case u.Scheme == "http" && netaddr.URLLoopback(u.Hostname()):
		return errors.New("a loopback issuer is allowed only if the installation is reachable only from this machine")
	}
	return errors.New("an issuer must be https")
}

// secure reports whether requests to a URL are encrypted, or stay on this machine.
func (c *Client) secure(u *url.URL) bool {
	return u.Scheme == "https" || (u.Scheme == "http" && c.config.Loopback && netaddr.URLLoopback(u.Hostname()))
}

// Probe reads the metadata of a provider again and returns the issuer to store: the
// provider's name for itself, or if many organisations share it, the one that was
// entered. It returns an *UnreachableError if there is no provider.
func (c *Client) Probe(ctx context.Context, issuer string) (string, error) {
	k, err := c.discover(ctx, issuer)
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
	if k := c.cached(issuer); k != nil && c.config.Now().Sub(k.read) < freshFor {
		return k, nil
	}
	return c.discover(ctx, issuer)
}

// cached returns the metadata that was read last, or nil.
func (c *Client) cached(issuer string) *known {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.known[issuer]
}

// discover reads and caches the metadata of a provider.
func (c *Client) discover(ctx context.Context, issuer string) (*known, error) {
	k := &known{read: c.config.Now(), keys: &keyCache{}}
	// The library must not compare the issuers: Names does.
	p, err := oidc.NewProvider(oidc.InsecureIssuerURLContext(oidc.ClientContext(ctx, c.http), issuer), issuer)
	if err == nil {
		err = p.Claims(&k.metadata)
	}
	if err == nil {
		k.provider = p
		k.issuer = k.metadata.Issuer
		err = c.checkEndpoints(p, k.metadata.Keys)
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
	if old := c.known[issuer]; old != nil && old.metadata.Keys == k.metadata.Keys {
		k.keys = old.keys
	}
	if len(c.known) >= maxKnown {
		clear(c.known)
	}
	c.known[issuer] = k
	return k, nil
}

// checkEndpoints refuses a provider with an endpoint that does not use https.
func (c *Client) checkEndpoints(p *oidc.Provider, keys string) error {
	addresses := []string{p.Endpoint().AuthURL, p.Endpoint().TokenURL, keys}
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

func (c *Client) oauth(p Provider, k *known) *oauth2.Config {
	return &oauth2.Config{
		ClientID: p.ClientID, ClientSecret: p.Secret, Endpoint: k.provider.Endpoint(), RedirectURL: p.Redirect,
		Scopes: k.scopes(),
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
	if a.MaxAge != nil { // obliges the provider to send auth_time
		options = append(options, oauth2.SetAuthURLParam("max_age", strconv.FormatUint(uint64(*a.MaxAge), 10)))
		if *a.MaxAge == 0 && k.issuer != googleIssuer { // Google does not define this value
			options = append(options, oauth2.SetAuthURLParam("prompt", "login"))
		}
	}
	return c.oauth(p, k).AuthCodeURL(a.State, options...), nil
}

// Finish exchanges the code that the browser brought back, and returns who signed in. It
// returns ErrRefused if the provider's answer is not valid.
func (c *Client) Finish(ctx context.Context, p Provider, a Attempt, code string) (*Person, error) {
	k, err := c.provider(ctx, p.Issuer)
	if err != nil { // the other endpoints may still work
		k = c.cached(p.Issuer)
	}
	if k == nil {
		return nil, err
	}
	ctx = oidc.ClientContext(ctx, c.http)
	token, err := exchange(ctx, c.oauth(p, k), code, a.Verifier)
	if err != nil {
		refusal := refused(ctx, exchangeFailure(err))
		if c.confirmFault(ctx, p, k, err) {
			return nil, &ProviderFault{Err: refusal}
		}
		return nil, refusal
	}
	raw, ok := token.Extra("id_token").(string)
	if !ok {
		return nil, &ProviderFault{Err: refused(ctx, "there is no id token; allow the scope openid at the provider")}
	}
	id, err := c.verifyToken(ctx, p, k, raw)
	if err != nil {
		return nil, &ProviderFault{Err: err}
	}
	if subtle.ConstantTimeCompare([]byte(id.Nonce), []byte(a.Nonce)) != 1 {
		return nil, refused(ctx, "the id token is of another sign-in; try again")
	}
	return c.person(ctx, p, k, id, token)
}

// exchange redeems a code with the secret in the header, or else in the form. The library does
// the same, but returns the second error, which may only say that the first request spent the code.
func exchange(ctx context.Context, config *oauth2.Config, code, verifier string) (*oauth2.Token, error) {
	config.Endpoint.AuthStyle = oauth2.AuthStyleInHeader
	token, first := config.Exchange(ctx, code, oauth2.VerifierOption(verifier))
	if first == nil {
		return token, nil
	}
	config.Endpoint.AuthStyle = oauth2.AuthStyleInParams
	token, err := config.Exchange(ctx, code, oauth2.VerifierOption(verifier))
	if err != nil {
		return nil, first
	}
	return token, nil
}

const outageRemedy = "; check for an outage, and that the server can reach the provider"

// exchangeFailure explains an error of the token endpoint.
func exchangeFailure(err error) string {
	const step = "the code was not taken at the token endpoint"
	if isOutage(err) {
		return step + ": the identity provider does not answer" + outageRemedy
	}
	return ExplainError(step, errorCode(err))
}

// verifyToken checks the signature, issuer, audience and lifetime of an id token.
func (c *Client) verifyToken(ctx context.Context, p Provider, k *known, raw string) (*oidc.IDToken, error) {
	check := &signatureCheck{client: c, provider: k}
	config := &oidc.Config{
		ClientID: p.ClientID, Now: c.config.Now, SkipIssuerCheck: true, SupportedSigningAlgs: k.signingAlgorithms(),
	}
	id, err := oidc.NewVerifier(k.issuer, check, config).Verify(ctx, raw)
	_, expired := errors.AsType[*oidc.TokenExpiredError](err)
	switch {
	case check.outage:
		return nil, refused(ctx, errKeysUnavailable.Error()+outageRemedy)
	case expired:
		return nil, refused(ctx, "the id token is not valid any more; check the server's clock")
	case err != nil || !k.gave(id):
		return nil, refused(ctx, "the id token is not valid; check the issuer, the client ID and the signing keys")
	}
	return id, nil
}

// authTime returns when the person authenticated, which is never in the future; zero: unknown.
func (c *Client) authTime(id *oidc.IDToken) time.Time {
	var said struct {
		Seconds float64 `json:"auth_time"`
	}
	if id.Claims(&said) != nil || said.Seconds <= 0 {
		return time.Time{}
	}
	return time.Unix(int64(min(said.Seconds, float64(c.config.Now().Unix()))), 0).UTC()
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
		return nil, refused(ctx, "the id token does not say whose it is; the provider must send the claim sub")
	}
	if len(id.Audience) > 1 && said.Party != p.ClientID {
		return nil, refused(ctx, "the id token was made for another client; check the client ID")
	}
	login := k.loginName(id)
	if (said.Email == "" || said.verified() == Unsaid) && at.UserInfoEndpoint() != "" {
		// The id tokens of Okta and others contain the address at most.
		var more claims
		info, err := at.UserInfo(ctx, oauth2.StaticTokenSource(token))
		told := err == nil && info.Subject == id.Subject && info.Claims(&more) == nil
		switch {
		case !told && said.Email == "" && login == "":
			return nil, refused(ctx, "it does not say whose the id token is; check its userinfo endpoint")
		case told && (said.Email == "" || strings.EqualFold(said.Email, more.Email)): // email_verified is about the address in the same answer
			said = more
		}
	}
	if said.Email == "" { // Entra ID sends none for an account without a mailbox
		said = claims{Email: login}
	}
	who := &Person{
		Subject: id.Subject, Email: said.Email, Verified: said.verified(), Shared: k.shared(),
		Unmanaged: k.unmanaged(id, said.Email), AuthTime: c.authTime(id),
	}
	if who.Shared { // subjects are unique only within an organisation
		who.Subject = id.Issuer + "\x00" + id.Subject
	}
	return who, nil
}

// refused returns ErrRefused with a reason for the log. The reason repeats nothing that a
// provider sent, except a standard error code.
func refused(ctx context.Context, why string) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return fmt.Errorf("%w: %s", ErrRefused, why)
}
