package accessdiff

import (
	"context"
	"errors"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
)

// An explanation of each row would cost many times as much as the list. A Tracer only reads the
// relationships of the resource, once for all its rows, and checks the groups and parents behind them.

const (
	maxRemembered = 1 << 15 // checks

	// More links than this are indexed by their subjects, once this many rows have searched them.
	maxSearchedLinks = 8
	maxSearches      = 32
)

// Way is a kind of Source.
type Way string

const (
	Direct   Way = "direct"
	Self     Way = "self"
	Group    Way = "group"
	Parent   Way = "parent"
	Wildcard Way = "wildcard"
)

// Source is the last step by which access reaches a resource.
type Source struct {
	Way     Way
	Through engine.Subject // empty for Direct and Self
}

// Tracer finds through what the rows of a list of access come. It is fastest if those of a resource
// follow each other.
type Tracer struct {
	Engine *engine.Engine

	checked  map[setMember]engine.State
	resource engine.Object
	links    map[linkKey]*linkList // of resource
}

type setMember struct {
	set     engine.SetRef
	subject engine.Subject
}

// linkKey names the usersets of a relation, or the objects that an arrow follows.
type linkKey struct {
	relation *schema.Relation
	arrow    *schema.ArrowExpr
	subjects Name
}

type linkList struct {
	all       []tracedLink
	searches  int
	bySubject map[string][]tracedLink // by id, also of the wildcard; nil until it is indexed
}

type tracedLink struct {
	subject engine.Subject
	target  *schema.Relation // nil if an arrow's type lacks it
	held    engine.State
}

// Sources returns one way in which a row's access comes: several sources for an intersection, and
// none if it has no result.
func (t *Tracer) Sources(ctx context.Context, d *Difference) ([]Source, error) {
	switch {
	case d.Before.Err != nil:
		return nil, nil
	case d.Subject.IsWildcard():
		return []Source{{Wildcard, d.Subject}}, nil
	}
	if t.links == nil || t.resource != d.Resource {
		t.resource = d.Resource
		t.links = map[linkKey]*linkList{}
	}
	s := trace{Tracer: t, ctx: ctx, subject: d.Subject}
	found := s.relation(t.Engine.Schema.Relation(d.Resource.Type, d.Permission), d.Before.State)
	return found, s.err
}

// trace is the search for one row. Its methods return nil unless the subject reaches the state want.
type trace struct {
	*Tracer
	ctx     context.Context
	subject engine.Subject
	open    []*schema.Relation // permissions can refer to each other
	err     error
}

// reaches orders the states as denied, conditional, allowed.
func reaches(state, want engine.State) bool { return state == engine.Yes || state == want }

// fail ignores a check without a result. The row has one, so it does not depend on that check.
func (s *trace) fail(err error) {
	_, limited := errors.AsType[*engine.LimitError](err)
	if s.err == nil && err != nil && !limited && !engine.Unanswerable(err) {
		s.err = err
	}
}

func (s *trace) relation(q *schema.Relation, want engine.State) []Source {
	switch {
	case s.subject == engine.Subject{Object: s.resource, Relation: q.Name}:
		return []Source{{Way: Self}}
	case s.err != nil || slices.Contains(s.open, q):
		return nil
	case q.IsPermission():
		s.open = append(s.open, q)
		found := s.expression(q.Expr, want)
		s.open = s.open[:len(s.open)-1]
		return found
	case reaches(s.stored(q, s.subject), want):
		return []Source{{Way: Direct}}
	}
	if found := s.anyLink(linkKey{relation: q}, Group, want); found != nil {
		return found
	}
	if s.subject.Relation == "" && reaches(s.stored(q, s.wildcard()), want) {
		return []Source{{Wildcard, s.wildcard()}}
	}
	return nil
}

func (s *trace) wildcard() engine.Subject { return Name{Type: s.subject.Type}.subject(engine.Wildcard) }

func (s *trace) expression(x schema.Expr, want engine.State) (found []Source) {
	switch x := x.(type) {
	case *schema.Self:
		if s.subject == (engine.Subject{Object: s.resource}) {
			found = []Source{{Way: Self}}
		}
	case *schema.Ref:
		found = s.relation(x.Relation, want)
	case *schema.ArrowExpr:
		if x.All {
			return s.allLinks(linkKey{relation: x.Left, arrow: x}, want)
		}
		found = s.anyLink(linkKey{relation: x.Left, arrow: x}, Parent, want)
	case *schema.Union:
		for i := 0; i < len(x.Of) && found == nil; i++ {
			found = s.expression(x.Of[i], want)
		}
	case *schema.Intersection:
		for _, operand := range x.Of {
			sources := s.expression(operand, want)
			if sources == nil {
				return nil
			}
			found = append(found, slices.DeleteFunc(sources, func(one Source) bool { return slices.Contains(found, one) })...)
		}
	case *schema.Exclusion:
		excluding := engine.Conditional
		if want == engine.Conditional {
			excluding = engine.Yes
		}
		found = s.expression(x.Base, want)
		if found != nil && s.expression(x.Minus, excluding) != nil {
			return nil
		}
	}
	return found
}

