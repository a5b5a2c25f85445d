package store

import (
	"bytes"
	"slices"
	"sort"
	"strings"

	"github.com/pemba-authz/pemba/internal/graph"
)

// Selector selects the changes of a record by their encoded keys. The zero value selects none.
type Selector struct {
	patterns []keyPattern // sorted by prefix
	ordered  bool         // their ends are sorted too
}

type keyPattern struct {
	prefix, end []byte    // all matches are in [prefix, end)
	parts       []keyPart // without the trailing ones that match anything
}

// Selectors for all relationships of the schema, for the tuples of all namespaces, and for both.
var (
	AllRelationships = Select(Filter{})
	AllTuples        = Select(Filter{Namespace: allNamespaces})
	allChanges       = Select(Filter{}, Filter{Namespace: allNamespaces})
)

// Select returns a selector for the changes that match any of the filters.
func Select(filters ...Filter) (s Selector) {
	for _, f := range filters {
		if (f.ResourceType != "" && !f.Namespace.has(f.ResourceType)) || (f.ResourceID != "" && !strings.HasPrefix(f.ResourceID, f.ResourceIDPrefix)) {
			continue
		}
		plan := planIn(graph.Down, &f)
		p := keyPattern{plan.prefix, slices.Concat(plan.prefix, endOfIndex), plan.parts[:]}
		if f.ResourceType == "" && f.Namespace == "" {
			p.end = []byte{tableForward, namespaceMark}
		}
		for len(p.parts) > 0 && p.parts[len(p.parts)-1] == (keyPart{}) {
			p.parts = p.parts[:len(p.parts)-1]
		}
		s.patterns = append(s.patterns, p)
	}
	slices.SortFunc(s.patterns, func(a, b keyPattern) int { return bytes.Compare(a.prefix, b.prefix) })
	s.ordered = slices.IsSortedFunc(s.patterns, func(a, b keyPattern) int { return bytes.Compare(a.end, b.end) })
	return s
}

// advance drops the leading patterns that end at or before a key, and reports whether it did.
func (s *Selector) advance(key []byte) (dropped bool) {
	for len(s.patterns) > 0 && bytes.Compare(key, s.patterns[0].end) >= 0 {
		ended := 1
		if s.ordered { // otherwise many patterns would make each small record expensive
			ended = sort.Search(len(s.patterns), func(i int) bool { return bytes.Compare(key, s.patterns[i].end) < 0 })
		}
		s.patterns = s.patterns[ended:]
		dropped = true
	}
	return dropped
}

func (s *Selector) matches(key []byte) bool {
	for i := 0; i < len(s.patterns) && bytes.Compare(s.patterns[i].prefix, key) <= 0; i++ {
		if p := &s.patterns[i]; bytes.Compare(key, p.end) < 0 && p.matchesParts(key[1:]) {
			return true
		}
	}
	return false
}

func (p *keyPattern) matchesParts(rest []byte) bool {
	for _, part := range p.parts {
		var value []byte
		value, rest, _ = bytes.Cut(rest, []byte{separator})
		if !hasPrefix(value, part.text) || (part.exact && len(value) != len(part.text)) {
			return false
		}
	}
	return true
}

func hasPrefix(b []byte, prefix string) bool {
	return len(b) >= len(prefix) && string(b[:len(prefix)]) == prefix
}
