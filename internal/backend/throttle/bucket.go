package throttle

import (
	"sync"
	"time"
)

// Bucket is a token bucket that holds one second of its rate. Unlike a rate.Limiter, it admits a
// larger request when it is full, and keeps the excess as a debt. The zero Bucket is full.
type Bucket struct {
	mu   sync.Mutex
	used float64
	at   time.Time
}

// Take removes units and returns 0, or removes none and returns how long to wait for them.
func (b *Bucket) Take(now time.Time, units, perSecond int) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	rate := float64(perSecond)
	b.refill(now, rate)
	if missing := b.used + min(float64(units), rate) - rate; missing > 0 {
		return time.Duration(missing/rate*float64(time.Second)).Truncate(time.Millisecond) + time.Millisecond
	}
	b.used += float64(units)
	return 0
}

// Charge removes units for work that is already done, even if that leaves a debt.
func (b *Bucket) Charge(now time.Time, units, perSecond int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.refill(now, float64(perSecond))
	b.used += float64(units)
}

// Refund returns units that were taken for work that was not done, until the bucket is full.
func (b *Bucket) Refund(units int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used = max(b.used-float64(units), 0)
}

func (b *Bucket) refill(now time.Time, rate float64) {
	if now.After(b.at) {
		b.used = max(b.used-now.Sub(b.at).Seconds()*rate, 0)
		b.at = now
	}
}
