package undo

import (
	"strings"

	"github.com/pemba-authz/pemba/internal/change/cascade"
	"github.com/pemba-authz/pemba/internal/protocol/attribution"
	"github.com/pemba-authz/pemba/internal/store"
)

// Record is a revision as the main schema or one store sees it.
type Record struct {
	*store.RecordReader
	Metadata  map[string]any
	Documents int // that callers can read; 0 in a store

	changes, tuples, documents bool // whether it has any
	hidden                     bool // from the caller's key

	deleted *[]store.Deletion // nil until they are read
	by      *author           // likewise
}

// NewRecord describes a revision within a namespace. For a store, r.Schema must report a new
// model. The caller checks r.Err.
func NewRecord(r *store.RecordReader, in store.Namespace) *Record {
	out := &Record{RecordReader: r, changes: r.Has(store.Select(store.Filter{Namespace: in}))}
	if in == "" || r.Schema || out.changes {
		out.Metadata = r.Metadata()
	}
	if in == "" {
		out.tuples = r.Has(store.AllTuples)
		for d := range r.Documents("") {
			out.documents = true
			if d.Class == store.ClassOpen && !strings.HasPrefix(d.Key, cascade.JournalPrefix) {
				out.Documents++
			}
		}
	}
	return out
}

// deletions is Deletions, which it reads only once.
func (r *Record) deletions() []store.Deletion {
	if r.deleted == nil {
		r.deleted = new(r.Deletions())
	}
	return *r.deleted
}

// author is the caller that wrote a revision, and the person whom it named.
type author struct{ actor, onBehalfOf string }

func authorOf(r *store.RecordReader) author {
	return author{actor: r.Actor, onBehalfOf: attribution.FromMetadata(r.Metadata()).OnBehalfOf}
}

// author is authorOf, which it reads only once.
func (r *Record) author() author {
	if r.by == nil {
		r.by = new(authorOf(r.RecordReader))
	}
	return *r.by
}
