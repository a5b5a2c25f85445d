package store

import (
	"sync/atomic"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
)

// Keeper implements engine.Keeping; it returns nil without a cache.
func (sn *Snapshot) Keeper() engine.Keeper {
	if sn.db.cache == nil {
		return nil
	}
	return (*keeper)(sn)
}

// keeper is the Keeper of a snapshot.
type keeper Snapshot

var _ engine.ListKeeper = (*keeper)(nil)

// recalls counts the answers and member lists that a snapshot took from the cache.
type recalls struct{ hits, misses, stale, listed atomic.Uint64 }

// Set implements engine.Keeper.
func (k *keeper) Set(resource engine.Object, relation string) (*engine.Set, engine.Mark, error) {
	if err := (*Snapshot)(k).usable(); err != nil {
		return nil, 0, err
	}
	c := k.db.cache
	key := lookupKey{set: setKey{resource, relation}}
	hash := c.hash(key.set)
	v, err := c.set((*Snapshot)(k), hash, &key)
	if v == nil {
		return nil, engine.Mark(hash), err
	}
	return &v.set, engine.Mark(hash), nil
}

// Mark implements engine.Keeper.
func (k *keeper) Mark(subject *engine.Subject) engine.Mark { return k.db.cache.mark(subject) }

// Recall implements engine.Keeper.
func (k *keeper) Recall(r *schema.Relation, id string, subject *engine.Subject, mark engine.Mark) (engine.Kept, bool) {
	a := k.db.cache.answers
	if a == nil || k.closed.Load() {
		return engine.Kept{}, false
	}
	x := a.get(k.rev, &k.recalls, r, id, subject, mark)
	if x == nil {
		return engine.Kept{}, false
	}
	return x.kept, true
}

// Keep implements engine.Keeper.
func (k *keeper) Keep(r *schema.Relation, id string, subject *engine.Subject, mark engine.Mark, answer engine.Kept) {
	if a := k.db.cache.answers; a != nil && !k.closed.Load() {
		a.put(k.rev, r, id, subject, mark, answer)
	}
}

// lists returns the cache of member lists, nil if there is none.
func (k *keeper) lists() *lists {
	if k.closed.Load() {
		return nil
	}
	return k.db.cache.lists
}

// List implements engine.ListKeeper.
func (k *keeper) List(r *schema.Relation, id string, subject *engine.Subject, mark engine.Mark) engine.CachedList {
	t := k.lists()
	if t == nil {
		return nil
	}
	l := t.find(listKey{r, id, subject.Type})
	if l == nil || !t.right(l, k.rev, subject, mark) {
		return nil
	}
	k.recalls.listed.Add(1)
	return l
}

// Walked implements engine.ListKeeper.
func (k *keeper) Walked(r *schema.Relation, id, subjectType string, reads int) bool {
	t := k.lists()
	return t != nil && t.walked(k.rev, listKey{r, id, subjectType}, reads)
}

// KeepList implements engine.ListKeeper.
func (k *keeper) KeepList(r *schema.Relation, id, subjectType string, members engine.List, basis *engine.ListBasis) engine.CachedList {
	if t := k.lists(); t != nil {
		if l := t.put(k.rev, listKey{r, id, subjectType}, members, basis); l != nil {
			return l
		}
	}
	return nil
}

// Listed implements engine.ListKeeper.
func (k *keeper) Listed(r *schema.Relation, id, subjectType string, reads int, failed bool) {
	if t := k.lists(); t != nil {
		t.listed(listKey{r, id, subjectType}, reads, failed)
	}
}
