package idp

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/zitadel/oidc/v3/pkg/oidc"
	"github.com/zitadel/oidc/v3/pkg/op"

	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/portal/session"
)

// refreshGrace is how long the previous refresh token can be used to get the newest one
// again, because two tabs may refresh at the same moment, and answers get lost.
const refreshGrace = 30 * time.Second

// family is the series of refresh tokens that follow one sign-in. Only the newest is
// valid, and only once. If an older one is used, the family ends, because one of the two
// who had the token must have stolen it (RFC 9700, 4.14.2).
//
// Each token is derived from the previous one and the seed. So a repeated refresh returns
// the same token again, although only its hash is stored.
type family struct {
	User     string    `json:"user"`
	Client   string    `json:"client"`
	Session  string    `json:"session"`
	Company  string    `json:"company"`
	Scopes   []string  `json:"scopes"`
	Methods  []string  `json:"methods,omitempty"`
	SignedIn time.Time `json:"signed_in"`
	Begun    time.Time `json:"begun"`
	Newest   string    `json:"newest"` // hash
	Seed     string    `json:"seed,omitempty"`
	Renewed  time.Time `json:"renewed,omitzero"` // when the newest token was issued
}

// after returns the secret that follows another one.
func (f *family) after(secret string) string {
	sum := hmac.New(sha256.New, []byte(f.Seed))
	_, _ = io.WriteString(sum, secret) // writing to a hash never fails
	return base32.StdEncoding.WithPadding(base32.NoPadding).EncodeToString(sum.Sum(nil))
}

// repeats reports whether a secret is the previous one and was replaced at most
// refreshGrace ago.
func (f *family) repeats(secret string, now time.Time) bool {
	return f.Seed != "" && now.Sub(f.Renewed) <= refreshGrace && hashed(f.after(secret)) == f.Newest
}

// refreshRequest is a request with a refresh token. It implements op.RefreshTokenRequest.
type refreshRequest struct {
	family
	name    string
	version uint64
	secret  string // of the token in the request
	scopes  []string
}

func (r *refreshRequest) GetAMR() []string              { return r.Methods }
func (r *refreshRequest) GetAudience() []string         { return []string{r.Client} }
func (r *refreshRequest) GetAuthTime() time.Time        { return r.SignedIn }
func (r *refreshRequest) GetClientID() string           { return r.Client }
func (r *refreshRequest) GetScopes() []string           { return r.scopes }
func (r *refreshRequest) GetSubject() string            { return r.User }
func (r *refreshRequest) SetCurrentScopes(all []string) { r.scopes = all }

// familyName returns the name of a family. A refresh token consists of the user, the id
// of its family and a secret.
func familyName(user, id string) string { return "family/" + user + "/" + id }

// familyOf returns the name of the family that begins with an authorization code, given
// its hash.
func familyOf(user, code string) string { return familyName(user, code[:32]) }

func splitRefresh(token string) (name, secret string, ok bool) {
	parts := strings.Split(token, ".")
	if len(parts) != 3 || parts[0] == "" || parts[1] == "" || strings.ContainsAny(parts[0]+parts[1], "/\x00") {
		return "", "", false
	}
	return familyName(parts[0], parts[1]), parts[2], true
}

// CreateAccessToken returns the id of a new access token. It checks again that the user
// may enter the service.
func (s *storage) CreateAccessToken(ctx context.Context, r op.TokenRequest) (string, time.Time, error) {
	client, err := s.mayStill(ctx, r)
	if err != nil {
		return "", time.Time{}, err
	}
	return tokenID(client.ID), s.now().Add(tokenTime), nil
}

// mayStill returns the client of a request, if the user may still enter it.
func (s *storage) mayStill(ctx context.Context, r op.TokenRequest) (*portal.ServiceClient, error) {
	client, err := s.config.Portal.ServiceClient(ctx, r.GetAudience()[0])
	if err != nil {
		return nil, asOIDC(err)
	}
	entrant, err := s.config.Portal.Enter(ctx, r.GetSubject(), client)
	if err != nil {
		return nil, asOIDC(err)
	}
	if request, ok := r.(*authRequest); ok {
		s.config.Portal.Entered(portal.WithCaller(ctx, &portal.Caller{Session: request.Session}), entrant, client)
		err = s.remember(ctx, request, client)
	}
	return client, err
}

