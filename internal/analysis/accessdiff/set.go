package accessdiff

import (
	"hash/maphash"
	"iter"
	"math/bits"
	"slices"
)

// set is an immutable set of numbered subjects. The zero value is empty.
type set struct {
	listed     *members
	complement bool // it has every subject except the listed ones
}

var nobody, everybody = set{}, set{complement: true}

func (s set) not() set          { return set{s.listed, !s.complement} }
func (s set) has(n uint32) bool { return s.listed.has(n) != s.complement }

// members is a finite set: a bitmap with some numbers toggled. Sets that differ little from a
// large group share its bitmap, so an operation costs only their differences. Empty is nil.
type members struct {
	base    *bitmap  // may be nil
	toggled []uint32 // sorted
	size    int
	hash    uint64 // 0 until computed
	epoch   uint32 // see cache.epoch
	charged bool
}

type bitmap struct {
	words   []uint64
	size    int
	hash    uint64
	epoch   uint32
	charged bool
}

func (b *bitmap) word(i int) uint64 {
	if b == nil || i >= len(b.words) {
		return 0
	}
	return b.words[i]
}

func (b *bitmap) bit(n uint32) uint64 { return b.word(int(n/64)) >> (n % 64) & 1 }

// add inserts members. Only a bitmap that no set uses may be changed.
func (b *bitmap) add(m *members) {
	if m.base != nil {
		for i, word := range m.words {
			b.addWord(i, word)
		}
		return
	}
	for _, n := range m.toggled {
		b.addWord(int(n/64), 1<<(n%64))
	}
}

func (b *bitmap) addWord(i int, word uint64) {
	if i >= len(b.words) {
		b.words = append(b.words, make([]uint64, i+1-len(b.words))...)
	}
	b.size += bits.OnesCount64(word &^ b.words[i])
	b.words[i] |= word
}

func (m *members) len() int {
	if m == nil {
		return 0
	}
	return m.size
}

func (m *members) has(n uint32) bool {
	if m == nil {
		return false
	}
	_, toggled := slices.BinarySearch(m.toggled, n)
	return toggled != (m.base.bit(n) == 1)
}

// words yields the members as the words of a bitmap, in ascending order.
func (m *members) words(yield func(int, uint64) bool) {
	if m == nil {
		return
	}
	for i, rest := 0, m.toggled; ; i++ {
		if m.base == nil || i >= len(m.base.words) {
			if len(rest) == 0 {
				return
			}
			i = int(rest[0] / 64)
		}
		word := m.base.word(i)
		for ; len(rest) > 0 && int(rest[0]/64) == i; rest = rest[1:] {
			word ^= 1 << (rest[0] % 64)
		}
		if word != 0 && !yield(i, word) {
			return
		}
	}
}

func (m *members) all(yield func(uint32) bool) {
	for i, word := range m.words {
		for ; word != 0; word &= word - 1 {
			if !yield(uint32(64*i + bits.TrailingZeros64(word))) {
				return
			}
		}
	}
}

var hashSeed = maphash.MakeSeed()

func hashOf(numbers iter.Seq[uint32], hashes func(uint32) uint64) (hash uint64) {
	for n := range numbers {
		hash ^= hashes(n)
	}
	return hash
}

// fingerprint does not depend on the representation or the numbering, which differ between runs.
func (m *members) fingerprint(hashes func(uint32) uint64) uint64 {
	if m == nil {
		return 0
	}
	if m.hash == 0 {
		if b := m.base; b != nil {
			if b.hash == 0 {
				b.hash = hashOf((&members{base: b}).all, hashes)
			}
			m.hash = b.hash
		}
		m.hash ^= hashOf(slices.Values(m.toggled), hashes)
	}
	return m.hash
}

// charge returns the memory of a set that no earlier call has returned.
func (s set) charge() (bytes int) {
	m := s.listed
	if m == nil || m.charged {
		return 0
	}
	m.charged = true
	if m.base != nil && !m.base.charged {
		m.base.charged = true
		bytes = 8 * cap(m.base.words)
	}
	return bytes + entryBytes + 4*cap(m.toggled)
}
