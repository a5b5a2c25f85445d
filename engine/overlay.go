package engine

import (
	"slices"
	"strings"
)

// Overlay returns a Reader in which a few more relationships count as stored. One with the
// key of a stored relationship replaces it; of several with one key, the first counts. The
// Reader has no Keeper, because its answers are true for one request only.
func Overlay(stored Reader, more []Relationship) Reader {
	return &overlay{stored, more}
}

type overlay struct {
	stored Reader
	more   []Relationship
}

// Find implements Reader.
func (o *overlay) Find(resource Object, relation string, subject Subject) (*Trait, bool, error) {
	for i := range o.more {
		if r := &o.more[i]; r.Resource == resource && r.Relation == relation && r.Subject == subject {
			return r.Trait, true, nil
		}
	}
	return o.stored.Find(resource, relation, subject)
}

// Subjects implements Reader.
func (o *overlay) Subjects(resource Object, relation, subjectType, subjectRelation, after string) ([]Entry, bool, error) {
	page, more, err := o.stored.Subjects(resource, relation, subjectType, subjectRelation, after)
	if err != nil {
		return nil, false, err
	}
	return o.merge(page, more, after, func(r *Relationship) (string, bool) {
		return r.Subject.ID, r.Resource == resource && r.Relation == relation && r.Subject.Type == subjectType && r.Subject.Relation == subjectRelation
	}), more, nil
}

// Resources implements Reader.
func (o *overlay) Resources(subject Subject, resourceType, relation, after string) ([]Entry, bool, error) {
	page, more, err := o.stored.Resources(subject, resourceType, relation, after)
	if err != nil {
		return nil, false, err
	}
	return o.merge(page, more, after, func(r *Relationship) (string, bool) {
		return r.Resource.ID, r.Subject == subject && r.Resource.Type == resourceType && r.Relation == relation
	}), more, nil
}

// merge adds to a page the relationships that belong to its list and lie in its range of ids.
func (o *overlay) merge(page []Entry, more bool, after string, idOf func(*Relationship) (string, bool)) []Entry {
	var merged []Entry
	for i := range o.more {
		if id, ok := idOf(&o.more[i]); ok && id > after && (!more || id <= page[len(page)-1].ID) {
			merged = append(merged, Entry{id, o.more[i].Trait})
		}
	}
	if merged == nil {
		return page
	}
	merged = append(merged, page...)
	slices.SortStableFunc(merged, func(a, b Entry) int { return strings.Compare(a.ID, b.ID) })
	return slices.CompactFunc(merged, func(a, b Entry) bool { return a.ID == b.ID })
}
