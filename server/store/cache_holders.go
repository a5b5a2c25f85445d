package store

import "github.com/pemba-authz/pemba/engine"

// The cache also holds pages of the index of subjects, which lookups and checks read. A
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

// readsBefore is how often a page is read before it is kept, so that lookups that are
// asked only once do not fill the cache. A single lookup may read a page more than once.
const readsBefore = 3

// popular counts a read of a page, and reports whether the page is worth keeping. A slot has
// a part of the hash and, in its lowest byte, the count. Concurrent reads may count as one.
func (c *cache) popular(hash uint64) bool {
	slot, unread := &c.read[hash%uint64(len(c.read))], uint32(hash>>32)&^0xff
	reads := slot.Load() - unread
	if reads > readsBefore { // the slot is another page's
		reads = 0
	}
	slot.Store(unread + (reads+1)%(readsBefore+1))
	return reads == readsBefore
}

// firstHolders returns a first page from the entry of a small userset, or else as cache.holders
// does. Checks do not use it: they read one relation of a group, and the others would slow them.
func (sn *Snapshot) firstHolders(k lookupKey, versions *stepper, read func() (entriesBuilder, bool, error)) (engine.Page, error) {
	all, err := sn.usersetHolders(k.subject, versions)
	if err != nil {
		return engine.Page{}, err
	}
	if all == nil || !all.found {
		return sn.db.cache.holders(sn.rev, k, read)
	}
	if section := all.set.Section(k.set.resource.Type, k.set.relation); section != nil {
		return engine.Page{Entries: section.Entries}, nil
	}
	return engine.Page{}, nil
}

// usersetHolders returns the entry with all holders of a userset, nil if it cannot be cached. A
// lookup reads every relation that allows a group, and most are empty, so one seek and one
// entry serve them all. If there are too many holders, the entry is not marked as found.
func (sn *Snapshot) usersetHolders(subject engine.Subject, versions *stepper) (*cached, error) {
	c, k := sn.db.cache, lookupKey{subject: subject}
	if c == nil || subject.Relation == "" {
		return nil, nil
	}
	hash := c.holdersHash(&k)
	if v, ok := c.held.GetIfPresent(hash); ok && v.key == k && (!v.found || v.from <= sn.rev && c.untouched(&subject, v.from)) {
		return v, nil
	}
	if !c.untouched(&subject, sn.rev) {
		return nil, nil
	}
	prefix := subjectPrefix(make([]byte, 0, 64), subject)
	if err := versions.skipTo(sn.view, prefix); err != nil {
		return nil, err
	}
	o, err := sn.view.readObject(versions.scan, subject.Object, prefix, len(prefix)-len(subject.Relation)-1)
	if err != nil {
		return nil, err
	}
	v := &cached{from: sn.rev, found: o.small}
	if len(o.sets) > 0 {
		v.set, v.traits = o.sets[0].set, o.sets[0].traits
	}
	v.setKey(k)
	c.held.Set(hash, v)
	return v, nil
}

// holders returns a page at a revision, from the cache or else from read.
func (c *cache) holders(rev Revision, k lookupKey, read func() (entriesBuilder, bool, error)) (engine.Page, error) {
	var hash uint64
	if c != nil {
		hash = c.holdersHash(&k)
		v, ok := c.held.GetIfPresent(hash)
		if ok && v.from <= rev && v.key == k && c.untouched(&k.subject, v.from) {
			return engine.Page{Entries: v.set.Sections[0].Entries, More: !v.set.Sections[0].Whole}, nil
		}
	}
	b, more, err := read()
	if err != nil {
		return engine.Page{}, err
	}
	page := engine.Page{Entries: b.build(), More: more}
	// The groups around a group are few, and checks of all its members read them.
	nesting := k.subject.Relation != "" && k.subject.Type == k.set.resource.Type && !more
	if c != nil && (nesting || c.popular(hash)) && c.untouched(&k.subject, rev) {
		set := engine.Set{Sections: []engine.Section{{Whole: !more, Entries: page.Entries}}}
		v := &cached{from: rev, set: set, traits: b.weight}
		v.setKey(k)
		c.held.Set(hash, v)
	}
	return page, nil
}
