// Package health decides whether a node should get requests, and serves that as grpc.health.v1.
package health

import (
	"cmp"
	"errors"
	"sync/atomic"
	"time"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/replica"
)

var (
	errRetired = errors.New("the server is about to shut down")
	errDrained = errors.New("an operator drained the node: it still serves requests, but should receive no new ones until it is restarted")
)

// Config holds the settings of a Checker.
type Config struct {
	MaxStaleness time.Duration // of a ready node; 0 means replica.DefaultMaxStaleness
	SelfTest     func() error  // sends a request in the way of a client, and may block; nil: there is none
}

// Checker is safe for concurrent use.
type Checker struct {
	config   Config
	backend  *backend.Backend
	draining func() error
	retired  atomic.Bool // set by Retire
	drained  atomic.Bool // set by MarkDrained
}

// New returns a checker. draining returns an error once the node has begun to end its watches.
func New(b *backend.Backend, draining func() error, c Config) *Checker {
	c.MaxStaleness = cmp.Or(c.MaxStaleness, replica.DefaultMaxStaleness)
	return &Checker{config: c, backend: b, draining: draining}
}

// Check is the result of one condition for a healthy node.
type Check struct {
	Name string
	Err  error // nil if the condition holds
}

// FirstError returns the error of the first check that fails.
func FirstError(checks []Check) error {
	for _, c := range checks {
		if c.Err != nil {
			return c.Err
		}
	}
	return nil
}

// Ready returns the reason why the node should get no requests, or nil.
func (c *Checker) Ready() error { return FirstError(c.Readiness()) }

// Readiness returns all checks.
func (c *Checker) Readiness() []Check {
	checks := c.Conditions()
	if c.config.SelfTest != nil {
		checks = append(checks, Check{"answers", c.config.SelfTest()})
	}
	return checks
}

// Conditions returns the checks that never block.
func (c *Checker) Conditions() []Check {
	r := c.backend.Replica
	return []Check{
		{"draining", c.leaving()},
		{"node", c.Alive()},
		{"disk", r.DiskHangs()},
		{"data", r.Damaged()},
		{"staleness", r.Lagging(c.config.MaxStaleness)},
	}
}

// Alive returns the reason to restart the process, or nil if a restart would not help.
func (c *Checker) Alive() error {
	select {
	case <-c.backend.Replica.Failed():
		return c.backend.Replica.Serving()
	default:
		return nil
	}
}

// Retire makes the node unready, because its process is about to end.
func (c *Checker) Retire() { c.retired.Store(true) }

// MarkDrained makes the node unready, because an operator has drained it.
func (c *Checker) MarkDrained() { c.drained.Store(true) }

// Drained reports whether MarkDrained was called.
func (c *Checker) Drained() bool { return c.drained.Load() }

// leaving returns the reason why clients should no longer send requests to this node, or nil.
func (c *Checker) leaving() error {
	draining := c.draining()
	switch {
	case c.retired.Load():
		return cmp.Or(draining, errRetired)
	case c.drained.Load():
		return errDrained
	}
	return draining
}
