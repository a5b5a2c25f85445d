package engine

import (
	"slices"

	"github.com/pemba-authz/pemba/schema"
)

// Relations in lookups of whole sets: they are read completely or, if only a few ids
// matter, asked for these.

// searched counts the ids that were looked up in one relation.
type searched struct{ ids, patience int }

// When a large relation is read instead of asked for single ids: reading a
// relationship costs much less than looking one up.
const (
	lookedUp = 16 // ids that are looked up before reading is tried
	readFor  = 8  // relationships that may be read for each id
)

// mostCopied is how many ids a lookup copies from lists in memory of which it needs only a
// few. Answers that rest on whole lists are found once, not within each other set.
// Lists with caveats are not copied, as each would have to be evaluated.
const mostCopied = 4096

func allowsCaveat(r *schema.Relation) bool {
	return slices.ContainsFunc(r.Allowed, func(a *schema.Allowed) bool { return a.Caveat != nil })
}

// plain returns the subjects without a relation that a relation names.
func (s *subjectSets) plain(from *source, within *idSet) (*idSet, error) {
	most := s.limits.Candidates
	wild := allowsWildcard(from.relation, s.walk.plain)
	mayLeave := s.mayLeave > 0 && !wild
	clip := s.window != nil && s.ids >= s.window.threshold && within == nil && !wild
	if clip {
		most = idsAtOnce
		s.unlistable++
	} else if s.window != nil && mayLeave {
		most = min(most, s.engine.readAtOnce())
	}
	if within != nil {
		n := node{from.relation, from.id}
		search := s.searched[n]
		if search == nil {
			search = &searched{patience: lookedUp}
			s.searched[n] = search
		}
		search.ids += len(within.list)
		most = 0
		if search.ids > search.patience {
			most, search.patience = readFor*search.ids, 2*search.ids
		}
	}
	page, more, err := s.first(from, most)
	switch {
	case err != nil:
		return nil, err
	case more && within != nil:
		return s.lookUp(from, within)
	case !more && within != nil && len(page) > sparse*len(within.list):
		if s.copied+len(page) > mostCopied || allowsCaveat(from.relation) {
			return s.search(from, page, within)
		}
		s.copied += len(page)
	}
	found := &idSet{rest: outside}
	subject := s.everyone
	for read := 0; ; {
		s.ids += len(page)
		s.scan.charge(len(page) / idsPerRead)
		if clip {
			page, more = s.window.clip(page, more)
			subject.ID = s.window.from // where to go on if the whole page is before it
		}
		found.list = slices.Grow(found.list, len(page))
		for i := range page {
			subject.ID = page[i].ID
			if err := s.addSubject(found, from, &subject, page[i].Trait); err != nil {
				return nil, err
			}
		}
		if !more {
			return found.spread(), spend(&s.budget, found.list)
		}
		if read += len(page); read >= s.engine.readAtOnce() && mayLeave {
			s.mayLeave--
			s.unlistable++ // the rest may have caveats
			return union.of(found, restOf(&forwardList{from.relation, from.id}, subject.ID)), spend(&s.budget, found.list)
		}
		if len(found.list) > s.limits.Candidates {
			return nil, errUnclear
		}
		if err := s.count(); err != nil {
			return nil, err
		}
		if page, more, err = from.page(s.engine.Reader, &subject); err != nil {
			return nil, err
		}
	}
}

// readRest reads the subjects that plain has left unread.
func (s *subjectSets) readRest(l *listRest) (found []listed, err error) {
	for page := (Page{Entries: []Entry{{ID: l.after}}, More: true}); page.More; {
		if len(found) > s.limits.Candidates {
			return nil, errUnclear
		}
		if err := s.count(); err != nil {
			return nil, err
		}
		if page, err = l.pageAfter(s.walk, page.Entries[len(page.Entries)-1].ID); err != nil {
			return nil, err
		}
		s.scan.charge(len(page.Entries) / idsPerRead)
		if found, err = l.holding(s.walk, found, page.Entries); err != nil {
			return nil, err
		}
	}
	return found, spend(&s.budget, found)
}

