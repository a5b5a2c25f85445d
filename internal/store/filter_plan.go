package store

import (
	"cmp"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/graph"
)

// filterPlan is a filter as a pattern for the keys of one index.
type filterPlan struct {
	direction graph.Direction
	parts     [6]keyPart
	prefix    []byte // of all matching keys
	key       func(buf []byte, r *engine.Relationship) []byte
	split     func(key []byte) (engine.Relationship, error)
}

// keyPart selects the values with a prefix, or exactly one.
type keyPart struct {
	text  string
	exact bool
}

func (p keyPart) matches(value string) bool {
	return value == p.text || (!p.exact && strings.HasPrefix(value, p.text))
}

// planFilter chooses the forward index if the filter names the resource, the reverse index if it
// names only the subject, and otherwise the one whose type it has. That determines the order of
// results, on which cursors and the command log depend, so it must not change.
func planFilter(f *Filter) filterPlan {
	if s := f.Subject; s != nil && s.Type != "" && (f.ResourceType == "" || (s.ID != "" && f.ResourceID == "")) {
		return planIn(graph.Up, f)
	}
	return planIn(graph.Down, f)
}

func planIn(d graph.Direction, f *Filter) filterPlan {
	part := func(exact, prefix string) keyPart { return keyPart{cmp.Or(exact, prefix), exact != ""} }
	typ := part(f.ResourceType, string(f.Namespace))
	id := part(f.ResourceID, f.ResourceIDPrefix)
	relation := part(f.Relation, "")
	var subjectType, subjectID, subjectRelation keyPart
	if s := f.Subject; s != nil {
		subjectType = part(s.Type, "")
		subjectID = part(s.ID, "")
		if s.Relation != nil {
			subjectRelation = keyPart{*s.Relation, true}
		}
	}
	p := filterPlan{d, [6]keyPart{typ, id, relation, subjectType, subjectRelation, subjectID}, []byte{tableForward}, forwardKey, splitForward}
	if d == graph.Up {
		p = filterPlan{d, [6]keyPart{subjectType, subjectID, subjectRelation, typ, relation, id}, []byte{tableReverse}, reverseKey, splitReverse}
	}
	p.prefix = p.appendFixed(p.prefix, 0)
	return p
}

// appendFixed appends what all matches have in common, from a part on.
func (p *filterPlan) appendFixed(key []byte, i int) []byte {
	for ; i < len(p.parts)-1 && p.parts[i].exact; i++ {
		key = appendParts(key, p.parts[i].text)
	}
	return append(key, p.parts[i].text...)
}

// join returns the key, or the beginning of one, that has the given parts.
func (p *filterPlan) join(parts ...string) []byte {
	key := appendParts([]byte{p.prefix[0]}, parts...)
	return key[:len(key)-1]
}

// endOfIndex sorts after every key.
var endOfIndex = []byte{0xff}

// bound returns a lower bound of the keys that fit the pattern, after one with the given parts.
func (p *filterPlan) bound(at *[6]string) []byte {
	for i, part := range p.parts {
		if part.matches(at[i]) {
			continue
		}
		if at[i] < part.text {
			return p.appendFixed(appendParts([]byte{p.prefix[0]}, at[:i]...), i)
		}
		for ; i > 0; i-- {
			if !p.parts[i-1].exact {
				return append(p.join(at[:i]...), separator+1)
			}
		}
		return endOfIndex
	}
	return afterKey(p.join(at[:]...))
}

// selects reports whether a filter can match relationships of a kind.
func (f *Filter) selects(k graph.Kind) bool {
	r := engine.Relationship{Resource: engine.Object{Type: k.Type, ID: f.ResourceID + f.ResourceIDPrefix}, Relation: k.Relation}
	r.Subject.Type = k.SubjectType
	r.Subject.Relation = k.SubjectRelation
	if f.Subject != nil {
		r.Subject.ID = f.Subject.ID
	}
	return f.Matches(&r)
}

// countKinds sums the kinds that a filter without a namespace can match.
func (f *Filter) countKinds(counts map[Kind]int64) (n int64) {
	for k, count := range counts {
		if f.selects(graph.Kind{Type: k.Type, Relation: k.Relation, SubjectType: k.SubjectType, SubjectRelation: k.SubjectRelation}) {
			n += count
		}
	}
	return n
}
