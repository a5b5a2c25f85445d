package gain

import (
	"slices"
	"sync"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/accessdiff"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// Rules is what the main schema, or all models of a store, say about restrictions. It is safe for
// concurrent use.
type Rules struct {
	Schemas []*schema.Schema

	restrictions map[effect.Kind]bool // deleting one of these can give access
	links        func() effect.Links
	models       func() []model
}

// model is the analysis of one schema.
type model struct {
	schema *schema.Schema
	links  map[string][]effect.Kind // by the type of their subjects

	// To gain a ban is to lose access, so it is not compared. One that is undeclared is, if a delete can give it.
	compared []accessdiff.Name
	gaining  grants // can give one of compared
	granting grants // can give a permission that is not only subtracted

	// access also lacks what both grants and bans, because the membership of a banned team is the ban itself.
	access     []accessdiff.Name
	undeclared []accessdiff.Name // see bans.go
}

// grants are the kinds that can give some permissions.
type grants struct {
	kinds map[effect.Kind]bool
	links map[string][]effect.Kind // by the type of their subjects
}

// grantsExcept returns the grants of all that applications may check, except for some permissions.
func grantsExcept(s *schema.Schema, except []string) grants {
	analysis := effect.Model{Schemas: []*schema.Schema{s}, Suspended: except}
	g := grants{kinds: analysis.Granting(), links: map[string][]effect.Kind{}}
	for _, k := range analysis.Links().Kinds {
		if g.kinds[k] {
			g.links[k.SubjectType] = append(g.links[k.SubjectType], k)
		}
	}
	return g
}

func newModel(s *schema.Schema) model {
	m := model{schema: s, links: map[string][]effect.Kind{}}
	bans := effect.Bans(s)
	undeclared := UndeclaredBans(s)
	subtracted := effect.Subtracted(s)
	analysis := effect.Model{Schemas: []*schema.Schema{s}}
	var allBans, uncompared []string
	for _, r := range analysis.Roots() {
		name := accessdiff.Name{Type: r.Type.Name, Relation: r.Name}
		if bans[r] {
			allBans = append(allBans, r.String())
		}
		if !bans[r] || (undeclared[r] && effect.CanRevoke(r)) {
			m.compared = append(m.compared, name)
		} else {
			uncompared = append(uncompared, r.String())
		}
		if undeclared[r] {
			m.undeclared = append(m.undeclared, name)
		}
		if !subtracted[r] {
			m.access = append(m.access, name)
		}
	}
	m.granting = grantsExcept(s, allBans)
	m.gaining = m.granting
	if len(uncompared) < len(allBans) {
		m.gaining = grantsExcept(s, uncompared)
	}
	for _, k := range analysis.Links().Kinds {
		m.links[k.SubjectType] = append(m.links[k.SubjectType], k)
	}
	return m
}

func (m *model) hasAccess(typeName string) bool { return hasType(m.access, typeName) }

func hasType(names []accessdiff.Name, typeName string) bool {
	return slices.ContainsFunc(names, func(n accessdiff.Name) bool { return n.Type == typeName })
}

// NewRules analyzes schemas.
func NewRules(schemas ...*schema.Schema) *Rules {
	m := effect.Model{Schemas: schemas}
	models := func() (all []model) {
		for _, s := range schemas {
			all = append(all, newModel(s))
		}
		return all
	}
	return &Rules{Schemas: schemas, restrictions: m.Excluding(), links: sync.OnceValue(m.Links), models: sync.OnceValue(models)}
}

// grants reports whether a relationship of this kind can give access.
func (r *Rules) grants(relationship *engine.Relationship) bool {
	return slices.ContainsFunc(r.models(), func(m model) bool { return m.granting.kinds[effect.KindOf(relationship)] })
}

// Restricts reports whether deleting a relationship of this kind can give access.
func (r *Rules) Restricts(relationship *engine.Relationship) bool {
	return r.restrictions[effect.KindOf(relationship)]
}

// MayLift reports whether filters can match a restriction that they do not name. A filter names
// the restrictions of its relation, except for links to a parent, which are no bans themselves.
func (r *Rules) MayLift(filters []store.Filter) bool {
	for k := range r.restrictions {
		for _, f := range filters {
			if selects(&f, k) && (f.Relation == "" || r.leadsToParent(k)) {
				return true
			}
		}
	}
	return false
}

// AddsRestriction reports whether filters can match a restriction that is none under earlier rules.
func (r *Rules) AddsRestriction(earlier *Rules, filters []store.Filter) bool {
	for k := range r.restrictions {
		if !earlier.restrictions[k] && slices.ContainsFunc(filters, func(f store.Filter) bool { return selects(&f, k) }) {
			return true
		}
	}
	return false
}

// maxRestricting bounds the result of Restricting, which a transaction carries.
const maxRestricting = 256

// Restricting returns filters that match all restrictions that these match, and little else.
func (r *Rules) Restricting(filters []store.Filter) (narrow []store.Filter) {
	for _, f := range filters {
		for k := range r.restrictions {
			if selects(&f, k) {
				one := f
				one.ResourceType = k.Type
				one.Relation = k.Relation
				narrow = append(narrow, one)
			}
		}
		if len(narrow) > maxRestricting {
			return filters
		}
	}
	return narrow
}

func selects(f *store.Filter, k effect.Kind) bool {
	allows := func(wanted, actual string) bool { return wanted == "" || wanted == actual }
	if !allows(f.ResourceType, k.Type) || !allows(f.Relation, k.Relation) {
		return false
	}
	return f.Subject == nil || allows(f.Subject.Type, k.SubjectType)
}

func (r *Rules) isLink(k effect.Kind) bool { return r.links().Bit(k) != 0 }

func (r *Rules) leadsToParent(k effect.Kind) bool { return k.SubjectRelation == "" && r.isLink(k) }

// isPerson reports whether an object can be banned itself, as opposed to passing on a ban, as a
// group or a folder does.
func (r *Rules) isPerson(o engine.Object) bool {
	if o.ID == "" || o.ID == engine.Wildcard {
		return false
	}
	for k := range r.restrictions {
		if k.SubjectType == o.Type && !r.isLink(k) {
			return true
		}
	}
	return false
}

// subjectOf returns the one object to which all filters are confined, if one of them has it as its subject.
func subjectOf(filters []store.Filter) engine.Object {
	i := slices.IndexFunc(filters, func(f store.Filter) bool { return f.Subject != nil })
	if i < 0 {
		return engine.Object{}
	}
	o := engine.Object{Type: filters[i].Subject.Type, ID: filters[i].Subject.ID}
	for _, f := range filters {
		asResource := f.ResourceType == o.Type && f.ResourceID == o.ID
		asSubject := f.Subject != nil && f.Subject.Type == o.Type && f.Subject.ID == o.ID
		if !asResource && !asSubject {
			return engine.Object{}
		}
	}
	return o
}

// namesPair reports whether filters select only what one subject has on one resource, under any relation.
func namesPair(filters []store.Filter) bool {
	return len(filters) == 1 && filters[0].ResourceID != "" && filters[0].Relation == "" && filters[0].Subject != nil
}

// erases reports whether filters match every relationship of an object, as resource and as subject.
func erases(filters []store.Filter, o engine.Object) bool {
	asResource := func(f store.Filter) bool {
		return f == store.Filter{Namespace: f.Namespace, ResourceType: o.Type, ResourceID: o.ID}
	}
	asSubject := func(f store.Filter) bool {
		onlySubject := f == store.Filter{Namespace: f.Namespace, Subject: f.Subject}
		return onlySubject && f.Subject != nil && *f.Subject == store.SubjectFilter{Type: o.Type, ID: o.ID}
	}
	return slices.ContainsFunc(filters, asResource) && slices.ContainsFunc(filters, asSubject)
}

func (r *Rules) usesSelf(typeName string) bool {
	return slices.ContainsFunc(r.Schemas, func(s *schema.Schema) bool {
		t := s.Type(typeName)
		return t != nil && effect.UsesSelf(t)
	})
}
