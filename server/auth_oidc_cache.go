package server

import (
	"context"
	"crypto/sha256"
	"time"

	"github.com/pemba-authz/pemba/internal/lib/bounded"
)

// Verifying a JWT costs more than a check, and a client sends the same one until it expires. So the
// result is cached.
//
// Invariants:
//   - Only tokens that the issuer has signed for this server enter the cache, so invalid ones evict
//     nothing. Nor does the fetch of the keys that they cause, unless the keys have changed.
//   - An entry is used only if verifying again would give the same result: the issuer's keys are those
//     that verified it, and the clock is between that verification and the token's expiry.
//   - Each use renews the keys when that is due, as a verification does.
//   - The key file and the state of the clock are no part of an entry. Auth consults them on each call.

const (
	// maxTokenCacheBytes has room for about 30,000 tokens.
	maxTokenCacheBytes = 16 << 20

	// tokenEntryBytes is about what an entry takes, apart from its subject.
	tokenEntryBytes = 450
)

// tokenCache has the valid tokens by their hash, so it holds no secret.
type tokenCache = bounded.Cache[[sha256.Size]byte, *validToken]

// validToken is the content of a verified token.
type validToken struct {
	subject  string
	identity Identity // from the claims; a line in the key file overrides it
	denial   error    // in place of identity

	verified, expiry time.Time // by the wall clock
	keysVersion      int
}

func newTokenCache() tokenCache {
	return bounded.Weighted[[sha256.Size]byte](maxTokenCacheBytes, func(t *validToken) uint32 {
		return uint32(tokenEntryBytes + len(t.subject) + len(t.identity.Name))
	})
}

// verify returns the content of a valid token, or a *apiconv.Denial.
func (i *issuer) verify(ctx context.Context, token string) (*validToken, error) {
	hash := sha256.Sum256([]byte(token))
	cached, found := i.tokens.Get(hash)
	version := i.keys.version() // keys that arrive during a verification only cause another one
	// An outdated entry leaves the renewal to the verification, so that the call does not wait for it twice.
	if found && cached.holds(version, i.now()) {
		version = i.keys.current(ctx).version
		if cached.holds(version, i.now()) {
			return cached, nil
		}
	}
	verified, err := i.verifyUncached(ctx, token)
	if err != nil {
		return nil, err
	}
	valid := &validToken{subject: verified.Subject, verified: i.now().Round(0), expiry: verified.Expiry, keysVersion: version}
	valid.identity, valid.denial = i.identify(verified)
	i.tokens.Set(hash, valid)
	return valid, nil
}

// holds is false before the verification, because a clock that was set back may precede the
// token's "nbf".
func (t *validToken) holds(keysVersion int, now time.Time) bool {
	return t.keysVersion == keysVersion && !now.Before(t.verified) && now.Before(t.expiry)
}
