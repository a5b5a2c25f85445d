package engine

import (
	"slices"
	"strings"
)

// Overlay returns a Reader in which more relationships count as stored. One with the
// key of a stored relationship replaces it; of several with one key, the first counts. The
// Reader has no Keeper, because its answers are true for one request only.
func Overlay(stored Reader, more []Relationship) Reader {
	more = slices.Clone(more)
	slices.Reverse(more) // in a Memory, the last one counts
	return &overlay{stored, NewMemory(more...)}
}

// overlay is the union of two Readers, in which top takes precedence.
type overlay struct{ stored, top Reader }

// Find implements Reader.
func (o *overlay) Find(resource Object, relation string, subject Subject) (*Trait, bool, error) {
	if trait, ok, err := o.top.Find(resource, relation, subject); ok || err != nil {
		return trait, ok, err
	}
	return o.stored.Find(resource, relation, subject)
}

// Subjects implements Reader.
func (o *overlay) Subjects(resource Object, relation, subjectType, subjectRelation, after string) ([]Entry, bool, error) {
	return mergePages([]Reader{o.top, o.stored}, func(r Reader) ([]Entry, bool, error) {
		return r.Subjects(resource, relation, subjectType, subjectRelation, after)
	})
}

// Resources implements Reader.
func (o *overlay) Resources(subject Subject, resourceType, relation, after string) ([]Entry, bool, error) {
	return mergePages([]Reader{o.top, o.stored}, func(r Reader) ([]Entry, bool, error) {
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
// Like an Overlay, it has no Keeper.
func Without(stored Reader, deleted func(key Relationship) bool) Reader {
	return &deleting{stored, deleted}
}

type deleting struct {
	stored  Reader
	deleted func(Relationship) bool
}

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
		if page = slices.DeleteFunc(slices.Clone(page), drop); len(page) > 0 || !more {
			return page, more, nil
		}
	}
}
