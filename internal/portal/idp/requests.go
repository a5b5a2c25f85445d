package idp

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/zitadel/oidc/v3/pkg/oidc"
	"github.com/zitadel/oidc/v3/pkg/op"

	"github.com/pemba-authz/pemba/internal/portal"
)

// storage stores the state of the protocol in the portal's vault. It implements
// op.Storage.
type storage struct {
	config Config
	vault  *portal.Vault
	swept  atomic.Int64 // time of the last sweep on this member, in milliseconds since 1970
}

// sweepEvery is how often a member that gets authorization requests deletes expired ones.
const sweepEvery = time.Hour

// authRequest is an authorization request in progress. It implements op.AuthRequest.
type authRequest struct {
	ID        string            `json:"id"`
	Client    string            `json:"client"`
	Redirect  string            `json:"redirect"`
	State     string            `json:"state,omitempty"`
	Nonce     string            `json:"nonce,omitempty"`
	Scopes    []string          `json:"scopes"`
	Challenge string            `json:"challenge"` // S256; "": without PKCE
	Mode      oidc.ResponseMode `json:"mode,omitempty"`
	MaxAge    *uint             `json:"max_age,omitempty"`
	Silent    bool              `json:"silent,omitempty"`   // prompt=none
	Fresh     bool              `json:"fresh,omitempty"`    // prompt=login
	Expected  string            `json:"expected,omitempty"` // user in id_token_hint
	Begun     time.Time         `json:"begun"`
	User      string            `json:"user,omitempty"`
	Session   string            `json:"session,omitempty"`
	SignedIn  time.Time         `json:"signed_in,omitzero"`
	Methods   []string          `json:"methods,omitempty"` // how they proved who they are
	Complete  bool              `json:"complete,omitempty"`
	version   uint64
	code      string // hash of the code in the token request

	// Answered is the authentication time with which the user's own provider answered this
	// request; zero if it gave none. The portal sets it, and reads MaxAge and Fresh: see
	// signin_reauthentication.go there.
	Answered *time.Time `json:"answered,omitempty"`
}

// stale reports whether a user who authenticated at a time (zero: unknown) must sign in
// again. They need not if they did so for this request, or after it began.
func (r *authRequest) stale(since, now time.Time) bool {
	if r.Answered != nil && r.Answered.Equal(since) {
		return false
	}
	return r.demandsNewer(since, now) && since.Before(r.Begun)
}

// demandsNewer reports whether prompt or max_age asks for a later authentication than one at a time.
func (r *authRequest) demandsNewer(since, now time.Time) bool {
	return r.Fresh || (r.MaxAge != nil && now.Sub(since).Seconds() > float64(*r.MaxAge))
}

// expectsOther reports whether id_token_hint names another user.
func (r *authRequest) expectsOther(user string) bool { return r.Expected != "" && r.Expected != user }

// Authentication context classes (acr): the number of factors with which users proved who
// they are.
const (
	oneFactor  = "1"
	twoFactors = "2"
)

func (r *authRequest) GetID() string                      { return r.ID }
func (r *authRequest) GetAMR() []string                   { return r.Methods }
func (r *authRequest) GetAudience() []string              { return []string{r.Client} }
func (r *authRequest) GetAuthTime() time.Time             { return r.SignedIn }
func (r *authRequest) GetClientID() string                { return r.Client }
func (r *authRequest) GetNonce() string                   { return r.Nonce }
func (r *authRequest) GetRedirectURI() string             { return r.Redirect }
func (r *authRequest) GetResponseType() oidc.ResponseType { return oidc.ResponseTypeCode }
func (r *authRequest) GetResponseMode() oidc.ResponseMode { return r.Mode }
func (r *authRequest) GetScopes() []string                { return r.Scopes }
func (r *authRequest) GetState() string                   { return r.State }
func (r *authRequest) GetSubject() string                 { return r.User }
func (r *authRequest) Done() bool                         { return r.Complete }
func (r *authRequest) GetACR() string {
	if len(r.Methods) > 1 {
		return twoFactors
	}
	return oneFactor
}
func (r *authRequest) GetCodeChallenge() *oidc.CodeChallenge {
	if r.Challenge == "" {
		return nil
	}
	return &oidc.CodeChallenge{Challenge: r.Challenge, Method: oidc.CodeChallengeMethodS256}
}

// code is an authorization code. Its name contains the hash of the code.
type code struct {
	Request string    `json:"request"`
	Made    time.Time `json:"made"`
	Used    string    `json:"used,omitempty"` // by which user; used codes are kept until they expire
}

func requestName(id string) string { return "request/" + hashed(id) }
func codeName(c string) string     { return "code/" + hashed(c) }

// hashed returns the hash of a secret for use in names, so that reading them reveals
// nothing.
func hashed(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return hex.EncodeToString(sum[:])
}

// CreateAuthRequest stores a valid request. expected is the user it must be answered for;
// "": any.
func (s *storage) CreateAuthRequest(ctx context.Context, r *oidc.AuthRequest, expected string) (op.AuthRequest, error) {
	request := &authRequest{
		ID: rand.Text(), Client: r.ClientID, Redirect: r.RedirectURI, State: r.State, Nonce: r.Nonce, Scopes: r.Scopes,
		Challenge: r.CodeChallenge, Mode: r.ResponseMode, MaxAge: r.MaxAge, Begun: s.now(),
		Silent: slices.Contains(r.Prompt, oidc.PromptNone), Expected: expected,
		Fresh: slices.Contains(r.Prompt, oidc.PromptLogin) || slices.Contains(r.Prompt, oidc.PromptSelectAccount), // signing in is how users select an account
	}
	if err := s.keepRequest(ctx, request); err != nil {
		return nil, err
	}
	if now, last := s.now().UnixMilli(), s.swept.Load(); max(now-last, last-now) > sweepEvery.Milliseconds() && s.swept.CompareAndSwap(last, now) {
		if err := s.sweep(ctx); err != nil {
			s.config.Logger.Warn("expired authorization requests could not be deleted", "error", err)
		}
	}
	return request, nil
}

