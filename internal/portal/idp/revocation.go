package idp

import (
	"context"
	"errors"
	"time"

	"github.com/zitadel/oidc/v3/pkg/oidc"

	"github.com/pemba-authz/pemba/internal/portal"
)

// Codes and tokens are valid only as long as the session in which the user signed in. An
// access token also ends with its family of refresh tokens, or when its client revokes it.

var errAccessToken = &portal.Error{Code: portal.NotSignedIn, Msg: "the access token is not valid or has expired; refresh it, or sign in again"}

const revokedPrefix = "revoked/"

// revokedToken marks an access token as revoked until it has expired.
type revokedToken struct {
	At time.Time `json:"at"`
}

// sessionValid returns a *portal.Error if a session no longer admits to services.
// Unless ctx is passive, it counts as use of the session.
func (s *storage) sessionValid(ctx context.Context, c *portal.Caller) error {
	if s.config.Ended == nil || c.Session == "" {
		return nil
	}
	return s.config.Ended(ctx, c)
}

// unrevoked returns errAccessToken if an access token with a valid signature has ended.
func (s *storage) unrevoked(ctx context.Context, claims *oidc.AccessTokenClaims) error {
	company, _ := claims.Claims["company"].(string)
	session, _ := claims.Claims["sid"].(string)
	err := s.sessionValid(ctx, &portal.Caller{User: claims.Subject, Company: company, Session: session})
	if _, ended := errors.AsType[*portal.Error](err); ended {
		return errAccessToken
	}
	if err != nil {
		return err
	}
	if id := familyIn(claims.JWTID); id != "" {
		if version, err := s.vault.Get(ctx, familyName(claims.Subject, id), &struct{}{}); err != nil {
			return err
		} else if version == 0 {
			return errAccessToken
		}
	}
	version, err := s.vault.Get(ctx, revokedPrefix+hashed(claims.JWTID), &revokedToken{})
	if err == nil && version != 0 {
		return errAccessToken
	}
	return err
}

// revokeAccess ends the access token with an id.
func (s *storage) revokeAccess(ctx context.Context, id, clientID string) *oidc.Error {
	if clientOf(id) != clientID {
		return oidc.ErrInvalidClient().WithDescription("the token belongs to another client")
	}
	if err := s.vault.Put(ctx, revokedPrefix+hashed(id), revokedToken{s.now()}, 0); err != nil && !errors.Is(err, portal.ErrStale) {
		return oidc.ErrServerError().WithParent(err)
	}
	return nil
}
