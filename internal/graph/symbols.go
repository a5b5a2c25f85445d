package graph

import (
	"hash/maphash"
	"sync/atomic"
)

// symbols numbers values in order of arrival. A copy is a snapshot: it shares the slots, and
// ignores what is added later. Only the newest copy may add, unless it is marked as borrowed.
type symbols[K comparable] struct {
	table    *symbolTable
	first    uint32
	chunks   []*[symbolChunk]K // full ones, so that growth copies little
	tail     []K
	parent   *symbols[K] // has the numbers below first
	borrowed bool        // additions go to a private table

	// An open-addressed index of keys, at most 3/4 full. A slot is written once, with a hash and
	// a number plus 1. Unlike a map, it needs no lock, and grows without reading the keys.
	slots []atomic.Uint64
}

// symbolTable identifies the copies that share a numbering.
type symbolTable struct{ seed maphash.Seed }

// symbolOverhead estimates the memory of a symbol besides its text, including that of a merge.
const symbolOverhead = 112

const symbolChunk = 1024

func newSymbols[K comparable](first uint32) symbols[K] {
	return symbols[K]{table: &symbolTable{maphash.MakeSeed()}, first: first}
}

func (s *symbols[K]) len() int { return len(s.chunks)*symbolChunk + len(s.tail) }

func (s *symbols[K]) end() uint32 { return s.first + uint32(s.len()) }

func (s *symbols[K]) at(n uint32) K {
	for n < s.first {
		s = s.parent
	}
	n -= s.first
	if int(n/symbolChunk) < len(s.chunks) {
		return s.chunks[n/symbolChunk][n%symbolChunk]
	}
	return s.tail[int(n)-len(s.chunks)*symbolChunk]
}

func (s *symbols[K]) hash(key K) uint64 { return maphash.Comparable(s.table.seed, key) >> 32 }

func (s *symbols[K]) find(key K) (uint32, bool) {
	for ; s != nil && s.slots != nil; s = s.parent {
		hash, mask := s.hash(key), uint64(len(s.slots)-1)
		for i := hash; ; i++ {
			slot := s.slots[i&mask].Load()
			if slot == 0 {
				break
			}
			if n := uint32(slot) - 1; slot>>32 == hash && n < s.end() && s.at(n) == key {
				return n, true
			}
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
	if old := s.slots; 4*s.len() == 3*len(old) {
		s.slots = make([]atomic.Uint64, max(2*len(old), 8))
		for i := range old {
			if slot := old[i].Load(); slot != 0 {
				s.insert(slot)
			}
		}
	}
	s.tail = append(s.tail, key)
	if len(s.tail) == symbolChunk {
		s.chunks = append(s.chunks, (*[symbolChunk]K)(s.tail))
		s.tail = make([]K, 0, symbolChunk)
	}
	s.insert(s.hash(key)<<32 | uint64(n+1))
	return n
}

func (s *symbols[K]) insert(slot uint64) {
	i := slot >> 32
	mask := uint64(len(s.slots) - 1)
	for s.slots[i&mask].Load() != 0 {
		i++
	}
	s.slots[i&mask].Store(slot)
}
