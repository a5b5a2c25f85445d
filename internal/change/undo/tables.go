package undo

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/graph"
	"github.com/pemba-authz/pemba/internal/lib/spool"
	"github.com/pemba-authz/pemba/internal/store"
)

// entriesPerPause is the number of entries that a scan reads between two pauses.
const entriesPerPause = 512

// tables holds the state of a plan that grows with the selection, in temporary files.
type tables struct {
	scratch spool.Config
	pause   func() error

	entries *spool.Table // by entryKey
	details spool.Spool  // values of variable size: traits and lost relationships

	// These are built on first use.
	reverse  *spool.Table // the reverseKey of each entry
	subjects *spool.Table // a subjectState for the subject of each matching entry

	kinds         map[string][]kind // of the entries, by resource type
	authors       []author
	authorNumbers map[author]uint32

	open []*spool.Table
	err  error
}

// kind is a relationship of some resource type without its ids.
type kind struct{ relation, subjectType, subjectRelation string }

type subjectState struct {
	lostBy cause // the last revision that deleted one of its other grants
	lostAt int64 // the offset of that relationship in details
}

func newTables(scratch spool.Config, pause func() error) *tables {
	t := &tables{scratch: scratch, pause: pause, details: spool.Spool{Config: scratch}, kinds: map[string][]kind{}, authorNumbers: map[author]uint32{}}
	t.entries = t.newTable()
	return t
}

func (t *tables) newTable() *spool.Table {
	table := spool.NewTable(t.scratch)
	t.open = append(t.open, table)
	return table
}

func (t *tables) fail(err error) {
	if t.err == nil {
		t.err = err
	}
}

// Err returns the first failure of a temporary file or a pause. Results are then incomplete.
func (t *tables) Err() error {
	for _, table := range t.open {
		t.fail(table.Err())
	}
	return t.err
}

// Close removes the temporary files.
func (t *tables) Close() {
	for _, table := range t.open {
		_ = table.Close() // its content is no longer needed
	}
	_ = t.details.Close()
}

func (t *tables) addDetail(value []byte) (offset int64) {
	offset = t.details.Size()
	t.fail(t.details.Add(value))
	return offset
}

func (t *tables) detail(offset int64) []byte {
	value, _, err := t.details.At(offset)
	t.fail(err)
	return value
}

func (t *tables) encodeTrait(trait *engine.Trait) []byte {
	encoded, _, err := (*graph.TraitFields)(trait).Encode()
	t.fail(err)
	return encoded
}

func (t *tables) before(c store.Change) state {
	if c.Op == store.Create {
		return state{}
	}
	return storedWith(t.encodeTrait(c.Before))
}

func (t *tables) after(c store.Change) state {
	if c.Op == store.Delete {
		return state{}
	}
	return storedWith(t.encodeTrait(c.Relationship.Trait))
}

// earlierTrait returns the trait of e.want, and its encoded size if it has a caveat.
func (t *tables) earlierTrait(e *entry) (_ *engine.Trait, size int) {
	if e.want.condition != (digest{}) {
		encoded := t.detail(e.traitAt)
		trait, err := graph.Trait(encoded).Decode()
		t.fail(err)
		return (*engine.Trait)(trait), len(encoded)
	}
	if e.want.expires.IsZero() {
		return nil, 0
	}
	return &engine.Trait{Expires: e.want.expires}, 0
}

func (t *tables) newCause(rev store.Revision, at time.Time, actor author) cause {
	if t.authorNumbers[actor] == 0 {
		t.authors = append(t.authors, actor)
		t.authorNumbers[actor] = uint32(len(t.authors))
	}
	return cause{revision: rev, millis: at.UnixMilli(), actor: t.authorNumbers[actor]}
}

// exclusion is the cause of conflicts with an excluded subject.
func (t *tables) exclusion() cause { return t.newCause(0, time.Time{}, author{}) }

