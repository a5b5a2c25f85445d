package openfga

import (
	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/graph"
	"github.com/pemba-authz/pemba/internal/replica"
)

// Reader has the tuples of one store, under the names of a shared model.
type Reader struct {
	snap     *replica.Snapshot // not embedded, because its methods take stored names
	prefixes graph.Prefixes
	source   graph.Source
}

// Reader returns the tuples of the store, for an engine.
func (v *View) Reader() *Reader {
	prefixes := v.prefixes()
	return &Reader{v.snap, prefixes, graph.WithPrefixes(graph.SourceOf(v.snap), prefixes)}
}

func (k *knownStore) prefixes() graph.Prefixes {
	return graph.Prefixes{Schema: string(SharedPrefix), Stored: string(k.prefix)}
}

// storedNames returns a relationship of a shared model as it is stored.
func (k *knownStore) storedNames(r engine.Relationship) engine.Relationship {
	r.Resource.Type = k.prefixes().StoredType(r.Resource.Type)
	r.Subject.Type = k.prefixes().StoredType(r.Subject.Type)
	return r
}

// sharedType returns the name of a stored type in a shared model, or "" for "".
func (k *knownStore) sharedType(stored string) string {
	if stored == "" {
		return ""
	}
	return string(SharedPrefix) + k.prefix.Type(stored)
}

// GraphSource implements graph.Provider.
func (r *Reader) GraphSource(any) graph.Source { return r.source }

// Find implements engine.Reader.
func (r *Reader) Find(resource engine.Object, relation string, subject engine.Subject) (*engine.Trait, bool, error) {
	resource.Type = r.prefixes.StoredType(resource.Type)
	subject.Type = r.prefixes.StoredType(subject.Type)
	return r.snap.Find(resource, relation, subject)
}

// Subjects implements engine.Reader.
func (r *Reader) Subjects(resource engine.Object, relation, subjectType, subjectRelation, after string) ([]engine.Entry, bool, error) {
	resource.Type = r.prefixes.StoredType(resource.Type)
	return r.snap.Subjects(resource, relation, r.prefixes.StoredType(subjectType), subjectRelation, after)
}

// Resources implements engine.Reader.
func (r *Reader) Resources(subject engine.Subject, resourceType, relation, after string) ([]engine.Entry, bool, error) {
	subject.Type = r.prefixes.StoredType(subject.Type)
	return r.snap.Resources(subject, r.prefixes.StoredType(resourceType), relation, after)
}

// IDs implements engine.Enumerator.
func (r *Reader) IDs(objectType string, asSubject bool, after string, limit int) ([]string, error) {
	return r.snap.IDs(r.prefixes.StoredType(objectType), asSubject, after, limit)
}
