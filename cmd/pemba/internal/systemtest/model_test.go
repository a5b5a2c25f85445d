package systemtest

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// model is everything that a store must contain at one revision.
type model struct {
	shape         shape
	relationships map[string]engine.Relationship // by key, including expired ones and the portal's
	documents     map[string]string
	stores        map[string][]string // the sorted tuples, by id
	companies     map[string]string   // the name, by id
	counter       bool                // memberCounter is registered
}

func newModel() model {
	return model{
		shape:         shape{reader: "reader"},
		relationships: map[string]engine.Relationship{},
		documents:     map[string]string{},
		stores:        map[string][]string{},
		companies:     map[string]string{},
	}
}

func (m model) clone() model {
	m.relationships = maps.Clone(m.relationships)
	m.documents = maps.Clone(m.documents)
	m.stores = maps.Clone(m.stores) // their slices are never changed in place
	m.companies = maps.Clone(m.companies)
	return m
}

// shape selects one of the schemas.
type shape struct {
	rule    int    // index into rules
	reader  string // the name of a relation, which renames change
	auditor bool   // the relation file#auditor exists
}

// rules define file#view. Their parameter is shape.reader.
var rules = []string{
	"(%s + folder->view) - banned",
	"(%s + folder->view) & tenant->member",
	"(%s + folder->view) - banned - tenant->banned",
	"(%s - banned) + folder->view",
}

func (s shape) schema() string {
	auditor := ""
	if s.auditor {
		auditor = "relation auditor: person"
	}
	return fmt.Sprintf(`caveat senior(level int) { level > 3 }
definition person {}
definition team {
	relation member: person | team#member
}
definition tenant {
	relation member: person | team#member
	relation banned: person | team#member
}
definition folder {
	relation parent: folder
	relation viewer: person | person:* | team#member | person with senior
	permission view = viewer + parent->view
}
definition file {
	relation folder: folder
	relation tenant: tenant
	relation %s: person | team#member | person with senior | person with expiration
	relation banned: person | person with expiration
	%s
	permission view = %s
}
`, s.reader, auditor, fmt.Sprintf(rules[s.rule], s.reader))
}

const schemaHeader = "use expiration\n"

// isOwnType reports whether a type is one of shape.schema, rather than the portal's.
func isOwnType(name string) bool {
	return slices.Contains([]string{"person", "team", "tenant", "folder", "file"}, name)
}

func (m model) put(r engine.Relationship) { m.relationships[r.Key().String()] = r }

func (m model) remove(r engine.Relationship) { delete(m.relationships, r.Key().String()) }

func (m model) removeAll(selects func(engine.Relationship) bool) {
	maps.DeleteFunc(m.relationships, func(_ string, r engine.Relationship) bool { return selects(r) })
}

// alive returns the relationships that match a filter, nil for all, and have not expired.
func (m model) alive(f *v1.RelationshipFilter, now time.Time) []engine.Relationship {
	var found []engine.Relationship
	for _, key := range slices.Sorted(maps.Keys(m.relationships)) {
		r := m.relationships[key]
		if matches(f, r) && (r.Trait == nil || r.Trait.Expires.IsZero() || now.Before(r.Trait.Expires)) {
			found = append(found, r)
		}
	}
	return found
}

func matches(f *v1.RelationshipFilter, r engine.Relationship) bool {
	equal := func(want, have string) bool { return want == "" || want == have }
	subject := f.GetOptionalSubjectFilter()
	return equal(f.GetResourceType(), r.Resource.Type) &&
		equal(f.GetOptionalResourceId(), r.Resource.ID) &&
		strings.HasPrefix(r.Resource.ID, f.GetOptionalResourceIdPrefix()) &&
		equal(f.GetOptionalRelation(), r.Relation) &&
		equal(subject.GetSubjectType(), r.Subject.Type) &&
		equal(subject.GetOptionalSubjectId(), r.Subject.ID)
}

// reference answers checks without any of the product's evaluators.
func (m model) reference(now time.Time) *enginetest.Reference {
	file, faults := syntax.Parse(schemaHeader + m.shape.schema())
	if len(faults) > 0 {
		failf("the model's schema: %v", faults)
	}
	own := slices.DeleteFunc(m.alive(nil, now), func(r engine.Relationship) bool { return !isOwnType(r.Resource.Type) })
	return must(enginetest.NewReference(file, own, nil, now))
}

func texts(relationships []engine.Relationship) []string {
	all := make([]string, len(relationships))
	for i, r := range relationships {
		all[i] = r.String()
	}
	return all
}
