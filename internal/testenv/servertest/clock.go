package servertest

import (
	"sync"
	"time"
)

// Clock is a clock that the test moves.
type Clock struct {
	mu sync.Mutex
	at time.Time
}

// Now returns the time that was last set.
func (c *Clock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.at
}

// Set sets the time.
func (c *Clock) Set(t time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.at = t
}

// ManualClock is a clock that is moved by hand.
type ManualClock struct {
	mu sync.Mutex
	At time.Time
}

// Now returns the clock's time.
func (c *ManualClock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.At
}

// Move advances the clock.
func (c *ManualClock) Move(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.At = c.At.Add(d)
}
