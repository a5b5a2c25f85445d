package throttle

import (
	"hash/maphash"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

// longToken is the length in bytes from which a token is taken to be random, as generated keys and
// JWTs are. Only a token of the same length can equal a key, so the limit on guesses can depend on
// the token, without revealing anything about the keys.
const longToken = 32

// maxRemembered is the number of wrong tokens that an address may repeat without charge.
const maxRemembered = 64

// guesses limits the different wrong tokens of one address. Repeating a token reveals nothing
// new, so a client that retries a revoked key has made one guess.
type guesses struct {
	mu        sync.Mutex
	allowance *rate.Limiter // nil before the first guess
	seed      maphash.Seed
	recent    []uint64 // hashes, oldest first
}

// add counts a token that was checked and is wrong.
func (g *guesses) add(token string, now time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.allowance == nil {
		g.allowance = rate.NewLimiter(FailureSecond, failureBurst)
		g.seed = maphash.MakeSeed()
	}
	hash := maphash.String(g.seed, token)
	if slices.Contains(g.recent, hash) {
		return
	}
	if len(g.recent) == maxRemembered {
		g.recent = slices.Delete(g.recent, 0, 1)
	}
	g.recent = append(g.recent, hash)
	g.allowance.AllowN(now, 1)
}

// exhausted reports whether another guess must wait.
func (g *guesses) exhausted(now time.Time) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.allowance != nil && g.allowance.TokensAt(now) < 1
}
