// Package cascade finds the objects that belong to an object, and their relationships.
//
// An object is reached if a parent relation leads from it to the root, or to another reached
// object. It is kept if it also has a parent that is not reached, or is kept. The root and all other
// reached objects are deleted, so objects that only belong to each other in a cycle are too.
// An expired relationship names no parent. Objects can also be reached from an owner: see owned.go.
package cascade

import (
	"cmp"
	"errors"
	"iter"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/lib/spool"
	"github.com/pemba-authz/pemba/schema"
)

const maxExamples = 100

// Config describes a cascade at one revision.
type Config struct {
	Schemas []*schema.Schema // the main schema, or all models of a store
	Reader  engine.Reader
	Now     time.Time
	Root    engine.Object
	Parents []*schema.Relation
	Owning  []*schema.Relation // their subjects belong to their resource

	// Spares reports whether a relationship of the root belongs to another owner, and stays.
	Spares func(*engine.Relationship) bool

	// Member, unless it is nil, limits what is deleted to one subject's relationships. See member.go.
	Member *Member

	// Scan, unless it is nil, yields the relationships that have an object as their resource or subject.
	// Otherwise the schemas must allow all that is stored, which the models of a store need not.
	Scan func(o engine.Object, asSubject bool) iter.Seq2[engine.Relationship, error]

	Scratch spool.Config
	Pause   func() error
}

// Set has the objects of a cascade. It takes a few bytes of memory for each, besides Scratch.
// After a failure its results are arbitrary, so the caller must check Err before it acts on one.
type Set struct {
	Config
	Kept   map[string]uint64     // by type
	KeptBy []engine.Relationship // the parents of the first kept objects

	Shared   map[string]uint64     // the objects that are kept because of owned.go, by type
	SharedBy []engine.Relationship // a reference to each of the first
	Owned    map[string]uint64     // the objects of the set that an owner has led to, by type

	// Unlinked counts the deleted objects that only the journal leads to. Each sets it.
	Unlinked uint64

	journal spool.Dictionary // until Find
	listed  []journalEntry   // by number in the journal

	reached   spool.Dictionary // the root, those of the journal, and then the others
	journaled int
	states    []state // one for each of reached

	keeps func(*engine.Relationship) bool // see Keep; may be nil

	all, parents, owning kinds
	links                func() []effect.Kind
	toTenants            func() kinds
	err                  error

	watch watch
}

// state is what the set knows of a reached object.
type state struct {
	fate    fate
	owned   bool // an owner has led to it
	watched bool // see watch.go
}

// fate says whether an object survives, and why. Only listShared tells the last two from kept.
type fate uint8

const (
	deleted fate = iota
	kept         // it has a surviving parent
	shared       // see owned.go
	beyond       // only a shared object leads to it
)

// kinds lists the kinds of relationships by the type at either end.
type kinds struct{ byResource, bySubject map[string][]effect.Kind }

func kindsOf(relations []*schema.Relation) kinds {
	all := kinds{map[string][]effect.Kind{}, map[string][]effect.Kind{}}
	for _, r := range relations {
		for _, a := range r.Allowed {
			k := effect.AllowedKind(r, a)
			k.Wildcard = false // a Reader lists it with the other subjects
			if !slices.Contains(all.byResource[k.Type], k) {
				all.byResource[k.Type] = append(all.byResource[k.Type], k)
				all.bySubject[k.SubjectType] = append(all.bySubject[k.SubjectType], k)
			}
		}
	}
	return all
}

// New returns a set with only the root. Call Resume and Changed if there is a journal, then Find, and Close.
func New(c Config) *Set {
	var relations []*schema.Relation
	for _, one := range c.Schemas {
		relations = append(relations, one.Relations()...)
	}
	s := &Set{
		Config: c, Kept: map[string]uint64{}, Shared: map[string]uint64{}, Owned: map[string]uint64{},
		all: kindsOf(relations), parents: kindsOf(c.Parents), owning: kindsOf(c.Owning),
	}
	s.links = sync.OnceValue(s.linkKinds)
	s.toTenants = sync.OnceValue(s.kindsToTenants)
	s.journal.Config = c.Scratch
	s.reached.Config = c.Scratch
	s.reach(c.Root.String(), false)
	return s
}

// reach adds an object, unless it was reached before.
func (s *Set) reach(o string, owned bool) {
	n := int(s.reached.Add(o))
	for len(s.states) <= n {
		s.states = append(s.states, state{})
	}
	s.states[n].owned = s.states[n].owned || owned
}

// Keep exempts some relationships from the delete. Their objects stay in the set.
func (s *Set) Keep(keeps func(*engine.Relationship) bool) { s.keeps = keeps }

// Err returns the first failure.
func (s *Set) Err() error { return cmp.Or(s.err, s.journal.Err(), s.reached.Err()) }