func (s *storage) now() time.Time { return s.config.Now().UTC().Truncate(time.Millisecond) }

// keepRequest stores a request, unless it was changed since it was read.
func (s *storage) keepRequest(ctx context.Context, r *authRequest) error {
	return s.vault.Put(ctx, requestName(r.ID), r, r.version)
}

var errGone = errors.New("there is no such request, or it has expired")

// request returns a request that has not expired.
func (s *storage) request(ctx context.Context, id string) (*authRequest, error) {
	var r authRequest
	version, err := s.vault.Get(ctx, requestName(id), &r)
	if err != nil {
		return nil, err
	}
	if version == 0 || s.now().Sub(r.Begun) > requestTime {
		return nil, errGone
	}
	r.version = version
	return &r, nil
}

// AuthRequestByID returns the request with an id.
func (s *storage) AuthRequestByID(ctx context.Context, id string) (op.AuthRequest, error) {
	r, err := s.request(ctx, id)
	if err != nil {
		return nil, err
	}
	return r, nil
}

// SaveAuthCode stores a code for a request.
func (s *storage) SaveAuthCode(ctx context.Context, id, c string) error {
	return s.vault.Put(ctx, codeName(c), code{Request: id, Made: s.now()}, 0)
}

// AuthRequestByCode returns the request of a code, which can be used only once. A second
// use ends the sign-in of the first, because one of the two must have stolen the code
// (RFC 6749, 4.1.2).
func (s *storage) AuthRequestByCode(ctx context.Context, c string) (op.AuthRequest, error) {
	var kept code
	version, err := s.vault.Get(ctx, codeName(c), &kept)
	if err != nil {
		return nil, err
	}
	if version == 0 {
		return nil, errGone
	}
	if kept.Used != "" {
		s.config.Logger.Warn("an authorization code was used twice; its sign-in was ended", "user", kept.Used)
		return nil, errors.Join(errGone, s.forget(ctx, familyOf(kept.Used, hashed(c))))
	}
	request, err := s.request(ctx, kept.Request)
	if err != nil {
		return nil, err
	}
	kept.Used = request.User
	if err := s.vault.Put(ctx, codeName(c), kept, version); err != nil {
		return nil, err
	}
	if s.now().Sub(kept.Made) > codeTime {
		return nil, errGone
	}
	company, _, _ := strings.Cut(request.Client, ".")
	if err := s.sessionValid(ctx, &portal.Caller{User: request.User, Company: company, Session: request.Session}); err != nil {
		return nil, err
	}
	request.code = hashed(c)
	return request, nil
}

// forget deletes anything that is stored under a name.
func (s *storage) forget(ctx context.Context, name string) error {
	version, err := s.vault.Get(ctx, name, &struct{}{})
	if err == nil && version != 0 {
		err = s.vault.Delete(ctx, name, version)
	}
	return err
}

// DeleteAuthRequest deletes a request.
func (s *storage) DeleteAuthRequest(ctx context.Context, id string) error {
	var r authRequest
	version, err := s.vault.Get(ctx, requestName(id), &r)
	if err != nil || version == 0 {
		return err
	}
	return s.vault.Delete(ctx, requestName(id), version)
}

// sweep deletes expired requests, codes and families of refresh tokens. Any member may
// call it at any time.
func (s *storage) sweep(ctx context.Context) error {
	now := s.config.Portal.ConfirmedTime(s.now())
	for _, kind := range []struct {
		prefix string
		over   func(k portal.Kept) (bool, error)
	}{
		{"request/", func(k portal.Kept) (bool, error) {
			var r authRequest
			err := k.Read(&r)
			return now.Sub(r.Begun) > requestTime, err
		}},
		{"code/", func(k portal.Kept) (bool, error) {
			var c code
			err := k.Read(&c)
			return now.Sub(c.Made) > codeTime, err
		}},
		{revokedPrefix, func(k portal.Kept) (bool, error) {
			var r revokedToken
			err := k.Read(&r)
			return now.Sub(r.At) > 2*tokenTime, err // twice, for members whose clocks are behind
		}},
		{"family/", func(k portal.Kept) (bool, error) {
			var f family
			err := k.Read(&f)
			return now.Sub(f.Begun) > refreshTime, err
		}},
	} {
		var gone []portal.Kept
		for k, err := range s.vault.All(ctx, kind.prefix) {
			if err != nil {
				return err
			}
			over, err := kind.over(k)
			if err != nil {
				return err
			}
			if over {
				gone = append(gone, k)
			}
		}
		for _, k := range gone {
			if err := s.vault.Delete(ctx, k.Name, k.Version); err != nil && !errors.Is(err, portal.ErrStale) {
				return err
			}
		}
	}
	return nil
}

// Health implements op.Storage. The state of the storage is reported elsewhere.
func (s *storage) Health(context.Context) error { return nil }

// Ids of access tokens contain the client, so that a request with just the token can be
// checked for the right service, and end with the id of their family, if any.
const idSeparator = "~"

func tokenID(client string) string { return client + idSeparator + rand.Text() }

func clientOf(tokenID string) string {
	client, _, _ := strings.Cut(tokenID, idSeparator)
	return client
}

func familyIn(tokenID string) string {
	if parts := strings.Split(tokenID, idSeparator); len(parts) == 3 {
		return parts[2]
	}
	return ""
}
