// Package staleness decides which staleness limit a copy of access has: a source, a sync or a
// followed import.
package staleness

import "time"

// Default is the limit of a continuous copy, unless one was chosen.
const Default = time.Hour

// Origin says who set a limit. It is empty if nobody has, or if a release before 0.12.0 did.
type Origin string

// The origins of a limit.
const (
	ByChoice  Origin = "chosen"
	ByDefault Origin = "default"
)

// Limit is the age above which a copy must not decide access.
type Limit struct {
	Max    time.Duration `json:"max,omitempty"` // 0 for no limit
	Origin Origin        `json:"origin,omitempty"`
}

// Chosen reports whether an operator has set the limit. Without an origin, any limit was chosen,
// because those releases had no default.
func (l Limit) Chosen() bool {
	return l.Origin == ByChoice || (l.Origin == "" && l.Max > 0)
}

// With returns the limit under --max-staleness, which is nil if it was not given.
func (l Limit) With(flag *time.Duration) Limit {
	if flag == nil {
		return l
	}
	return Limit{Max: *flag, Origin: ByChoice}
}

// OrDefault returns the limit after a continuous process has completed a round, which left the
// copy with that age. After a long first load, the default waits until the copy has caught up.
func (l Limit) OrDefault(age time.Duration) Limit {
	if l.Chosen() || age > Default/2 {
		return l
	}
	return Limit{Max: Default, Origin: ByDefault}
}