// Close removes the temporary files.
func (s *Set) Close() {
	_ = errors.Join(s.journal.Close(), s.reached.Close()) // their content is no longer needed
}

func (s *Set) object(n int) engine.Object { return parseObject(s.reached.At(uint32(n))) }

// deletedObjects yields the root and the objects that are deleted with it, with their numbers.
func (s *Set) deletedObjects(yield func(uint32, engine.Object) bool) {
	for n := 0; n < len(s.states) && s.Err() == nil; n++ {
		if s.states[n].fate == deleted && !yield(uint32(n), s.object(n)) {
			return
		}
	}
}

// parseObject splits at the last colon, because the stored types of a store have one, and no id does.
func parseObject(text string) engine.Object {
	colon := strings.LastIndexByte(text, ':')
	if colon < 0 { // the set has failed
		return engine.Object{}
	}
	return engine.Object{Type: text[:colon], ID: text[colon+1:]}
}

// Find reaches all objects, and decides which are kept.
func (s *Set) Find() error {
	s.reachJournal()
	for n := 0; n < s.reached.Len() && s.Err() == nil; n++ {
		o := s.object(n)
		s.eachChild(o, func(child engine.Object) { s.reach(child.String(), false) })
		s.eachOwned(o, func(owned engine.Object) { s.reach(owned.String(), true) })
	}
	for n := 1; n < len(s.states) && s.Err() == nil; n++ {
		for link := range s.fromObject(s.parents, s.object(n)) {
			s.keep(link)
		}
		if len(s.Owning) > 0 && s.states[n].fate == deleted {
			if reference, isShared := s.sharing(uint32(n)); isShared {
				s.keep(reference)
			}
		}
	}
	if len(s.Owning) > 0 && len(s.Kept) > 0 {
		s.listShared()
	}
	for n, state := range s.states {
		if state.fate == deleted && s.isOwned(uint32(n)) {
			s.Owned[s.object(n).Type]++
		}
	}
	return s.Err()
}

// eachChild visits the objects that name an object as their parent.
func (s *Set) eachChild(o engine.Object, visit func(engine.Object)) {
	for link := range s.toObject(s.parents, o) {
		if link.Trait.Alive(s.Now) {
			visit(link.Resource)
		}
	}
}

// keep keeps the object that a relationship rescues, if any, and then all that this one rescues.
func (s *Set) keep(first engine.Relationship) {
	var todo []uint32
	add := func(link engine.Relationship) {
		o, isRescued := s.Rescued(&link)
		if !isRescued {
			return
		}
		n, _ := s.reached.Find(o.String())
		s.states[n].fate = kept
		s.Kept[o.Type]++
		s.KeptBy = withExample(s.KeptBy, link)
		todo = append(todo, n)
	}
	add(first)
	for ; len(todo) > 0; todo = todo[1:] {
		o := s.object(int(todo[0]))
		for link := range s.toObject(s.parents, o) {
			add(link)
		}
		if len(s.Owning) > 0 && o.Type == s.Root.Type {
			for r := range s.toObject(s.all, o) {
				add(r)
			}
		}
		if len(s.Owning) > 0 {
			for r := range s.fromObject(s.all, o) {
				add(r)
			}
		}
	}
}

// Rescued returns the object that a relationship makes survive, although it would be deleted: the resource,
// which gets a surviving parent, or either end, which is shared.
func (s *Set) Rescued(r *engine.Relationship) (_ engine.Object, isRescued bool) {
	if s.NamesParent(r) && r.Trait.Alive(s.Now) && r.Resource != s.Root && !s.Has(r.Subject.Object) && s.Has(r.Resource) {
		return r.Resource, true
	}
	if s.hasOwned(r.Resource) && s.namesOtherTenant(r) {
		return r.Resource, true
	}
	return r.Subject.Object, s.shares(r)
}

// NamesParent reports whether a relationship is a link of the cascade.
func (s *Set) NamesParent(r *engine.Relationship) bool {
	return slices.ContainsFunc(s.parents.byResource[r.Resource.Type], func(k effect.Kind) bool { return k.Relation == r.Relation })
}

// Has reports whether an object is deleted.
func (s *Set) Has(o engine.Object) bool {
	if s.parents.byResource[o.Type] == nil && s.owning.bySubject[o.Type] == nil {
		return o == s.Root
	}
	n, reached := s.reached.Find(o.String())
	return reached && s.states[n].fate == deleted
}

// Deletes reports whether a relationship is deleted.
func (s *Set) Deletes(r engine.Relationship) bool {
	if s.Member != nil {
		return s.Member.selects(&r) && s.Has(r.Resource) && !s.IsOwnedMember(r.Resource) && !s.isKept(&r)
	}
	// A reference from outside to an owned object of the set has expired, and may be another tenant's.
	return (s.Has(r.Resource) || (s.Has(r.Subject.Object) && !s.hasOwned(r.Subject.Object))) && !s.spares(&r)
}

