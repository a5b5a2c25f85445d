package store

import (
	"hash/maphash"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/graph"
)

// GraphSource gives the engine access to the graph index. It is of no use to other callers.
func (sn *Snapshot) GraphSource(reader any) graph.Source {
	if reader != sn || sn.usable() != nil {
		return nil
	}
	return &sn.graph
}

// fromGraph calls read with a row, and reports whether the graph could serve it.
func (sn *Snapshot) fromGraph(d graph.Direction, from engine.Object, kind graph.Kind, read func(*graph.View, graph.Row) error) bool {
	source := sn.graph.ForRow(d, from.ID, kind)
	v := source.View()
	if v == nil {
		return false
	}
	var err error
	fault := graph.Guard(func() {
		if k, ok := v.Kind(kind); ok {
			var row graph.Row
			row.Open(v, d, v.Find(from.Type, from.ID), k)
			err = read(v, row)
		}
	})
	if fault != nil {
		source.Discard(fault)
	}
	source.Count(1)
	return err == nil && source.View() == v
}

// Find implements engine.Reader.
func (sn *Snapshot) Find(resource engine.Object, relation string, subject engine.Subject) (*engine.Trait, bool, error) {
	if err := sn.usable(); err != nil {
		return nil, false, err
	}
	var fields *graph.TraitFields
	var found bool
	kind := graph.Kind{Type: resource.Type, Relation: relation, SubjectType: subject.Type, SubjectRelation: subject.Relation}
	if sn.fromGraph(graph.Down, resource, kind, func(v *graph.View, row graph.Row) (err error) {
		var trait graph.Trait
		trait, found = row.Find(v.Find(subject.Type, subject.ID))
		if found {
			fields, err = trait.Decode()
		}
		return err
	}) {
		return (*engine.Trait)(fields), found, nil
	}
	sn.graph.Missed(1)
	return sn.view.find(resource, relation, subject)
}

// Subjects implements engine.Reader.
func (sn *Snapshot) Subjects(resource engine.Object, relation, subjectType, subjectRelation, after string) ([]engine.Entry, bool, error) {
	return sn.page(graph.Down, resource, graph.Kind{Type: resource.Type, Relation: relation, SubjectType: subjectType, SubjectRelation: subjectRelation}, after, pageSize)
}

// Resources implements engine.Reader.
func (sn *Snapshot) Resources(subject engine.Subject, resourceType, relation, after string) ([]engine.Entry, bool, error) {
	return sn.page(graph.Up, subject.Object, graph.Kind{Type: resourceType, Relation: relation, SubjectType: subject.Type, SubjectRelation: subject.Relation}, after, pageSize)
}

// entriesPerRead is the number of entries that cost as much as a seek.
const entriesPerRead = 16

// page returns the same pages from the graph and from the database.
func (sn *Snapshot) page(d graph.Direction, from engine.Object, kind graph.Kind, after string, limit int) (page []engine.Entry, more bool, err error) {
	if err := sn.usable(); err != nil {
		return nil, false, err
	}
	key := pageKey{d, from.ID, kind, limit}
	hash := key.hash()
	repeated := after == "" && sn.graph.View() != nil && sn.graph.Seen(hash)
	if repeated {
		if c, ok := sn.graph.Cached(hash).(*cachedPage); ok && c.pageKey == key {
			return c.entries, c.more, nil
		}
	}
	if sn.fromGraph(d, from, kind, func(v *graph.View, row graph.Row) (err error) {
		page, more, err = rowPage(v, &row, after, limit)
		return err
	}) {
		if repeated {
			sn.cachePage(hash, &cachedPage{key, page, more})
		}
		return page, more, nil
	}
	var prefix []byte
	if d == graph.Down {
		prefix = sectionPrefix(nil, from, kind.Relation, kind.SubjectType, kind.SubjectRelation)
	} else {
		prefix = holdersPrefix(nil, engine.Subject{Object: from, Relation: kind.SubjectRelation}, kind.Type, kind.Relation)
	}
	page, more, err = built(sn.view.page(prefix, after, limit))
	sn.graph.Missed(1 + len(page)/entriesPerRead)
	return page, more, err
}

type pageKey struct {
	direction graph.Direction
	id        string
	kind      graph.Kind
	limit     int
}

var pageSeed = maphash.MakeSeed()

func (k *pageKey) hash() uint64 {
	return maphash.String(pageSeed, k.id) + 3*maphash.String(pageSeed, k.kind.Relation) + 5*maphash.String(pageSeed, k.kind.SubjectType)
}

// cachedPage is a first page that was read repeatedly, as walks do with shared groups.
type cachedPage struct {
	pageKey
	entries []engine.Entry
	more    bool
}

func (sn *Snapshot) cachePage(hash uint64, c *cachedPage) {
	const entryBytes = 24
	bytes := len(c.id)
	for _, e := range c.entries {
		if e.Trait != nil { // its size is unknown
			return
		}
		bytes += entryBytes + len(e.ID)
	}
	if len(c.entries) > 1 {
		c.id = strings.Clone(c.id)
		sn.graph.Cache(hash, c, int64(bytes))
	}
}

func rowPage(v *graph.View, row *graph.Row, after string, limit int) (page []engine.Entry, more bool, err error) {
	capacity := min(row.MaxLen(), limit)
	size := 0
	if after != "" {
		row.Seek(after)
	}
	for !more && row.Next() {
		fields, err := row.Trait.Decode()
		if err != nil {
			return nil, false, err
		}
		if page == nil {
			page = make([]engine.Entry, 0, capacity)
		}
		for _, n := range row.Nodes {
			more = len(page) == limit
			if more {
				break
			}
			id := v.ID(n)
			page = append(page, engine.Entry{ID: id, Trait: (*engine.Trait)(fields)})
			size += len(id)
		}
	}
	var ids strings.Builder // the page outlives the mapping
	ids.Grow(size)
	for i := range page {
		from := ids.Len()
		ids.WriteString(page[i].ID)
		page[i].ID = ids.String()[from:]
	}
	return page, more, nil
}
