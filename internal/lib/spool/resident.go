package spool

import "strings"

// residentBytes is the memory of a resident string, besides its text: its end, its hash, and on
// average three slots.
const residentBytes = 8 + hashBytes + 3*4

// residents numbers strings in memory. Unlike a map, it gives the garbage collector nothing to scan.
type residents struct {
	text   strings.Builder
	ends   []int
	hashes []uint64
	slots  []uint32 // a hash table of the numbers plus 1, at most half full
}

func (r *residents) len() int { return len(r.ends) }

func (r *residents) bytes() int { return r.text.Len() + residentBytes*r.len() }

func (r *residents) at(n uint32) string {
	start := 0
	if n > 0 {
		start = r.ends[n-1]
	}
	return r.text.String()[start:r.ends[n]]
}

func (r *residents) slot(hash uint64) *uint32 { return &r.slots[hash&uint64(len(r.slots)-1)] }

func (r *residents) find(s string, hash uint64) (uint32, bool) {
	for i := hash; r.len() > 0 && *r.slot(i) != 0; i++ {
		if n := *r.slot(i) - 1; r.hashes[n] == hash && r.at(n) == s {
			return n, true
		}
	}
	return 0, false
}

func (r *residents) add(s string, hash uint64) {
	if 2*r.len() >= len(r.slots) {
		r.slots = make([]uint32, max(2*len(r.slots), 8))
		for n := range r.len() {
			r.index(n)
		}
	}
	r.text.WriteString(s)
	r.ends = append(r.ends, r.text.Len())
	r.hashes = append(r.hashes, hash)
	r.index(r.len() - 1)
}

func (r *residents) index(n int) {
	i := r.hashes[n]
	for *r.slot(i) != 0 {
		i++
	}
	*r.slot(i) = uint32(n + 1)
}
