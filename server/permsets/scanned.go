package permsets

import (
	"context"
	"iter"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
)

// scanned is a snapshot that answers questions about the current object of a scan from
// what the scan has just read. Otherwise a pass over all objects would search the
// database again for each of their relations, and push everything else out of the cache.
//
// It also remembers what the cache cannot have. A follower reads revisions behind the
// newest one, and asks most about the very sets that have changed since. It is for one
// goroutine.
type scanned struct {
	*replica.Snapshot
	namespace store.Namespace
	current   []engine.Relationship // all of one resource, in the order of the index; or none

	sets       map[engine.SetRef]*engine.Set // nil for one that is too large
	remembered int                           // roughly the entries in sets
	objects    pages                         // of relationships whose subjects have no relation
	usersets   *pages                        // of the others; shared by revisions at which these are the same

	changed delta                 // by the current step
	side    int                   // of that step: 0 before it, 1 after it
	unread  map[engine.SetRef]int // the changed sets, with what is left of singleReads
}

const (
	mostRemembered = 200_000 // entries after which all are forgotten
	keyWeight      = 4       // entries that take as much memory as a key
)

// mostScanned is the largest number of relationships of one object that a scan keeps.
const mostScanned = 1000

// Relationships is that of the snapshot, within the namespace.
func (s *scanned) Relationships(ctx context.Context, f store.Filter, after *engine.Relationship) iter.Seq2[engine.Relationship, error] {
	f.Namespace = s.namespace
	return s.Snapshot.Relationships(ctx, f, after)
}

// changesIn returns the changes of a record within the namespace.
func (s *scanned) changesIn(r *store.Record) []store.Change {
	if s.namespace == "" {
		return r.Changes
	}
	return slices.DeleteFunc(slices.Clone(r.Tuples), func(c store.Change) bool {
		return !strings.HasPrefix(c.Relationship.Resource.Type, string(s.namespace))
	})
}

// resources yields the objects of a type that are the resource of a relationship,
// starting with the id first.
func (s *scanned) resources(ctx context.Context, t *schema.Type, first string) iter.Seq2[engine.Object, error] {
	return func(yield func(engine.Object, error) bool) {
		var after *engine.Relationship
		if first != "" {
			after = &engine.Relationship{Resource: engine.Object{Type: t.Name, ID: first}}
		}
		var read []engine.Relationship
		visit := func() bool {
			if len(read) <= mostScanned {
				s.current = read
			}
			more := yield(read[0].Resource, nil)
			s.current, read = nil, read[:0]
			return more
		}
		for r, err := range s.Relationships(ctx, store.Filter{ResourceType: t.Name}, after) {
			if err != nil {
				yield(engine.Object{}, err)
				return
			}
			if len(read) > 0 && read[0].Resource != r.Resource && !visit() {
				return
			}
			if r.Resource.ID >= first && len(read) <= mostScanned {
				read = append(read, r)
			}
		}
		if len(read) > 0 {
			visit()
		}
	}
}

// Keeper implements engine.Keeping.
func (s *scanned) Keeper() engine.Keeper { return s }

// Set implements engine.Keeper.
func (s *scanned) Set(resource engine.Object, relation string) (*engine.Set, engine.Mark, error) {
	if len(s.current) > 0 && s.current[0].Resource == resource {
		return setOf(s.current, relation), 0, nil
	}
	ref := engine.SetRef{Object: resource, Relation: relation}
	set, known := s.sets[ref]
	if known || s.unread[ref] > 0 {
		return set, 0, nil
	}
	if cache := s.Snapshot.Keeper(); cache != nil {
		if set, _, err := cache.Set(resource, relation); set != nil || err != nil {
			return set, 0, err
		}
	}
	var read []engine.Relationship
	for r, err := range s.Relationships(context.Background(), store.Filter{ResourceType: resource.Type, ResourceID: resource.ID, Relation: relation}, nil) {
		if err != nil {
			return nil, 0, err
		}
		if r.Resource != resource || len(read) > mostScanned { // an empty id selects every object
			break
		}
		read = append(read, r)
	}
	if len(read) <= mostScanned {
		set = setOf(read, relation)
	}
	if s.sets == nil || s.remembered > mostRemembered {
		s.sets, s.remembered = map[engine.SetRef]*engine.Set{}, 0
	}
	s.remembered += len(read) + keyWeight
	s.sets[ref] = set
	return set, 0, nil
}

// setOf returns one relation among the sorted relationships of a resource.
func setOf(all []engine.Relationship, relation string) *engine.Set {
	set := &engine.Set{}
	for i := range all {
		r := &all[i]
		if r.Relation != relation {
			continue
		}
		section := set.Section(r.Subject.Type, r.Subject.Relation)
		if section == nil {
			set.Sections = append(set.Sections, engine.Section{Type: r.Subject.Type, Relation: r.Subject.Relation, Whole: true})
			section = &set.Sections[len(set.Sections)-1]
		}
		section.Entries = append(section.Entries, engine.Entry{ID: r.Subject.ID, Trait: r.Trait})
	}
	return set
}

// Mark implements engine.Keeper. Rows use no cached answers, so they need no marks.
func (*scanned) Mark(*engine.Subject) engine.Mark { return 0 }

// Recall implements engine.Keeper.
func (*scanned) Recall(*schema.Relation, string, *engine.Subject, engine.Mark) (engine.Kept, bool) {
	return engine.Kept{}, false
}

// Keep implements engine.Keeper.
func (*scanned) Keep(*schema.Relation, string, *engine.Subject, engine.Mark, engine.Kept) {}