// stored returns whether a relationship of the resource holds.
func (s *trace) stored(q *schema.Relation, subject engine.Subject) engine.State {
	allows := func(a *schema.Allowed) bool { return a.Type.Name == subject.Type && a.Wildcard == subject.IsWildcard() }
	if !slices.ContainsFunc(q.Allowed, allows) {
		return engine.No
	}
	trait, exists, err := s.Engine.Reader.Find(s.resource, q.Name, subject)
	s.fail(err)
	if !exists {
		return engine.No
	}
	return s.held(q, subject, trait)
}

func (s *trace) held(q *schema.Relation, subject engine.Subject, t *engine.Trait) engine.State {
	v, defined := traitValue(s.Engine, q, subject, t)
	switch {
	case defined && v == allAllowed:
		return engine.Yes
	case defined && v == allConditional:
		return engine.Conditional
	}
	return engine.No
}

func (s *trace) anyLink(key linkKey, way Way, want engine.State) []Source {
	for _, l := range s.candidates(s.list(key)) {
		if !s.grants(l, s.subject, want) {
			continue
		}
		if s.subject.Relation == "" && s.grants(l, CheckedAs(s.wildcard()), want) {
			return []Source{{Wildcard, s.wildcard()}}
		}
		return []Source{{way, l.subject}}
	}
	return nil
}

func (s *trace) allLinks(key linkKey, want engine.State) (found []Source) {
	for _, l := range s.list(key).all {
		if !s.grants(l, s.subject, want) {
			return nil
		}
		found = append(found, Source{Parent, l.subject})
	}
	return found
}

func (s *trace) grants(l tracedLink, subject engine.Subject, want engine.State) bool {
	if l.target == nil || !reaches(l.held, want) || s.err != nil {
		return false
	}
	key := setMember{engine.SetRef{Object: l.subject.Object, Relation: l.target.Name}, subject}
	state, known := s.checked[key]
	if !known {
		answer, err := s.Engine.Check(s.ctx, l.subject.Object, l.target.Name, subject)
		s.fail(err)
		if err == nil {
			state = answer.State
		}
		if s.checked == nil || len(s.checked) >= maxRemembered {
			s.checked = map[setMember]engine.State{}
		}
		s.checked[key] = state
	}
	return reaches(state, want)
}

// list returns the links of the resource that are in force.
func (s *trace) list(key linkKey) *linkList {
	key.subjects = Name{s.subject.Type, s.subject.Relation}
	list := s.links[key]
	if list != nil {
		return list
	}
	list = &linkList{}
	s.links[key] = list
	for i, kind := range subjectKinds(key.relation) {
		target := key.relation.Allowed[i].Relation
		if key.arrow != nil {
			target = key.arrow.Targets[i]
		}
		isNeeded := target != nil || (key.arrow != nil && key.arrow.All)
		for from, more := "", isNeeded; more && s.err == nil; {
			var page []engine.Entry
			page, more, s.err = s.Engine.Reader.Subjects(s.resource, key.relation.Name, kind.Type, kind.Relation, from)
			for _, entry := range page {
				from = entry.ID
				l := tracedLink{subject: kind.subject(entry.ID), target: target}
				l.held = s.held(key.relation, l.subject, entry.Trait)
				if l.held != engine.No {
					list.all = append(list.all, l)
				}
			}
		}
	}
	return list
}

// candidates returns the links that may lead to the subject. Without the index, a resource with many
// groups would cost a check for each group and row.
func (s *trace) candidates(list *linkList) []tracedLink {
	list.searches++
	if list.searches == maxSearches && len(list.all) > maxSearchedLinks {
		list.bySubject = s.index(list.all)
	}
	if list.bySubject == nil {
		return list.all
	}
	return slices.Concat(list.bySubject[s.subject.ID], list.bySubject[engine.Wildcard])
}

// index returns nil if a lookup fails, or if they have too many results.
func (s *trace) index(links []tracedLink) map[string][]tracedLink {
	bySubject := map[string][]tracedLink{}
	entries := 0
	for _, l := range links {
		for found, err := range s.Engine.LookupSubjects(s.ctx, l.subject.Object, l.target.Name, s.subject.Type, s.subject.Relation, "") {
			s.fail(err)
			entries++
			if err != nil || entries > maxReached {
				return nil
			}
			bySubject[found.ID] = append(bySubject[found.ID], l)
		}
	}
	return bySubject
}
