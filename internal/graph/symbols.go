package graph

import "sync"

// symbols numbers values in order of arrival. A copy is a snapshot: it shares the table, and
// ignores what is added later. Only the newest copy may add, unless it is marked as borrowed.
type symbols[K comparable] struct {
	table    *symbolTable[K]
	first    uint32
	keys     []K
	parent   *symbols[K] // has the numbers below first
	borrowed bool        // additions go to a private table
}

type symbolTable[K comparable] struct {
	mu      sync.RWMutex
	numbers map[K]uint32
}

// symbolOverhead estimates the memory of a symbol besides its text.
const symbolOverhead = 112

func newSymbols[K comparable](first uint32) symbols[K] {
	return symbols[K]{table: &symbolTable[K]{numbers: map[K]uint32{}}, first: first}
}

func (s *symbols[K]) end() uint32 { return s.first + uint32(len(s.keys)) }

func (s *symbols[K]) at(n uint32) K {
	for n < s.first {
		s = s.parent
	}
	return s.keys[n-s.first]
}

func (s *symbols[K]) find(key K) (uint32, bool) {
	for ; s != nil && len(s.keys) > 0; s = s.parent {
		s.table.mu.RLock()
		n, ok := s.table.numbers[key]
		s.table.mu.RUnlock()
		if ok && n < s.end() {
			return n, true
		}
	}
	return 0, false
}

func (s *symbols[K]) add(key K) uint32 {
	n := s.end()
	if s.borrowed {
		parent := *s
		*s = newSymbols[K](n)
		s.parent = &parent
	}
	s.keys = append(s.keys, key)
	s.table.mu.Lock()
	s.table.numbers[key] = n
	s.table.mu.Unlock()
	return n
}
