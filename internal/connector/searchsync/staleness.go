package searchsync

import (
	"fmt"
	"time"

	"github.com/pemba-authz/pemba/internal/protocol/staleness"
)

// The values of status.Limit. 0.11.0 stores none, and drops it: the default filter then has its limit.
const (
	noLimit      = "none"    // only --once has written
	defaultLimit = "default" // a continuous process has written; no run with --once lifts this
)

// freshness returns the query that matches the status for as long as the indexes may grant.
func (c *Config) freshness() object {
	recent := func(field string) object {
		return object{"range": object{field: object{"gte": fmt.Sprintf("now-%ds", c.MaxStaleness/time.Second)}}}
	}
	if !c.StoredLimit {
		return recent("heartbeat")
	}
	return object{"bool": object{"should": []any{recent("heartbeat"), recent("loading"), object{"term": object{"limit": noLimit}}}}}
}

// excusesLoad reports whether the progress of a load that begins now may stand in for the heartbeat.
// It must not revive expired permissions, nor may loads that keep failing preserve them.
func (s *status) excusesLoad() bool {
	if s.Limit == noLimit || s.Heartbeat.IsZero() {
		return true
	}
	return s.Loading.IsZero() && time.Since(s.Heartbeat) < staleness.Default
}

// aging reports whether the heartbeat is old enough to expire before a load has caught up.
func (s *status) aging() bool { return time.Since(s.Heartbeat) > staleness.Default/2 }

// recordLoad stores the progress of an excused load, or removes it once the heartbeat suffices.
func (x *Indexes) recordLoad(s *status) {
	if !s.aging() {
		s.Loading = time.Time{}
	} else if x.writer.excused {
		s.Loading = time.Now().UTC().Truncate(time.Millisecond)
	}
}

// recordLimit stores whether the default filter has a limit.
func (x *Indexes) recordLimit(s *status) {
	if !x.Once {
		s.Limit = defaultLimit
	} else if s.Limit == "" {
		s.Limit = noLimit
	}
}

// release is the version that a server reports.
type release struct{ Distribution, Number string }

// rejectsLimit reports whether a server is known to lack the terms lookup by query, and so
// answers a filter with a limit with status 400.
func (r release) rejectsLimit() bool {
	var major, minor int
	if _, err := fmt.Sscanf(r.Number, "%d.%d", &major, &minor); err != nil {
		return false
	}
	return r.Distribution != "opensearch" || major < 3 || (major == 3 && minor < 2)
}