func (t *tables) head(c cause) *store.RecordHead {
	if c.revision == 0 {
		return &store.RecordHead{}
	}
	return &store.RecordHead{Revision: c.revision, Time: time.UnixMilli(c.millis).UTC(), Actor: t.author(c).actor}
}

func (t *tables) author(c cause) author {
	if c.revision == 0 {
		return author{}
	}
	return t.authors[c.actor-1]
}

// insert adds the entry for a change, unless an earlier change has done so.
func (t *tables) insert(c store.Change, rev store.Revision, matches bool) {
	e := entry{key: c.Relationship.Key(), since: rev, matches: matches}
	t.wantBefore(&e, c)
	t.entries.Add(entryKey(e.key), e.encode())
	t.addKind(e.key)
}

func (t *tables) addKind(r engine.Relationship) {
	k := kind{r.Relation, r.Subject.Type, r.Subject.Relation}
	if known := t.kinds[r.Resource.Type]; !slices.Contains(known, k) {
		t.kinds[r.Resource.Type] = append(known, k)
	}
}

// hasSubjectType reports whether any entry has a subject of a type.
func (t *tables) hasSubjectType(name string) bool {
	for _, kinds := range t.kinds {
		if slices.ContainsFunc(kinds, func(k kind) bool { return k.subjectType == name }) {
			return true
		}
	}
	return false
}

// extend adds or replaces entries after the seal. It takes them in an unsealed table.
func (t *tables) extend(entries *spool.Table) {
	t.copyRows(entries, t.entries)
	entries.Seal(t.pause)
	t.entries = entries
	t.reverse = nil
	if t.subjects != nil {
		subjects := t.newTable()
		t.copyRows(subjects, t.subjects)
		t.sealSubjects(subjects)
	}
}

func (t *tables) copyRows(to, from *spool.Table) {
	for key, value := range t.rows(from, nil, "") {
		to.Add(key, value)
	}
}

// wantLike gives an entry the earlier state of one in other tables.
func (t *tables) wantLike(e *entry, in *tables, model *entry) {
	e.want = model.want
	if e.want.condition != (digest{}) {
		e.traitAt = t.addDetail(in.detail(model.traitAt))
	}
}

// wantBefore makes a new entry return to the state before a change.
func (t *tables) wantBefore(e *entry, c store.Change) {
	if c.Op == store.Create {
		return
	}
	trait := t.encodeTrait(c.Before)
	e.want = storedWith(trait)
	if e.want.condition != (digest{}) {
		e.traitAt = t.addDetail(trait)
	}
}

// find returns nil if a relationship has no entry.
func (t *tables) find(r engine.Relationship) *entry {
	value, found := t.entries.Get(entryKey(r))
	if !found {
		return nil
	}
	return decodeEntry(r.Key(), value)
}

// findAt also returns nil if the selection changed the relationship only after a revision.
func (t *tables) findAt(r engine.Relationship, rev store.Revision) *entry {
	if e := t.find(r); e != nil && e.since <= rev {
		return e
	}
	return nil
}

func (t *tables) save(e *entry) { t.entries.Set(entryKey(e.key), e.encode()) }

// rows is Table.Range with pauses.
func (t *tables) rows(table *spool.Table, prefix []byte, from string) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		count := 0
		for key, value := range table.Range(prefix, from) {
			count++
			if count%entriesPerPause == 0 {
				t.fail(t.pause())
			}
			if t.err != nil || !yield(key, value) {
				return
			}
		}
	}
}

// scan yields the entries in a range of entryKey.
func (t *tables) scan(prefix []byte, from string) iter.Seq[*entry] {
	return func(yield func(*entry) bool) {
		for key, value := range t.rows(t.entries, prefix, from) {
			if !yield(decodeEntry(splitEntryKey(key), value)) {
				return
			}
		}
	}
}

