package store

import "github.com/pemba-authz/pemba/engine"

// The cache also holds pages of the index of subjects, which lookups of resources read. A
// write does not drop them, so they cost it nothing. Instead, a page is valid as long as no
// change was noted under the mark of its subject.

// holdersKey identifies the page of resources that hold a subject, after an id.
func holdersKey(subject engine.Subject, resourceType, relation, after string) lookupKey {
	return lookupKey{setKey{engine.Object{Type: resourceType, ID: after}, relation}, subject}
}

// holdersHash differs from the hash of a lookup in a set, which can have the same key.
func (c *cache) holdersHash(k *lookupKey) uint64 { return ^c.lookupHash(c.hash(k.set), k.subject) }

// untouched reports whether it is certain that no relationship with a subject has changed
// after a revision.
func (c *cache) untouched(subject *engine.Subject, since Revision) bool {
	return c.answers != nil && since >= c.answers.from && !c.answers.changedAfter(c.mark(subject), since)
}

// holders returns a page at a revision, from the cache or else from read.
func (c *cache) holders(rev Revision, k lookupKey, read func() (entriesBuilder, bool, error)) (engine.Page, error) {
	if c != nil {
		v, ok := c.held.GetIfPresent(c.holdersHash(&k))
		if ok && v.from <= rev && v.key == k && c.untouched(&k.subject, v.from) {
			return engine.Page{Entries: v.set.Sections[0].Entries, More: !v.set.Sections[0].Whole}, nil
		}
	}
	b, more, err := read()
	if err != nil {
		return engine.Page{}, err
	}
	page := engine.Page{Entries: b.build(), More: more}
	if c != nil && c.untouched(&k.subject, rev) {
		set := engine.Set{Sections: []engine.Section{{Whole: !more, Entries: page.Entries}}}
		c.held.Set(c.holdersHash(&k), &cached{key: k.clone(), from: rev, set: set, traits: b.weight})
	}
	return page, nil
}
