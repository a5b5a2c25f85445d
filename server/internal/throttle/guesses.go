package throttle

import (
	"hash/maphash"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
)

// Lengths of a token, in bytes. Only a token of the same length can equal a key, so the limit on
// guesses can depend on the token, without revealing anything about the keys.
const (
	// ShortToken is the length below which a key can be found by trying.
	ShortToken = 16
	// longToken is the length from which a token is taken to be random, as generated keys and JWTs are.
	longToken = 32
)

// maxRemembered is the number of wrong tokens that an address may repeat without charge.
const maxRemembered = 64

// guesses limits the different wrong tokens of one address. Repeating a token reveals nothing
// new, so a client that retries a revoked key has made one guess.
type guesses struct {
	spent atomic.Bool // the allowance was empty when last seen; spares valid tokens the lock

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
	if len(token) < ShortToken {
		// Concurrent guesses can all pass before the first is counted, so they leave a debt.
		g.allowance.ReserveN(now, 1)
	} else { // a shared address is not refused, so its debt would have no bound
		g.allowance.AllowN(now, 1)
	}
	g.spent.Store(g.allowance.TokensAt(now) < 1)
}

// exhausted reports whether another guess must wait. It reads the clock only if that is likely.
func (g *guesses) exhausted(now func() time.Time) bool {
	if !g.spent.Load() {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	spent := g.allowance.TokensAt(now()) < 1
	g.spent.Store(spent)
	return spent
}
