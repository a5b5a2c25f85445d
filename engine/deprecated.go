package engine

import (
	"slices"

	"github.com/pemba-authz/pemba/schema"
)

// Keeping is no longer used by the engine.
//
// Deprecated: the graph index has replaced caches and bulk reads.
type Keeping interface{ Keeper() Keeper }

// Keeper is no longer used by the engine.
//
// Deprecated: the graph index has replaced caches and bulk reads.
type Keeper interface {
	Set(resource Object, relation string) (*Set, Mark, error)

	Mark(subject *Subject) Mark

	Recall(r *schema.Relation, id string, subject *Subject, mark Mark) (Kept, bool)

	Keep(r *schema.Relation, id string, subject *Subject, mark Mark, answer Kept)
}

// Kept is no longer used by the engine.
//
// Deprecated: the graph index has replaced caches and bulk reads.
type Kept struct {
	Yes    bool
	Height int    // hops from the object to the furthest one that was read for the answer
	Marks  []Mark // of everything that the answer depends on, without duplicates; never changed
}

// Mark is no longer used by the engine.
//
// Deprecated: the graph index has replaced caches and bulk reads.
type Mark uint32

// Of returns the mark of one subject in the set with mark m: of whether it is in
// the set, and of its caveat and expiration. subject is the subject's own mark.
func (m Mark) Of(subject Mark) Mark { return m ^ subject }

// All returns the mark of all subjects with a relation in the set with mark m, or
// of all without one.
func (m Mark) All(withRelation bool) Mark {
	if withRelation {
		return ^m
	}
	return m
}

// Set is no longer used by the engine.
//
// Deprecated: the graph index has replaced caches and bulk reads.
type Set struct {
	Sections []Section // one for each kind of subject that the set has
}

// Section is no longer used by the engine.
//
// Deprecated: the graph index has replaced caches and bulk reads.
type Section struct {
	Type, Relation string
	Whole          bool
	Entries        []Entry // by ascending id
}

// Section returns the section of a type and relation, nil if the set has none.
func (s *Set) Section(subjectType, relation string) *Section {
	for i := range s.Sections {
		if c := &s.Sections[i]; c.Type == subjectType && c.Relation == relation {
			return c
		}
	}
	return nil
}

// Search returns the index of an id among the entries, or where it would be.
func (c *Section) Search(id string) int {
	from := 0
	to := len(c.Entries)
	for from < to {
		if middle := int(uint(from+to) / 2); c.Entries[middle].ID < id {
			from = middle + 1
		} else {
			to = middle
		}
	}
	return from
}

// Find looks for one subject. known is false if the subject is not in memory but
// may be stored.
func (s *Set) Find(subject *Subject) (t *Trait, ok, known bool) {
	c := s.Section(subject.Type, subject.Relation)
	if c == nil {
		return nil, false, true
	}
	i := c.Search(subject.ID)
	if i < len(c.Entries) && c.Entries[i].ID == subject.ID {
		return c.Entries[i].Trait, true, true
	}
	return nil, false, c.Whole || subject.IsWildcard()
}

// ListKeeper is no longer used by the engine.
//
// Deprecated: the graph index has replaced caches and bulk reads.
type ListKeeper interface {
	List(r *schema.Relation, id string, subject *Subject, mark Mark) CachedList

	Walked(r *schema.Relation, id, subjectType string, reads int) bool

	KeepList(r *schema.Relation, id, subjectType string, l List, basis *ListBasis) CachedList

	Listed(r *schema.Relation, id, subjectType string, reads int, failed bool)
}

// CachedList is no longer used by the engine.
//
// Deprecated: the graph index has replaced caches and bulk reads.
type CachedList interface {
	List() *List

	Marks() [2]Mark
}

// ListBasis is no longer used by the engine.
//
// Deprecated: the graph index has replaced caches and bulk reads.
type ListBasis struct {
	Shape   []Mark
	Members []Mark       // of the relations whose direct subjects were read
	Lists   []CachedList // that it was made from
}

// List is no longer used by the engine.
//
// Deprecated: the graph index has replaced caches and bulk reads.
type List struct{ Bytes int }

// Scanner is no longer used by the engine.
//
// Deprecated: the graph index has replaced caches and bulk reads.
type Scanner interface {
	First(resource Object, relation, subjectType, subjectRelation string, most int) (page []Entry, more bool, err error)

	Holders(subjectType, subjectRelation string, ids []string, resourceType, relation string) ([]Page, error)
}

// Page is no longer used by the engine.
//
// Deprecated: the graph index has replaced caches and bulk reads.
type Page struct {
	Entries []Entry
	More    bool // there may be entries after the last one
}

// KnownResources returns candidates that need no check. It sorts the ids.
//
// Deprecated: use Engine.ResourceCandidates.
func KnownResources(r *schema.Relation, subject Subject, ids []string) *ResourceCandidates {
	return &ResourceCandidates{lookup{query{kind: findsResources, op: operation{nil, r}, subject: subject}, certainly(ids), nil}}
}

// KnownSubjects is KnownResources for the subjects of a resource. None may be a wildcard.
//
// Deprecated: use Engine.SubjectCandidates.
func KnownSubjects(r *schema.Relation, resourceID, subjectType string, ids []string) *SubjectCandidates {
	return &SubjectCandidates{lookup{query{findsSubjects, operation{nil, r}, resourceID, Subject{Object: Object{Type: subjectType}}}, certainly(ids), nil}}
}

func certainly(ids []string) *candidates {
	slices.Sort(ids)
	list := make([]listed, len(ids))
	for i, id := range ids {
		list[i] = listed{id, certain}
	}
	return &candidates{list: list}
}