// first reads the first plain subjects of a relation: all of them if they are in
// memory, otherwise at most most.
func (s *subjectSets) first(from *source, most int) (page []Entry, more bool, err error) {
	if err := s.count(); err != nil {
		return nil, false, err
	}
	all := Subject{Object: Object{Type: s.subject.Type}}
	if page, whole := from.inMemory(&all); whole {
		return page, false, nil
	}
	if scanner, ok := s.engine.Reader.(Scanner); ok {
		return scanner.First(from.resource(), from.relation.Name, all.Type, "", most)
	}
	return from.page(s.engine.Reader, &all)
}

// addSubject adds the subject of a relationship to a set. The wildcard's verdict applies
// to all subjects that are not listed.
func (w *walk) addSubject(to *idSet, from *source, subject *Subject, t *Trait) error {
	var v *verdict
	if !w.plainly(t, from.relation, subject) {
		held, err := w.held(t, from, subject)
		if err != nil {
			return err
		}
		if v = verdictOf(&held); v == outside {
			return nil
		}
	}
	if subject.ID == Wildcard {
		to.rest = v
	} else {
		to.list = append(to.list, listed{subject.ID, v})
	}
	return nil
}

// forwardList is the list of the subjects of the walk's type in a relation that allows no
// wildcard.
type forwardList node

func (l *forwardList) pageAfter(w *walk, id string) (Page, error) {
	entries, more, err := w.engine.Reader.Subjects(node(*l).object(), l.relation.Name, w.subject.Type, "", id)
	return Page{entries, more}, err
}

func (l *forwardList) holding(w *walk, found []listed, entries []Entry) ([]listed, error) {
	set := &idSet{rest: outside, list: slices.Grow(found, len(entries))}
	from, subject := &source{relation: l.relation, id: l.id}, w.everyone
	for i := range entries {
		subject.ID = entries[i].ID
		if err := w.addSubject(set, from, &subject, entries[i].Trait); err != nil {
			return nil, err
		}
	}
	return set.list, nil
}

// spread also gives the wildcard's verdict to every listed subject.
func (s *idSet) spread() *idSet {
	if s.rest == outside {
		return s
	}
	return union.of(&idSet{rest: outside, list: s.list}, &idSet{rest: s.rest})
}

// search asks a long list in memory for some ids.
func (s *subjectSets) search(from *source, page []Entry, within *idSet) (*idSet, error) {
	section := Section{Entries: page}
	return s.pick(from, within, func(subject *Subject) (*Trait, bool, error) {
		if at := section.Search(subject.ID); at < len(page) && page[at].ID == subject.ID {
			return page[at].Trait, true, nil
		}
		return nil, false, nil
	})
}

// lookUp asks the Reader for some ids one by one.
func (s *subjectSets) lookUp(from *source, within *idSet) (*idSet, error) {
	return s.pick(from, within, func(subject *Subject) (*Trait, bool, error) {
		if err := s.count(); err != nil {
			return nil, false, err
		}
		return from.find(s.engine.Reader, subject)
	})
}

// pick returns which of some ids a relation names, by itself or by the wildcard.
func (s *subjectSets) pick(from *source, within *idSet, find func(*Subject) (*Trait, bool, error)) (*idSet, error) {
	s.partial++
	found := &idSet{rest: outside}
	subject := s.everyone
	for i := -1; i < len(within.list); i++ {
		if subject.ID = Wildcard; i >= 0 {
			subject.ID = within.list[i].id
		}
		t, ok, err := find(&subject)
		if err == nil && ok {
			err = s.addSubject(found, from, &subject, t)
		}
		if err != nil {
			return nil, err
		}
	}
	return found.spread(), nil
}
