package store

import (
	"bytes"
	"sync/atomic"
	"unique"

	"github.com/pemba-authz/pemba/engine"
)

// A check reads several relations of each object, most of them short or empty, and the seek
// is most of what a read costs. So a small object is read whole, and its snapshot keeps it
// for the next cache misses.

// maxSmallObject counts old and removed versions too, so that churn in one relation cannot
// slow the reads of another. It is below maxDirect, so every section is whole.
const maxSmallObject = 32

// storedObject has the sets of one object at the revision of a snapshot. It is immutable.
type storedObject struct {
	object engine.Object
	small  bool // otherwise sets is empty
	sets   []objectSet
}

type objectSet struct {
	relation string
	set      engine.Set
	traits   int
}

// recentObjects holds the last object of a few types: a walk returns to an object after it
// has visited many of another type.
type recentObjects [4]atomic.Pointer[storedObject]

func (r *recentObjects) slot(typeName string) *atomic.Pointer[storedObject] {
	for i := range r {
		if o := r[i].Load(); o == nil || o.object.Type == typeName {
			return &r[i]
		}
	}
	return &r[len(typeName)%len(r)]
}

// loadSet reads a set that is not in the cache.
func (sn *Snapshot) loadSet(k setKey) (*cached, error) {
	slot := sn.recent.slot(k.resource.Type)
	o := slot.Load()
	if o == nil || o.object != k.resource {
		var err error
		if o, err = sn.view.loadObject(k.resource); err != nil {
			return nil, err
		}
		slot.Store(o)
	}
	if !o.small {
		return sn.view.loadSet(k)
	}
	for i := range o.sets {
		if s := &o.sets[i]; s.relation == k.relation {
			return &cached{set: s.set, traits: s.traits}, nil
		}
	}
	return &cached{}, nil
}

func (v view) loadObject(object engine.Object) (*storedObject, error) {
	prefix := resourcePrefix(make([]byte, 0, 64), object)
	s, err := v.scanVersions(prefix)
	if err != nil {
		return nil, err
	}
	defer s.close()
	s.seek(nil)
	return v.readObject(s, object, prefix, len(prefix))
}

// readObject reads the keys with a prefix from a scan of versions. After the object, which takes
// skip bytes, the keys of both tables have the same form.
func (v view) readObject(s *scan, object engine.Object, prefix []byte, skip int) (*storedObject, error) {
	o := &storedObject{object: object, small: true}
	b := entriesBuilder{ids: make([]byte, 0, 256), ends: make([]int, 0, maxSmallObject)}
	previous, section := make([]byte, 0, 128), make([]byte, 0, 64)
	for n := 0; s.valid() && bytes.HasPrefix(s.key(), prefix); s.next() {
		if n++; n > maxSmallObject {
			return &storedObject{object: object}, v.fault()
		}
		rest := s.key()[skip:]
		older := bytes.Equal(rest, previous)
		if previous = append(previous[:0], rest...); older || s.removed() {
			continue
		}
		if len(section) == 0 || !bytes.HasPrefix(rest, section) {
			o.endSection(&b)
			id, err := o.beginSection(rest)
			if err != nil {
				return nil, err
			}
			section = append(section[:0], rest[:len(rest)-len(id)]...)
		}
		if err := b.add(rest[len(section):], s); err != nil {
			return nil, err
		}
	}
	o.endSection(&b)
	return o, v.fault()
}

// beginSection takes a key without its resource, and returns the subject's id.
func (o *storedObject) beginSection(key []byte) (id []byte, err error) {
	end := indexSeparator(key)
	if end < 0 {
		return nil, errKey
	}
	subjectType, subjectRelation, id, err := splitSection(key[end+1:])
	if len(o.sets) == 0 || o.sets[len(o.sets)-1].relation != string(key[:end]) {
		o.sets = append(o.sets, objectSet{relation: string(key[:end])})
	}
	set := &o.sets[len(o.sets)-1].set
	set.Sections = append(set.Sections, newSection(subjectType, subjectRelation))
	return id, err
}

func (o *storedObject) endSection(b *entriesBuilder) {
	if len(o.sets) == 0 {
		return
	}
	last := &o.sets[len(o.sets)-1]
	section := &last.set.Sections[len(last.set.Sections)-1]
	section.Whole, section.Entries, last.traits = true, b.build(), last.traits+b.weight
	*b = entriesBuilder{ids: b.ids[:0], ends: b.ends[:0]}
}

// newSection shares the names between sets, which keeps them in the processor's cache.
func newSection(subjectType, relation []byte) engine.Section {
	return engine.Section{Type: unique.Make(string(subjectType)).Value(), Relation: unique.Make(string(relation)).Value()}
}