// CreateAccessAndRefreshTokens is CreateAccessToken with a refresh token, which is the
// next of its family or begins one.
func (s *storage) CreateAccessAndRefreshTokens(ctx context.Context, r op.TokenRequest, _ string) (id, refresh string, expires time.Time, err error) {
	client, err := s.mayStill(ctx, r)
	if err != nil {
		return "", "", time.Time{}, err
	}
	var name, secret string
	switch r := r.(type) {
	case *refreshRequest:
		name = r.name
		secret, err = s.renew(ctx, r)
	case *authRequest:
		name = familyOf(r.User, r.code)
		secret = rand.Text() + rand.Text()
		err = s.vault.Put(ctx, name, family{
			User: r.User, Client: r.Client, Session: r.Session, Company: client.Company, Scopes: r.Scopes, Methods: r.Methods,
			SignedIn: r.SignedIn, Begun: s.now(), Newest: hashed(secret),
		}, 0)
	default:
		err = fmt.Errorf("cannot issue a refresh token for a %T", r)
	}
	user, family, _ := strings.Cut(strings.TrimPrefix(name, "family/"), "/")
	return tokenID(client.ID) + idSeparator + family, user + "." + family + "." + secret, s.now().Add(tokenTime), err
}

// renew returns the token that follows the one in the request. If several requests use it
// at the same moment, all get the same one.
func (s *storage) renew(ctx context.Context, r *refreshRequest) (string, error) {
	if r.repeats(r.secret, s.now()) {
		return r.after(r.secret), nil
	}
	if r.Seed == "" {
		r.Seed = rand.Text()
	}
	next := r.after(r.secret)
	r.Newest = hashed(next)
	r.Renewed = s.now()
	err := s.vault.Put(ctx, r.name, r.family, r.version)
	if !errors.Is(err, portal.ErrStale) {
		return next, err
	}
	var now family
	if _, err := s.vault.Get(ctx, r.name, &now); err != nil {
		return "", err
	}
	if !now.repeats(r.secret, s.now()) {
		return "", oidc.ErrInvalidGrant().WithDescription("the refresh token has already been used")
	}
	return now.after(r.secret), nil
}

// TokenRequestByRefreshToken returns the request for a valid refresh token.
func (s *storage) TokenRequestByRefreshToken(ctx context.Context, token string) (op.RefreshTokenRequest, error) {
	r, err := s.refresh(ctx, token)
	if err != nil {
		return nil, err
	}
	return r, nil
}

func (s *storage) refresh(ctx context.Context, token string) (*refreshRequest, error) {
	name, secret, ok := splitRefresh(token)
	if !ok {
		return nil, op.ErrInvalidRefreshToken
	}
	r := &refreshRequest{name: name, secret: secret}
	var err error
	if r.version, err = s.vault.Get(ctx, name, &r.family); err != nil {
		return nil, err
	}
	switch {
	case r.version == 0, s.now().Sub(r.Begun) > refreshTime:
		return nil, op.ErrInvalidRefreshToken
	case hashed(secret) != r.Newest && !r.repeats(secret, s.now()):
		s.config.Logger.Warn("a refresh token was used twice; its sign-in was ended", "user", r.User, "client", r.Client)
		if err := s.vault.Delete(ctx, name, r.version); err != nil && !errors.Is(err, portal.ErrStale) {
			return nil, err
		}
		return nil, op.ErrInvalidRefreshToken
	}
	if err := s.sessionValid(ctx, &portal.Caller{User: r.User, Company: r.Company, Session: r.Session}); err != nil {
		return nil, op.ErrInvalidRefreshToken
	}
	r.scopes = r.Scopes
	return r, nil
}

// GetRefreshTokenInfo returns the user of a refresh token.
func (s *storage) GetRefreshTokenInfo(ctx context.Context, clientID, token string) (userID, tokenID string, err error) {
	r, err := s.refresh(session.Passive(ctx), token) // revoking a token is not use of the session
	if err != nil {
		return "", "", err
	}
	if r.Client != clientID {
		return "", "", op.ErrInvalidRefreshToken
	}
	return r.User, token, nil
}

// RevokeToken ends an access token, given by its id, or the family of a refresh token with
// its access tokens. The library passes a user only for a token that it has verified.
func (s *storage) RevokeToken(ctx context.Context, token, userID, clientID string) *oidc.Error {
	if userID != "" && strings.Contains(token, idSeparator) {
		return s.revokeAccess(ctx, token, clientID)
	}
	name, _, ok := splitRefresh(token)
	if !ok {
		return nil
	}
	var f family
	version, err := s.vault.Get(ctx, name, &f)
	if err == nil && version != 0 {
		if f.Client != clientID {
			return oidc.ErrInvalidClient().WithDescription("the token belongs to another client")
		}
		err = s.vault.Delete(ctx, name, version)
	}
	if err != nil && !errors.Is(err, portal.ErrStale) {
		return oidc.ErrServerError().WithParent(err)
	}
	return nil
}

// asOIDC converts a refusal of the portal to an error of the protocol.
func asOIDC(err error) error {
	r, ok := errors.AsType[*portal.Error](err)
	if !ok {
		return err
	}
	if r.Code == portal.NotFound {
		return oidc.ErrInvalidClient().WithDescription("%s", r.Msg)
	}
	return oidc.ErrAccessDenied().WithDescription("%s", r.Msg)
}
