package permsets

import (
	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/server/store"
)

// Most steps of a follower are people who join or leave groups. To compare two revisions
// then, the engine asks for the changed relationships themselves, and for the usersets around
// them. The records of the changes answer the first, and the second is as in the step
// before. So such a step reads nothing else from the database, except the groups and folders
// of those people where these are nested widely.

// stored is a relationship at one revision.
type stored struct {
	trait *engine.Trait
	found bool
}

// delta has the relationships that a step changes, as they are before and after it.
type delta map[engine.Relationship][2]stored

// add adds the next change.
func (d delta) add(c *store.Change) {
	key := c.Relationship.Key()
	sides, again := d[key]
	if !again {
		sides[0] = stored{c.Before, c.Op != store.Create}
	}
	if sides[1] = (stored{}); c.Op != store.Delete {
		sides[1] = stored{c.Relationship.Trait, true}
	}
	d[key] = sides
}

// pageKey identifies a page of the subjects of a set, or of the resources that hold a subject.
type pageKey struct {
	set     engine.SetRef  // without an id for resources
	subject engine.Subject // without an id for subjects
	after   string
}

// pages are the pages that were read. The zero value is empty.
type pages struct {
	known   map[pageKey]engine.Page
	entries int
}

func (p *pages) get(key pageKey, read func() ([]engine.Entry, bool, error)) ([]engine.Entry, bool, error) {
	if page, known := p.known[key]; known {
		return page.Entries, page.More, nil
	}
	entries, more, err := read()
	if err != nil {
		return nil, false, err
	}
	if p.known == nil || p.entries > mostRemembered {
		*p = pages{known: map[pageKey]engine.Page{}}
	}
	p.known[key] = engine.Page{Entries: entries, More: more}
	p.entries += len(entries) + keyWeight
	return entries, more, nil
}

// singleReads is how often the database is asked for one subject of a changed set before the
// set is read as a whole.
const singleReads = 4

// succeed tells s and the snapshot before it about all changes between them.
func (s *scanned) succeed(before *scanned, changed delta) {
	for i, side := range []*scanned{before, s} {
		side.changed, side.side, side.unread = changed, i, map[engine.SetRef]int{}
	}
	sameUsersets := true
	for key := range changed {
		set := engine.SetRef{Object: key.Resource, Relation: key.Relation}
		before.unread[set], s.unread[set] = singleReads, singleReads
		sameUsersets = sameUsersets && key.Subject.Relation == ""
	}
	if sameUsersets {
		s.usersets = before.usersets
	}
}

// Find implements engine.Reader.
func (s *scanned) Find(resource engine.Object, relation string, subject engine.Subject) (*engine.Trait, bool, error) {
	if r, known := s.changed[engine.Relationship{Resource: resource, Relation: relation, Subject: subject}]; known {
		return r[s.side].trait, r[s.side].found, nil
	}
	if set := (engine.SetRef{Object: resource, Relation: relation}); s.unread[set] > 0 {
		s.unread[set]--
	}
	return s.Snapshot.Find(resource, relation, subject)
}

// First implements engine.Scanner.
func (s *scanned) First(resource engine.Object, relation, subjectType, subjectRelation string, most int) ([]engine.Entry, bool, error) {
	delete(s.unread, engine.SetRef{Object: resource, Relation: relation})
	return s.Snapshot.First(resource, relation, subjectType, subjectRelation, most)
}

// Subjects implements engine.Reader.
func (s *scanned) Subjects(resource engine.Object, relation, subjectType, subjectRelation, after string) ([]engine.Entry, bool, error) {
	kind := engine.Subject{Object: engine.Object{Type: subjectType}, Relation: subjectRelation}
	return s.pagesOf(kind).get(pageKey{engine.SetRef{Object: resource, Relation: relation}, kind, after}, func() ([]engine.Entry, bool, error) {
		return s.Snapshot.Subjects(resource, relation, subjectType, subjectRelation, after)
	})
}

// Resources implements engine.Reader.
func (s *scanned) Resources(subject engine.Subject, resourceType, relation, after string) ([]engine.Entry, bool, error) {
	kind := engine.SetRef{Object: engine.Object{Type: resourceType}, Relation: relation}
	return s.pagesOf(subject).get(pageKey{kind, subject, after}, func() ([]engine.Entry, bool, error) {
		return s.Snapshot.Resources(subject, resourceType, relation, after)
	})
}

func (s *scanned) pagesOf(subject engine.Subject) *pages {
	if subject.Relation != "" {
		return s.usersets
	}
	return &s.objects
}
