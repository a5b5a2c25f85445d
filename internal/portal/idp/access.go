package idp

import (
	"context"
	"crypto/sha256"

	"github.com/go-jose/go-jose/v4"
	"github.com/zitadel/oidc/v3/pkg/oidc"
	"github.com/zitadel/oidc/v3/pkg/op"
)

// A service sends the same access token with many calls, so the provider remembers which key
// signed it. That fact cannot change. Everything that can change is checked on every call: the
// expiry, whether the key is still published, and revocation. Only tokens that have passed all
// checks are remembered, so invalid ones evict nothing.

// maxVerified is the number of access tokens that a node remembers.
const maxVerified = 4096

type tokenHash = [sha256.Size]byte

// verifiedToken is an access token with a valid signature. Calls share it, and must not modify it.
type verifiedToken struct {
	claims    *oidc.AccessTokenClaims
	algorithm jose.SignatureAlgorithm
	keyID     string // random, so no other key has it, not even after a restore
}

// access returns the claims of a valid access token, and errAccessToken for any other.
func (p *Provider) access(ctx context.Context, token string) (*oidc.AccessTokenClaims, error) {
	hash := sha256.Sum256([]byte(token))
	verified, remembered := p.verified.Get(hash)
	var err error
	if remembered {
		err = p.recheck(ctx, verified)
	} else {
		verified, err = p.verify(ctx, token)
	}
	if err != nil {
		return nil, errAccessToken
	}
	if err := p.store.unrevoked(ctx, verified.claims); err != nil {
		return nil, err
	}
	if !remembered {
		p.verified.Set(hash, verified)
	}
	return verified.claims, nil
}

// verify checks the issuer, the signature and the expiry of a token.
func (p *Provider) verify(ctx context.Context, token string) (*verifiedToken, error) {
	ctx = op.ContextWithIssuer(ctx, p.config.Portal.Issuer())
	claims, err := op.VerifyAccessToken[*oidc.AccessTokenClaims](ctx, token, p.provider.AccessTokenVerifier(ctx))
	if err != nil {
		return nil, err
	}
	signed, err := jose.ParseSignedCompact(token, algorithms())
	if err != nil {
		return nil, err
	}
	keyID, algorithm := oidc.GetKeyIDAndAlg(signed)
	return &verifiedToken{claims, jose.SignatureAlgorithm(algorithm), keyID}, nil
}

// recheck repeats the checks of verify whose result can change.
func (p *Provider) recheck(ctx context.Context, t *verifiedToken) error {
	published, err := p.store.publishes(ctx, t.algorithm, t.keyID)
	if err != nil {
		return err
	}
	if !published {
		return oidc.ErrKeyNone
	}
	return oidc.CheckExpiration(t.claims, 0)
}
