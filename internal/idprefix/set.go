// Package idprefix approximates sets of ids by a few of their prefixes. Tenants that share a
// store often have prefixed ids, such as "acme/report", so this tells a lookup which ranges of
// ids it can skip.
package idprefix

import (
	"iter"
	"slices"
	"strings"
)

// Prefix stands for the ids that begin with it. It is always one of those that All yields for
// some id, so that different lookups use the same few. The prefix of a single id is that id
// followed by a zero byte, as in the keys of the store.
type Prefix string

const (
	end       = "\x00"
	maxLength = 128 // bytes of an id that a prefix keeps
	maxSet    = 32  // prefixes in a Set
)

// Of returns the longest prefix of an id. It shares no memory with the id.
func Of(id string) Prefix {
	if len(id) >= maxLength {
		return Prefix(strings.Clone(id[:maxLength]))
	}
	return Prefix(id + end)
}

// All yields the prefixes of an id, longest first: Of(id), each part up to a separator, and the
// empty prefix.
func All(id string) iter.Seq[Prefix] {
	return func(yield func(Prefix) bool) {
		for p := Of(id); yield(p) && p != ""; {
			p = p[:len(p)-1].toSeparator()
		}
	}
}

// toSeparator removes everything after the last punctuation character.
func (p Prefix) toSeparator() Prefix {
	return p[:1+strings.LastIndexAny(string(p), "/_-|=+.:@~")]
}

// Matches reports whether the prefix stands for an id.
func (p Prefix) Matches(id string) bool {
	if whole, single := strings.CutSuffix(string(p), end); single {
		return id == whole
	}
	return strings.HasPrefix(id, string(p))
}

func (p Prefix) includes(q Prefix) bool { return strings.HasPrefix(string(q), string(p)) }

func (p Prefix) commonWith(q Prefix) Prefix {
	n := 0
	for n < min(len(p), len(q)) && p[n] == q[n] {
		n++
	}
	return p[:n].toSeparator()
}

// Set is a sorted list of prefixes, of which none includes another. It is immutable.
type Set []Prefix

// Everything reports whether the set stands for all ids.
func (s Set) Everything() bool { return len(s) == 1 && s[0] == "" }

// Matches reports whether the set stands for an id.
func (s Set) Matches(id string) bool {
	at, _ := slices.BinarySearch(s, Prefix(id))
	return at < len(s) && s[at].Matches(id) || at > 0 && s[at-1].Matches(id)
}

// With returns a set that includes p. If that has too many prefixes, the most similar ones are
// replaced by their common prefix.
func (s Set) With(p Prefix) Set {
	from, found := slices.BinarySearch(s, p)
	if found || from > 0 && s[from-1].includes(p) {
		return s
	}
	to := from
	for to < len(s) && p.includes(s[to]) {
		to++
	}
	if s = slices.Concat(s[:from], Set{p}, s[to:]); len(s) <= maxSet {
		return s
	}
	var longest Prefix
	for i := range s[1:] {
		if common := s[i].commonWith(s[i+1]); len(common) > len(longest) {
			longest = common
		}
	}
	return s.With(longest)
}

// Skip advances a position in ascending ids to just before the next range of the set, unless it
// is within one. It returns false if the set has no id after the position. Ids must be UTF-8.
func (s Set) Skip(after string) (string, bool) {
	for _, p := range s {
		first, single := strings.CutSuffix(string(p), end)
		if last := len(first) - 1; first > after {
			return max(after, first[:last]+string([]byte{first[last] - 1, 0xff})), true
		}
		if !single && p.Matches(after) {
			return after, true
		}
	}
	return "", false
}