func (s *Set) spares(r *engine.Relationship) bool {
	namesRoot := r.Resource == s.Root || r.Subject.Object == s.Root
	return (namesRoot && s.Spares(r)) || s.isKept(r)
}

func (s *Set) isKept(r *engine.Relationship) bool { return s.keeps != nil && s.keeps(r) }

// Each calls visit once for every deleted relationship, and counts by type the deleted objects
// that have any. own is false if the relationship's resource survives.
func (s *Set) Each(visit func(r engine.Relationship, own bool) error) (map[string]uint64, error) {
	if s.Member != nil {
		return nil, s.eachOfMember(visit)
	}
	objects := map[string]uint64{}
	s.Unlinked = 0
	for n, o := range s.deletedObjects {
		exists := false
		linked := n == 0
		for _, own := range []bool{true, false} {
			for r := range s.ofObject(o, !own) {
				if s.spares(&r) || (!own && s.isOwned(n) && !s.Has(r.Resource)) {
					continue
				}
				exists = true
				isLink := (own && s.NamesParent(&r)) || (!own && s.NamesOwned(&r))
				linked = linked || (isLink && r.Trait.Alive(s.Now))
				if !own && s.Has(r.Resource) {
					continue
				}
				if err := visit(r, own); err != nil {
					return nil, err
				}
			}
		}
		if exists {
			objects[o.Type]++
		}
		if exists && !linked {
			s.Unlinked++
		}
	}
	return objects, s.Err()
}

// Descendants yields the deleted objects other than the root, and whether each can lose relationships
// of other objects as their subject. An owned one cannot: they would have shared it.
func (s *Set) Descendants(yield func(o engine.Object, subject bool) bool) {
	for n, o := range s.deletedObjects {
		isSubject := s.all.bySubject[o.Type] != nil && !s.isOwned(n)
		if n > 0 && !yield(o, isSubject) {
			return
		}
	}
}

var errStopped = errors.New("the caller has stopped the iteration")

// Relationships yields those of Each, with their traits. An error ends the sequence.
func (s *Set) Relationships(yield func(engine.Relationship, error) bool) {
	_, err := s.Each(func(r engine.Relationship, _ bool) error {
		if !yield(r, nil) {
			return errStopped
		}
		return nil
	})
	if err != nil && err != errStopped {
		yield(engine.Relationship{}, err)
	}
}

// ofObject yields all relationships that have an object as their resource or subject.
func (s *Set) ofObject(o engine.Object, asSubject bool) iter.Seq[engine.Relationship] {
	switch {
	case s.Scan != nil:
		return s.scan(o, asSubject)
	case asSubject:
		return s.toObject(s.all, o)
	}
	return s.fromObject(s.all, o)
}

func (s *Set) scan(o engine.Object, asSubject bool) iter.Seq[engine.Relationship] {
	return func(yield func(engine.Relationship) bool) {
		s.err = cmp.Or(s.err, s.Pause())
		if s.Err() != nil {
			return
		}
		for r, err := range s.Scan(o, asSubject) {
			s.err = cmp.Or(s.err, err)
			if s.err != nil || !yield(r) {
				return
			}
		}
	}
}

func (s *Set) fromObject(of kinds, o engine.Object) iter.Seq[engine.Relationship] {
	return s.read(of.byResource[o.Type], o.ID, "")
}

func (s *Set) toObject(of kinds, o engine.Object) iter.Seq[engine.Relationship] {
	return s.read(of.bySubject[o.Type], "", o.ID)
}

// read yields the relationships of some kinds, given the id at one of their ends.
func (s *Set) read(of []effect.Kind, resource, subject string) iter.Seq[engine.Relationship] {
	return func(yield func(engine.Relationship) bool) {
		s.err = cmp.Or(s.err, s.Pause())
		for _, k := range of {
			r := engine.Relationship{
				Resource: engine.Object{Type: k.Type, ID: resource}, Relation: k.Relation,
				Subject: engine.Subject{Object: engine.Object{Type: k.SubjectType, ID: subject}, Relation: k.SubjectRelation},
			}
			for more := true; more && s.Err() == nil; {
				var page []engine.Entry
				if subject == "" {
					page, more, s.err = s.Reader.Subjects(r.Resource, k.Relation, k.SubjectType, k.SubjectRelation, r.Subject.ID)
				} else {
					page, more, s.err = s.Reader.Resources(r.Subject, k.Type, k.Relation, r.Resource.ID)
				}
				for _, e := range page {
					r.Resource.ID = cmp.Or(resource, e.ID)
					r.Subject.ID = cmp.Or(subject, e.ID)
					r.Trait = e.Trait
					if !yield(r) {
						return
					}
				}
			}
		}
	}
}