// scanReverse yields the entries in a range of reverseKey.
func (t *tables) scanReverse(prefix []byte, from string) iter.Seq[*entry] {
	if t.reverse == nil {
		t.reverse = t.newTable()
		for key := range t.rows(t.entries, nil, "") {
			t.reverse.Add(reverseKey(splitEntryKey(key)), nil)
		}
		t.reverse.Seal(t.pause)
	}
	return func(yield func(*entry) bool) {
		for key := range t.rows(t.reverse, prefix, from) {
			if e := t.find(splitReverseKey(key)); e == nil || !yield(e) {
				return
			}
		}
	}
}

// selected yields the entries that match the selection's filter, sorted by relationship.
func (t *tables) selected(yield func(*entry) bool) {
	for e := range t.scan(nil, "") {
		if e.matches && !yield(e) {
			return
		}
	}
}

// between yields the entries that connect two objects, by any relation.
func (t *tables) between(resource, subject engine.Object) iter.Seq[*entry] {
	return func(yield func(*entry) bool) {
		for _, k := range t.kinds[resource.Type] {
			if k.subjectType != subject.Type {
				continue
			}
			e := t.find(engine.Relationship{Resource: resource, Relation: k.relation, Subject: engine.Subject{Object: subject, Relation: k.subjectRelation}})
			if e != nil && !yield(e) {
				return
			}
		}
	}
}

// matching yields the entries that a filter matches, in any order.
func (t *tables) matching(f store.Filter) iter.Seq[*entry] {
	return func(yield func(*entry) bool) {
		for resourceType := range t.kinds {
			if cmp.Or(f.ResourceType, resourceType) != resourceType {
				continue
			}
			for _, candidates := range t.ranges(resourceType, f) {
				for e := range candidates {
					if f.Matches(&e.key) && !yield(e) {
						return
					}
				}
			}
		}
	}
}

// ranges returns disjoint scans that cover the matches of a filter within one resource type.
func (t *tables) ranges(resourceType string, f store.Filter) (scans []iter.Seq[*entry]) {
	subject := cmp.Or(f.Subject, &store.SubjectFilter{})
	kinds := slices.DeleteFunc(slices.Clone(t.kinds[resourceType]), func(k kind) bool {
		return cmp.Or(f.Relation, k.relation) != k.relation || cmp.Or(subject.Type, k.subjectType) != k.subjectType
	})
	allKinds := len(kinds) == len(t.kinds[resourceType])
	if len(kinds) > 0 && f.ResourceID == "" && subject.ID == "" && (allKinds || f.ResourceIDPrefix != "") {
		return append(scans, t.scan(append(join(resourceType), f.ResourceIDPrefix...), ""))
	}
	for _, k := range kinds {
		rest := join(k.relation, k.subjectType, k.subjectRelation)
		if subject.ID != "" {
			rest = append(rest, join(subject.ID)...)
		}
		if f.ResourceID != "" {
			scans = append(scans, t.scan(append(join(resourceType, f.ResourceID), rest...), ""))
		} else {
			scans = append(scans, t.scanReverse(append(join(resourceType), rest...), ""))
		}
	}
	return scans
}

func (t *tables) subjectTable() *spool.Table {
	if t.subjects == nil {
		t.sealSubjects(t.newTable())
	}
	return t.subjects
}

// sealSubjects adds the subjects that an unsealed table lacks, and makes it the table of subjects.
func (t *tables) sealSubjects(subjects *spool.Table) {
	initial := subjectState{}.encode()
	for e := range t.selected {
		subjects.Add(objectKey(e.key.Subject.Object), initial)
	}
	subjects.Seal(t.pause)
	t.subjects = subjects
}

func (t *tables) findSubject(o engine.Object) (s subjectState, found bool) {
	value, found := t.subjectTable().Get(objectKey(o))
	if found {
		s = decodeSubject(value)
	}
	return s, found
}

func (t *tables) saveSubject(o engine.Object, s subjectState) {
	t.subjectTable().Set(objectKey(o), s.encode())
}
