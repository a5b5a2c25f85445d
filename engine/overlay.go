package engine

import (
	"slices"
	"strings"
	"sync"

	"github.com/pemba-authz/pemba/internal/graph"
)

// Overlay returns a Reader in which more relationships count as stored. One with the
// key of a stored relationship replaces it; of several with one key, the first counts.
func Overlay(stored Reader, more []Relationship) Reader {
	more = slices.Clone(more)
	slices.Reverse(more) // in a Memory and in a graph, the last one counts
	return &overlay{stored, sync.OnceValue(func() *Memory { return NewMemory(more...) }), overlayGraph(stored, more, false)}
}

// overlayGraph returns the graph of a Reader with private changes, or nil.
func overlayGraph(stored Reader, changed []Relationship, deleted bool) graph.Source {
	under := graph.SourceOf(stored)
	if under == nil {
		return nil
	}
	changes := make([]graph.Change, len(changed))
	for i, r := range changed {
		trait, _, err := (*graph.TraitFields)(r.Trait).Encode()
		if err != nil {
			return nil // the walk reports a value that is not JSON, if it matters
		}
		changes[i] = graph.Change{
			Kind:     graph.Kind{Type: r.Resource.Type, Relation: r.Relation, SubjectType: r.Subject.Type, SubjectRelation: r.Subject.Relation},
			Resource: r.Resource.ID, Subject: r.Subject.ID, Trait: graph.Trait(trait), Deleted: deleted,
		}
	}
	return graph.Overlay(under, changes)
}

// overlay is the union of two Readers, in which top takes precedence.
type overlay struct {
	stored Reader
	top    func() *Memory
	graph  graph.Source
}

// GraphSource implements graph.Provider.
func (o *overlay) GraphSource(any) graph.Source { return o.graph }

// Find implements Reader.
func (o *overlay) Find(resource Object, relation string, subject Subject) (*Trait, bool, error) {
	if trait, ok, err := o.top().Find(resource, relation, subject); ok || err != nil {
		return trait, ok, err
	}
	return o.stored.Find(resource, relation, subject)
}

// Subjects implements Reader.
func (o *overlay) Subjects(resource Object, relation, subjectType, subjectRelation, after string) ([]Entry, bool, error) {
	return mergePages([]Reader{o.top(), o.stored}, func(r Reader) ([]Entry, bool, error) {
		return r.Subjects(resource, relation, subjectType, subjectRelation, after)
	})
}

// Resources implements Reader.
func (o *overlay) Resources(subject Subject, resourceType, relation, after string) ([]Entry, bool, error) {
	return mergePages([]Reader{o.top(), o.stored}, func(r Reader) ([]Entry, bool, error) {
		return r.Resources(subject, resourceType, relation, after)
	})
}

// mergePages reads a page of each list, and returns their union up to the id where the first
// unfinished page ends. Earlier lists take precedence.
func mergePages[L any](lists []L, read func(L) ([]Entry, bool, error)) ([]Entry, bool, error) {
	var merged []Entry
	var end string
	clip := func(page []Entry) []Entry {
		if end == "" {
			return page
		}
		return page[:len(page)-len(entriesAfter(page, end))]
	}
	for _, list := range lists {
		page, more, err := read(list)
		if err != nil {
			return nil, false, err
		}
		if len(page) == 0 {
			continue
		}
		if last := page[len(page)-1].ID; more && (end == "" || last < end) {
			end = last
		}
		if len(merged) == 0 {
			merged = page
			continue
		}
		merged = slices.Concat(clip(merged), clip(page))
		slices.SortStableFunc(merged, func(a, b Entry) int { return strings.Compare(a.ID, b.ID) })
		merged = slices.CompactFunc(merged, func(a, b Entry) bool { return a.ID == b.ID })
	}
	return merged, end != "", nil
}

// Without returns a Reader that lacks the relationships for whose key deleted returns true.
// Questions to it cannot use the graph index, unlike those to WithoutKeys.
func Without(stored Reader, deleted func(key Relationship) bool) Reader {
	return &deleting{stored, deleted, nil}
}

// WithoutKeys returns a Reader that lacks the given relationships, whatever their traits.
func WithoutKeys(stored Reader, deleted []Relationship) Reader {
	keys := make(map[Relationship]bool, len(deleted))
	for _, r := range deleted {
		keys[r.Key()] = true
	}
	return &deleting{stored, func(key Relationship) bool { return keys[key] }, overlayGraph(stored, deleted, true)}
}

type deleting struct {
	stored  Reader
	deleted func(Relationship) bool
	graph   graph.Source
}

// GraphSource implements graph.Provider.
func (d *deleting) GraphSource(any) graph.Source { return d.graph }

// Find implements Reader.
func (d *deleting) Find(resource Object, relation string, subject Subject) (*Trait, bool, error) {
	if d.deleted(Relationship{Resource: resource, Relation: relation, Subject: subject}) {
		return nil, false, nil
	}
	return d.stored.Find(resource, relation, subject)
}

// Subjects implements Reader.
func (d *deleting) Subjects(resource Object, relation, subjectType, subjectRelation, after string) ([]Entry, bool, error) {
	return filterPage(after, func(after string) ([]Entry, bool, error) {
		return d.stored.Subjects(resource, relation, subjectType, subjectRelation, after)
	}, func(e Entry) bool {
		return d.deleted(Relationship{Resource: resource, Relation: relation, Subject: Subject{Object{subjectType, e.ID}, subjectRelation}})
	})
}

// Resources implements Reader.
func (d *deleting) Resources(subject Subject, resourceType, relation, after string) ([]Entry, bool, error) {
	return filterPage(after, func(after string) ([]Entry, bool, error) {
		return d.stored.Resources(subject, resourceType, relation, after)
	}, func(e Entry) bool {
		return d.deleted(Relationship{Resource: Object{resourceType, e.ID}, Relation: relation, Subject: subject})
	})
}

// filterPage reads until an entry remains, because only the last page may be empty.
func filterPage(after string, read func(after string) ([]Entry, bool, error), drop func(Entry) bool) ([]Entry, bool, error) {
	for {
		page, more, err := read(after)
		if err != nil || !slices.ContainsFunc(page, drop) {
			return page, more, err
		}
		after = page[len(page)-1].ID
		page = slices.DeleteFunc(slices.Clone(page), drop)
		if len(page) > 0 || !more {
			return page, more, nil
		}
	}
}
