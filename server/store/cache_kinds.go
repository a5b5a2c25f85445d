package store

import (
	"hash/maphash"

	"github.com/pemba-authz/pemba/engine"
)

// Kinds are kinds of relationships, whatever they carry, as one database notes their changes.
type Kinds struct {
	cache *cache
	marks []engine.Mark
}

// noteKinds notes of which kinds and about which subjects the changes of a revision are.
func (c *cache) noteKinds(rev Revision, changes []*change) {
	var last Kind
	for _, ch := range changes {
		c.answers.change(c.mark(&ch.Relationship.Subject), rev)
		if k := KindOf(&ch.Relationship); k != last {
			c.answers.change(c.kindMark(k), rev)
			last = k
		}
	}
}

func (c *cache) kindMark(k Kind) engine.Mark {
	k.Caveat, k.Expires = "", false
	return engine.Mark(maphash.Comparable(c.seed, k))
}

// Kinds returns kinds for Unchanged; nil if the snapshot's database notes no changes.
func (sn *Snapshot) Kinds(kinds []Kind) *Kinds {
	c := sn.db.cache
	if c == nil || c.answers == nil {
		return nil
	}
	k := &Kinds{cache: c, marks: make([]engine.Mark, len(kinds))}
	for i, kind := range kinds {
		k.marks[i] = c.kindMark(kind)
	}
	return k
}

// Tells reports whether kinds are those of the snapshot's database: a node that is sent all
// data has another one.
func (sn *Snapshot) Tells(k *Kinds) bool { return k != nil && k.cache == sn.db.cache }

// Unchanged reports whether it is certain that between a revision and the snapshot's no
// relationship of the kinds was written, deleted or removed, nor any with the subject.
func (sn *Snapshot) Unchanged(since Revision, k *Kinds, subject *engine.Subject) bool {
	if !sn.Tells(k) || since > sn.rev || !k.cache.untouched(subject, since) {
		return false
	}
	for _, m := range k.marks {
		if k.cache.answers.changedAfter(m, since) {
			return false
		}
	}
	return true
}

// noteDocuments notes which documents a revision changes.
func (c *cache) noteDocuments(r *Record) {
	if c == nil || c.answers == nil {
		return
	}
	for i := range r.Documents {
		c.answers.change(engine.Mark(maphash.String(c.seed, r.Documents[i].Key)), r.Revision)
	}
}

// DocumentUnchanged reports whether it is certain that a document is the same at a revision
// and at the snapshot's. It does not read the database.
func (sn *Snapshot) DocumentUnchanged(key string, since Revision) bool {
	c := sn.db.cache
	if c == nil || c.answers == nil || since >= sn.rev || since < c.answers.from {
		return since == sn.rev
	}
	return !c.answers.changedAfter(engine.Mark(maphash.String(c.seed, key)), since)
}
