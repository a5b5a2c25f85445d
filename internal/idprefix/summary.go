package idprefix

import "slices"

// Range selects the relationships whose resource, or else subject, has a type and a prefix.
type Range struct {
	Type      string
	Prefix    Prefix
	AsSubject bool
}

// Link has the ids at the other end of a range's relationships, for one relation and one type.
type Link struct {
	Relation, Type string
	IDs            Set
}

// Summary has the links of a range. It is immutable.
type Summary []Link

func (s Summary) index(relation, typeName string) int {
	return slices.IndexFunc(s, func(l Link) bool { return l.Relation == relation && l.Type == typeName })
}

// Matches reports whether a link stands for an id.
func (s Summary) Matches(relation, typeName, id string) bool {
	at := s.index(relation, typeName)
	return at >= 0 && s[at].IDs.Matches(id)
}

// With returns a summary in which a link includes more prefixes.
func (s Summary) With(relation, typeName string, more ...Prefix) Summary {
	at := s.index(relation, typeName)
	if s = slices.Clone(s); at < 0 {
		at, s = len(s), append(s, Link{Relation: relation, Type: typeName})
	}
	for _, p := range more {
		s[at].IDs = s[at].IDs.With(p)
	}
	return s
}

// Step is the maximum number of relationships that one call of Summarize reads.
const Step = 512

// Index is an optional interface of an engine.Reader.
type Index interface {
	// Summarize returns the links of a range. Once complete, they match every relationship in
	// it, and possibly others. A large range takes several calls, which may be those of
	// different readers.
	Summarize(Range) (links Summary, complete bool, err error)
}
