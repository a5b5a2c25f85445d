// Package upstream is the staleness rule for relationships that are copied from another system:
// SpiceDB, an OpenFGA store or a PostgreSQL source.
package upstream

import (
	"slices"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/schema"
)

// Copy describes how current the relationships from one system are. It is immutable.
type Copy struct {
	Name, Remedy string // for messages

	AsOf      time.Time       // it has all changes until then; zero if unknown
	StaleAt   time.Time       // after which it must not decide access; zero for never
	Relations map[string]bool // that it fills, as "document#viewer" without the prefix of a store; nil for all

	// A source must not be set up beside an import that is at work.
	Heartbeat  time.Time // AsOf of an import that follows, even if clients write to Pemba too
	Incomplete bool      // an import has suspended the store
}

// Limited reports whether the copy has a staleness limit.
func (c *Copy) Limited() bool { return !c.StaleAt.IsZero() }

// Stale reports whether the copy has exceeded its limit.
func (c *Copy) Stale(now time.Time) bool { return c.Limited() && now.After(c.StaleAt) }

// Feeds reports whether r depends on the copy. If r is nil, it reports whether everything does.
func (c *Copy) Feeds(s *schema.Schema, r *schema.Relation) bool {
	fills := func(r *schema.Relation) bool {
		prefix := strings.IndexByte(r.Type.Name, ':') + 1 // of a store's model, whether shared or not
		return c.Relations[r.String()[prefix:]]
	}
	return c.Relations == nil || (r != nil && (fills(r) || slices.ContainsFunc(s.Needs(r), fills)))
}

// Clock fails while the cluster disputes this node's time.
type Clock interface{ RequireClock() error }

// Check returns an error unless the copy may decide access. stale builds the API's own error.
func (c *Copy) Check(clock Clock, now time.Time, stale func() error) error {
	if !c.Limited() {
		return nil
	}
	if err := clock.RequireClock(); err != nil || !c.Stale(now) {
		return err
	}
	return stale()
}
