package backend

import (
	"encoding/json"
	"sync/atomic"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// Sources is the ownership of relations at a revision. The document store.ClaimsKey lists
// the names, so that no write has to scan the sources' documents, which change every round.
type Sources struct {
	Revision store.Revision

	version store.Revision // of the list
	listed  bool           // the list exists, and is not an application's document
	byName  map[string]*source
	owner   map[sourcestate.Kind]string // by stored names, which differ between stores
	owned   []sourcestate.Kind          // of the main schema, in a stable order
}

type source struct {
	id     string
	owns   []sourcestate.Kind // as its rules name them
	store  string             // "" for the main schema
	prefix fgamodel.Prefix    // of the store
	latest atomic.Pointer[sourceAt]
}

// storedKind returns the stored names of a kind in a store, or in the main schema if prefix is "".
func storedKind(prefix fgamodel.Prefix, g sourcestate.Kind) sourcestate.Kind {
	if prefix == "" {
		return g
	}
	stored := prefix.StoredKey(engine.Relationship{
		Resource: engine.Object{Type: g.Type}, Relation: g.Relation, Subject: engine.Subject{Object: engine.Object{Type: g.SubjectType}},
	})
	g.Type = stored.Resource.Type
	g.Relation = stored.Relation
	g.SubjectType = stored.Subject.Type
	return g
}

// InStore returns the source of each owned kind of a store's tuples, by its stored names.
func (o *Sources) InStore(id string) map[sourcestate.Kind]string {
	owners := map[sourcestate.Kind]string{}
	for g, name := range o.owner {
		if o.byName[name].store == id {
			owners[g] = name
		}
	}
	return owners
}

// sourceAt is the document of a source at a revision.
type sourceAt struct {
	*sourcestate.State
	revision store.Revision
}

// Sources returns the ownership at this node's head.
func (s *Backend) Sources() (*Sources, error) {
	known := s.sources.Load()
	head := s.Replica.Head()
	if known != nil && known.Revision == head {
		return known, nil
	} else if head == 0 {
		return &Sources{Revision: 1}, nil // the first revision is empty
	}
	snap, err := s.Replica.AnyClock().SnapshotAt(head)
	if err != nil {
		if s.Replica.Head() > head { // the revision may have expired meanwhile
			return s.Sources()
		}
		return nil, err
	}
	defer snap.Close()
	return s.sourcesAt(snap)
}

func (s *Backend) sourcesAt(snap *replica.Snapshot) (*Sources, error) {
	known := s.sources.Load()
	if known == nil || !snap.DocumentUnchanged(store.ClaimsKey, known.Revision) {
		list, _, err := snap.Document(store.ClaimsKey)
		if err == nil && (known == nil || known.version != list.Version) {
			known, err = readSources(snap, list)
		}
		if err != nil {
			return nil, err
		}
	}
	next := *known
	next.Revision = snap.Revision()
	s.sources.Store(&next)
	return &next, nil
}

// sourceList is the value of the document store.ClaimsKey.
type sourceList struct {
	Names    []string                   `json:"pemba_sources"`
	Prefixes map[string]fgamodel.Prefix `json:"store_prefixes,omitempty"` // by source, if it feeds a store
}

// listedSources has nil for Names if the value is missing or an application's own.
func listedSources(value []byte) sourceList {
	var list sourceList
	if json.Unmarshal(value, &list) != nil {
		return sourceList{}
	}
	return list
}

func readSources(snap *replica.Snapshot, list store.Document) (*Sources, error) {
	all := &Sources{version: list.Version, byName: map[string]*source{}, owner: map[sourcestate.Kind]string{}}
	listed := listedSources(list.Value)
	all.listed = listed.Names != nil
	for _, name := range listed.Names {
		state, err := readSource(snap, name)
		if err != nil {
			return nil, err
		} else if state == nil {
			continue
		}
		prefix := listed.Prefixes[name]
		all.byName[name] = &source{id: state.ID, owns: state.Owns, store: state.Store, prefix: prefix}
		if state.Store == "" {
			all.owned = append(all.owned, state.Owns...)
		}
		for _, g := range state.Owns {
			all.owner[storedKind(prefix, g)] = name
		}
	}
	return all, nil
}

func readSource(snap *replica.Snapshot, name string) (*sourcestate.State, error) {
	doc, ok, err := snap.Document(sourcestate.Key(name))
	if !ok || err != nil {
		return nil, err
	}
	state, err := sourcestate.Parse(doc.Value)
	if err != nil {
		return nil, nil // only a restore can store this; an error would block all writes, including its repair
	}
	return &state, nil
}

// sourceState returns a source's document at the head. Its State is nil for an unknown source.
func (s *Backend) sourceState(name string) (*sourceAt, error) {
	all, err := s.Sources()
	if err != nil {
		return nil, err
	}
	src := all.byName[name]
	if src == nil {
		return &sourceAt{}, nil
	}
	known := src.latest.Load()
	if known != nil && known.revision >= all.Revision {
		return known, nil
	}
	snap, err := s.Replica.AnyClock().SnapshotAt(all.Revision)
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	next := &sourceAt{revision: all.Revision}
	if known != nil && snap.DocumentUnchanged(sourcestate.Key(name), known.revision) {
		next.State = known.State
	} else if next.State, err = readSource(snap, name); err != nil {
		return nil, err
	}
	src.latest.Store(next)
	return next, nil
}
