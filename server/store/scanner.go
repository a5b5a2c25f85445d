package store

import (
	"bytes"
	"slices"

	"github.com/pemba-authz/pemba/engine"
)

var (
	_ engine.Scanner    = (*Snapshot)(nil)
	_ engine.Enumerator = (*Snapshot)(nil)
)

// mostFirst is the largest number of subjects that First reads, and so of those
// that are cached together.
const mostFirst = 1 << 14

// First implements engine.Scanner.
func (sn *Snapshot) First(resource engine.Object, relation, subjectType, subjectRelation string, most int) ([]engine.Entry, bool, error) {
	if err := sn.usable(); err != nil {
		return nil, false, err
	}
	most = min(most, mostFirst)
	prefix := sectionPrefix(nil, resource, relation, subjectType, subjectRelation)
	if c := sn.db.cache; c != nil {
		k := lookupKey{setKey{resource, relation}, kindOf(engine.Subject{Object: engine.Object{Type: subjectType}, Relation: subjectRelation})}
		return c.first(sn, &k, prefix, most)
	}
	return built(sn.view.page(prefix, "", most))
}

// kindOf returns the cache key for all subjects of this kind. No subject has an
// empty id.
func kindOf(s engine.Subject) engine.Subject {
	s.ID = ""
	return s
}

// first answers Snapshot.First. If it reads all subjects of the kind, it caches
// them, because lookups need the same large sets again and again. A change to any
// of them drops the entry.
func (c *cache) first(sn *Snapshot, k *lookupKey, prefix []byte, most int) ([]engine.Entry, bool, error) {
	set := c.hash(k.set)
	hash := c.lookupHash(set, k.subject)
	if v, ok := c.held.GetIfPresent(hash); ok && v.from <= sn.rev && v.key == *k {
		return v.set.Sections[0].Entries, false, nil
	}
	b, more, err := sn.view.page(prefix, "", most)
	if err != nil || more {
		return b.build(), more, err
	}
	section := engine.Section{Type: k.subject.Type, Relation: k.subject.Relation, Whole: true, Entries: b.build()}
	c.put(set, hash, *k, sn.rev, &cached{traits: b.weight, set: engine.Set{Sections: []engine.Section{section}}})
	return section.Entries, false, nil
}

// mostHolders is the number of entries after which Holders leaves the remaining
// subjects to the next call.
const mostHolders = 4096

// Holders implements engine.Scanner with one pass over the index of subjects.
func (sn *Snapshot) Holders(subjectType, subjectRelation string, ids []string, resourceType, relation string) ([]engine.Page, error) {
	if err := sn.usable(); err != nil {
		return nil, err
	}
	ofType := appendParts([]byte{tableReverse}, subjectType)
	current, versions := stepper{open: view.scan, prefix: ofType}, stepper{open: view.scanVersions, prefix: ofType}
	defer current.close()
	defer versions.close()
	var b entriesBuilder
	var prefix []byte
	pages, entries := make([]engine.Page, 0, len(ids)), 0
	for i := 0; i < len(ids) && entries < mostHolders; i++ {
		subject := engine.Subject{Object: engine.Object{Type: subjectType, ID: ids[i]}, Relation: subjectRelation}
		page, err := sn.firstHolders(holdersKey(subject, resourceType, relation, ""), &versions, func() (entriesBuilder, bool, error) {
			prefix = holdersPrefix(prefix[:0], subject, resourceType, relation)
			if err := current.skipTo(sn.view, prefix); err != nil {
				return b, false, err
			}
			more, err := sn.view.collect(&b, current.scan, prefix, pageSize)
			return b, more, err
		})
		if err != nil {
			return nil, err
		}
		pages, entries = append(pages, page), entries+len(page.Entries)
	}
	return pages, nil
}

// keysBeforeSeek is the number of keys that a scan steps over before it seeks, which costs
// about as much.
const keysBeforeSeek = 8

// stepper moves a scan forward by steps while its targets are near, and by seeks otherwise.
type stepper struct {
	open   func(v view, prefix []byte) (*scan, error)
	prefix []byte // of all targets
	scan   *scan  // nil until the first target
	misses int    // targets in a row that steps did not reach
}

func (st *stepper) close() {
	if st.scan != nil {
		st.scan.close()
	}
}

func (st *stepper) skipTo(v view, key []byte) (err error) {
	if st.scan == nil {
		if st.scan, err = st.open(v, st.prefix); err == nil {
			st.scan.seek(key)
		}
		return err
	}
	s, steps := st.scan, 0
	if st.misses&(st.misses-1) == 0 { // exponential backoff
		steps = keysBeforeSeek
	}
	for ; s.valid() && bytes.Compare(s.key(), key) < 0; s.next() {
		if steps--; steps < 0 {
			st.misses++
			s.seek(key)
			return nil
		}
	}
	st.misses = 0
	return nil
}

// IDs implements engine.Enumerator. It includes the objects of removed relationships, because
// skipping these would take unbounded time.
func (sn *Snapshot) IDs(objectType string, asSubject bool, after string, limit int) ([]string, error) {
	if err := sn.usable(); err != nil {
		return nil, err
	}
	table := tableForward
	if asSubject {
		table = tableReverse
	}
	prefix := slices.Clip(appendParts([]byte{table}, objectType))
	s, err := sn.view.scanVersions(prefix)
	if err != nil {
		return nil, err
	}
	defer s.close()
	ids, repeated := make([]string, 0, limit), 0
	for s.seek(sectionEnd(appendParts(prefix, after))); s.valid() && len(ids) < limit; {
		id, _, ok := bytes.Cut(s.key()[len(prefix):], []byte{separator})
		if !ok {
			return nil, errKey
		}
		if repeated++; string(id) != after {
			after, repeated = string(id), 0
			ids = append(ids, after)
		}
		if repeated < keysBeforeSeek {
			s.next()
		} else {
			s.seek(sectionEnd(appendParts(prefix, after)))
		}
	}
	return ids, sn.view.fault()
}
