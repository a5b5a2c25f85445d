package replica

import (
	"slices"
	"time"
)

// settings are what the members have agreed on besides the data.
type settings struct {
	autopilot Autopilot
	held      []string // ids of members that must not get a vote, sorted
	removed   []string // ids of nodes that were removed and must not come back, the oldest first
}

// WithDefaults returns the settings with the defaults in place of zeros.
func (a Autopilot) WithDefaults() Autopilot { return a.withDefaults() }

// maxRemoved is the largest number of removed nodes that are remembered.
const maxRemoved = 1000

func (s *settings) zero() bool {
	return s.autopilot == Autopilot{} && len(s.held) == 0 && len(s.removed) == 0
}

// hold returns the settings with a member kept from voting, or allowed to vote
// again.
func (s settings) hold(id string, held bool) settings {
	at, found := slices.BinarySearch(s.held, id)
	switch {
	case held && !found:
		s.held = slices.Insert(slices.Clone(s.held), at, id)
	case !held && found:
		s.held = slices.Delete(slices.Clone(s.held), at, at+1)
	}
	return s
}

// remove returns the settings with a node marked as removed.
func (s settings) remove(id string) settings {
	s = s.hold(id, false)
	if slices.Contains(s.removed, id) {
		return s
	}
	s.removed = append(slices.Clone(s.removed), id)
	s.removed = s.removed[max(0, len(s.removed)-maxRemoved):]
	return s
}

func (e *encoder) settings(s *settings) {
	a := &s.autopilot
	for _, n := range []int64{int64(a.CleanupDeadAfter), int64(a.MinQuorum), int64(a.Stabilization), int64(a.MaxLastContact)} {
		e.Varint(n)
	}
	e.Uvarint(a.MaxTrailing)
	for _, ids := range [][]string{s.held, s.removed} {
		e.Count(len(ids))
		for _, id := range ids {
			e.String(id)
		}
	}
}

func (d *decoder) settings() (s settings) {
	s.autopilot = Autopilot{
		CleanupDeadAfter: time.Duration(d.Varint()), MinQuorum: int(d.Varint()),
		Stabilization: time.Duration(d.Varint()), MaxLastContact: time.Duration(d.Varint()),
	}
	s.autopilot.MaxTrailing = d.Uvarint()
	s.held = list(d, d.String)
	s.removed = list(d, d.String)
	return s
}
