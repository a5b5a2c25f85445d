package undo

import (
	"iter"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/accessdiff"
)

// A page of a view ends after this many of the plan's entries, or bytes of their traits.
const (
	pageEntries = 1024
	pageBytes   = 256 << 10
)

// view is an engine.Reader in which the remaining updates of a replay are written. It
// reads the plan's tables, so the outcomes must not change while it is in use.
type view struct {
	*tables
	base engine.Reader
	now  time.Time
	rest storedPage // what the last merge has not used
}

// storedPage is the beginning of a list in the base.
type storedPage struct {
	list, after string
	entries     []engine.Entry
	more        bool
}

func (t *tables) newView(base engine.Reader, now time.Time) *view {
	return &view{tables: t, base: base, now: now}
}

// Propose applies the updates to the second state of a comparison, which can be used until Close.
func (p *Plan) Propose(c *accessdiff.Comparison) {
	v := p.newView(c.After.Reader, p.config.Now())
	c.After.Reader = v
	c.Streamed = v.changed
	c.Indexes = append(c.Indexes, v)
}

func (v *view) applies(e *entry) bool { return e.matches && e.next(v.now).writes() }

// stateOf returns the state of an entry in the view, given that in its base.
func (v *view) stateOf(e *entry, inBase state) state {
	if v.applies(e) {
		return e.want
	}
	return inBase
}

// stateFor returns the state in the view of an entry of another replay.
func (v *view) stateFor(other *entry) state {
	if e := v.find(other.key); e != nil {
		return v.stateOf(e, other.have)
	}
	return other.have
}

// changed yields the keys in which the view differs from its base.
func (v *view) changed(yield func(engine.Relationship, error) bool) {
	for e := range v.selected {
		if v.applies(e) && !yield(e.key, nil) {
			return
		}
	}
	if err := v.Err(); err != nil {
		yield(engine.Relationship{}, err)
	}
}

// Find implements engine.Reader.
func (v *view) Find(resource engine.Object, relation string, subject engine.Subject) (*engine.Trait, bool, error) {
	e := v.find(engine.Relationship{Resource: resource, Relation: relation, Subject: subject})
	if err := v.Err(); err != nil {
		return nil, false, err
	}
	if e == nil || !v.applies(e) {
		return v.base.Find(resource, relation, subject)
	}
	if !e.want.alive(v.now) {
		return nil, false, nil
	}
	trait, _ := v.earlierTrait(e)
	return trait, true, v.Err()
}

// Subjects implements engine.Reader.
func (v *view) Subjects(resource engine.Object, relation, subjectType, subjectRelation, after string) ([]engine.Entry, bool, error) {
	prefix := join(resource.Type, resource.ID, relation, subjectType, subjectRelation)
	return v.page(after, list{
		name: "subjects " + string(prefix),
		stored: func(after string) ([]engine.Entry, bool, error) {
			return v.base.Subjects(resource, relation, subjectType, subjectRelation, after)
		},
		entries: func(after string) iter.Seq[*entry] { return v.scan(prefix, beyond(after)) },
		id:      func(e *entry) string { return e.key.Subject.ID },
	})
}

// Resources implements engine.Reader.
func (v *view) Resources(subject engine.Subject, resourceType, relation, after string) ([]engine.Entry, bool, error) {
	prefix := join(resourceType, relation, subject.Type, subject.Relation, subject.ID)
	return v.page(after, list{
		name: "resources " + string(prefix),
		stored: func(after string) ([]engine.Entry, bool, error) {
			return v.base.Resources(subject, resourceType, relation, after)
		},
		entries: func(after string) iter.Seq[*entry] { return v.scanReverse(prefix, beyond(after)) },
		id:      func(e *entry) string { return e.key.Resource.ID },
	})
}

// list is one list of subjects or resources, in the base and in the plan.
type list struct {
	name    string
	stored  func(after string) ([]engine.Entry, bool, error)
	entries func(after string) iter.Seq[*entry]
	id      func(*entry) string
}

// page reads until an id remains, because only the last page may be empty.
func (v *view) page(after string, l list) ([]engine.Entry, bool, error) {
	for {
		page, end, err := v.merge(after, l)
		if err != nil || len(page) > 0 || end == "" {
			return page, end != "", err
		}
		after = end
	}
}

// readStored avoids reading a long stored page again for each short page of the plan.
func (v *view) readStored(after string, l list) ([]engine.Entry, bool, error) {
	rest := v.rest
	v.rest = storedPage{}
	if rest.list == l.name && rest.after == after && (len(rest.entries) > 0 || !rest.more) {
		return rest.entries, rest.more, nil
	}
	return l.stored(after)
}

// merge applies the plan to one stored page. The result covers the ids up to end, or all if end is "".
func (v *view) merge(after string, l list) (page []engine.Entry, end string, _ error) {
	stored, more, err := v.readStored(after, l)
	if err != nil {
		return nil, "", err
	}
	if more && len(stored) > 0 {
		end = stored[len(stored)-1].ID
	}
	var count, bytes int
	for e := range l.entries(after) {
		id := l.id(e)
		if end != "" && id > end {
			break
		}
		if !v.applies(e) {
			continue
		}
		for ; len(stored) > 0 && stored[0].ID <= id; stored = stored[1:] {
			if stored[0].ID != id {
				page = append(page, stored[0])
			}
		}
		if e.want.alive(v.now) {
			trait, size := v.earlierTrait(e)
			page = append(page, engine.Entry{ID: strings.Clone(id), Trait: trait}) // id would retain the whole key
			count++
			bytes += size
		}
		if count == pageEntries || bytes >= pageBytes {
			v.rest = storedPage{l.name, id, stored, more}
			return page, id, v.Err()
		}
	}
	if page == nil {
		return stored, end, v.Err()
	}
	return append(page, stored...), end, v.Err()
}

// IDs implements engine.Enumerator for the objects of the plan, without those of the base.
func (v *view) IDs(objectType string, asSubject bool, after string, limit int) (ids []string, _ error) {
	table := v.entries
	if asSubject {
		table = v.subjectTable()
	}
	prefix := join(objectType)
	for found := true; found && len(ids) < limit; {
		found = false
		for key := range table.Range(prefix, beyond(after)) {
			split(key[len(prefix):], &after)
			ids = append(ids, after)
			found = true
			break
		}
	}
	return ids, v.Err()
}
