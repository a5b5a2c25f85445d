package store

import (
	"hash/maphash"
	"sync/atomic"
)

// documentChanges holds the revision of the last change to the documents with each hash.
type documentChanges struct {
	from Revision // earlier changes are unknown
	seed maphash.Seed
	last [1 << 12]atomic.Uint64
}

func (c *documentChanges) of(key string) *atomic.Uint64 {
	return &c.last[maphash.String(c.seed, key)%uint64(len(c.last))]
}

// note must be called before readers see the revision.
func (c *documentChanges) note(r *ChangeRecord) {
	for i := 0; c != nil && i < len(r.Documents); i++ {
		c.of(r.Documents[i].Key).Store(uint64(r.Revision))
	}
}

// DocumentUnchanged reports whether it is certain that a document is the same at a revision
// and at the snapshot's. It does not read the database.
func (sn *Snapshot) DocumentUnchanged(key string, since Revision) bool {
	c := sn.db.documents
	if c == nil || since >= sn.rev || since < c.from {
		return since == sn.rev
	}
	return Revision(c.of(key).Load()) <= since
}
