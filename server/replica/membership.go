package replica

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// membership is what a node knows of the members beyond raft's configuration.
//
// The leader changes the members or their settings only between beginChange and endChange, so each
// change is validated against the result of the previous one. namesMu may be taken meanwhile.
type membership struct {
	changeLock chan struct{}                // a channel, so that waiting for it can end
	health     atomic.Pointer[memberHealth] // only on the leader

	namesMu sync.Mutex
	names   map[string]string // last known, by id
}

func newMembership() *membership { return &membership{changeLock: make(chan struct{}, 1)} }

// beginChange waits until no other change is in progress.
func (s *membership) beginChange(ctx context.Context, stop <-chan struct{}) error {
	select {
	case s.changeLock <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-stop:
		return ErrClosed
	}
}

func (s *membership) endChange() { <-s.changeLock }

// memberHealth is the state of all members when the leader last asked.
type memberHealth struct {
	at      time.Time
	cluster *Cluster
}

// maxHealthAge is the age at which the leader's knowledge of the other members is too old.
const maxHealthAge = 5 * time.Second

// recent returns the members as the leader last saw them; none on another node.
func (s *membership) recent() []Member {
	seen := s.health.Load()
	if seen == nil || time.Since(seen.at) > maxHealthAge {
		return nil
	}
	return seen.cluster.Members
}

// nameMembers remembers the names of members, for when they do not answer.
func (s *membership) nameMembers(members []Member) {
	s.namesMu.Lock()
	defer s.namesMu.Unlock()
	old := s.names
	s.names = make(map[string]string, len(members))
	for i := range members {
		m := &members[i]
		if !m.Reachable {
			m.Name = old[m.ID]
		}
		s.names[m.ID] = m.Name
	}
}

// sortedNames returns the known names, and this node's own.
func (s *membership) sortedNames(own string) []string {
	s.namesMu.Lock()
	defer s.namesMu.Unlock()
	names := slices.AppendSeq([]string{own}, maps.Values(s.names))
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name == "" })
}
