package store

import (
	"encoding/binary"
	"maps"
	"slices"
)

// counterUndo reverts a change to the registration of a counter. Records do not have these
// changes, so they are known only since the state from which the store was opened.
type counterUndo struct {
	after  Revision // the revision before the change
	name   string
	before *Counter // nil if it was not registered
}

// minCounterUndos are kept even below the floor, for Shipping.Hold.
const minCounterUndos = 1024

func (s *state) noteCounter(name string) {
	for len(s.counterUndos) > minCounterUndos && s.counterUndos[0].after < s.floor {
		s.counterUndos = s.counterUndos[1:]
	}
	s.counterUndos = append(s.counterUndos, counterUndo{s.head, name, s.counters[name]})
}

// counterHistory knows the registrations of recent revisions. It must not read their counts,
// which transactions keep changing.
type counterHistory struct {
	now          map[string]*Counter
	undos        []counterUndo
	changedAfter map[Revision]bool
}

func (s *Store) counterHistory() counterHistory {
	s.mu.Lock()
	h := counterHistory{maps.Clone(s.state.counters), s.state.counterUndos, map[Revision]bool{}}
	s.mu.Unlock()
	for _, u := range h.undos {
		h.changedAfter[u.after] = true
	}
	return h
}

func (h counterHistory) at(rev Revision) (all []Counter) {
	counters := maps.Clone(h.now)
	for _, u := range slices.Backward(h.undos) {
		if u.after < rev {
			break
		}
		counters[u.name] = u.before
	}
	for _, name := range slices.Sorted(maps.Keys(counters)) {
		if c := counters[name]; c != nil {
			all = append(all, Counter{Name: name, Filter: c.Filter})
		}
	}
	return all
}

func (h counterHistory) encodeAt(rev Revision) []byte {
	all := h.at(rev)
	buf := binary.AppendUvarint(nil, uint64(len(all)))
	for i := range all {
		buf = all[i].append(buf)
	}
	return buf
}

// RegisteredCounters returns the names and filters of all counters, without their counts.
func (s *Store) RegisteredCounters() []Counter { return s.counterHistory().at(s.Head()) }
