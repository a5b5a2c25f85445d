package spicedb_test

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/types/known/structpb"
)

// peerSchemas have exclusions that deletes lift in different ways.
var peerSchemas = []peerSchema{
	{ // a team is granted in one place, and banned in another
		"user": {},
		"team": {relations: map[string][]string{"member": {"user", "team#member"}}},
		"document": {
			relations: map[string][]string{
				"viewer": {"user", "user:*", "team#member", "user with " + peerCaveat},
				"banned": {"user", "team#member"},
			},
			permissions: map[string]string{"view": "viewer - banned"},
		},
	},
	{ // bans are inherited, and have exceptions
		"user": {},
		"team": {
			relations:   map[string][]string{"member": {"user", "team#member"}, "suspended": {"user"}},
			permissions: map[string]string{"active": "member - suspended"},
		},
		"folder": {
			relations:   map[string][]string{"viewer": {"user", "team#active"}, "banned": {"user", "team#member"}, "pardoned": {"user"}},
			permissions: map[string]string{"denied": "banned - pardoned", "view": "viewer - denied"},
		},
		"document": {
			relations: map[string][]string{
				"parent": {"folder"},
				"viewer": {"user", "user:*", "team#member"},
				"banned": {"user", "user with " + peerCaveat},
			},
			permissions: map[string]string{"view": "(viewer + parent->view) - (banned + parent->denied)"},
		},
	},
	{ // an exclusion that is no ban, and a rule that is an object
		"user": {},
		"team": {relations: map[string][]string{"member": {"user"}}},
		"rule": {relations: map[string][]string{"granted": {"user", "team#member"}, "denied": {"user", "team#member"}}},
		"project": {
			relations: map[string][]string{
				"owner":  {"user", "team", "rule#granted"},
				"public": {"user:*"},
				"muted":  {"rule#denied"},
			},
			permissions: map[string]string{"hidden": "owner - public", "post": "(owner + public) - muted"},
		},
	},
}

// peerRequests draws requests for a model. Most are valid, and most filters match something.
type peerRequests struct {
	*rand.Rand
	model *peerModel
}

func pickOne[T any](r *rand.Rand, from []T) T { return from[r.IntN(len(from))] }

func pickKey[T any](r *rand.Rand, from map[string]T) string {
	return pickOne(r, slices.Sorted(maps.Keys(from)))
}

func (g peerRequests) oneIn(n int) bool { return g.IntN(n) == 0 }

func (g peerRequests) id() string { return pickOne(g.Rand, []string{"a", "ab", "a/c", "b"}) }

// typeName and member return names from any schema, which the current one may lack.
func (g peerRequests) typeName() string { return pickKey(g.Rand, pickOne(g.Rand, peerSchemas)) }

func (g peerRequests) member() string {
	return pickOne(g.Rand, []string{"member", "viewer", "banned", "denied", "owner", "view", "active", "post", "unknown"})
}

// allowed returns a relationship that the schema allows.
func (g peerRequests) allowed() *v1.Relationship {
	typeName := pickKey(g.Rand, g.model.schema)
	relations := g.model.schema[typeName].relations
	if len(relations) == 0 {
		return g.allowed()
	}
	relation := pickKey(g.Rand, relations)
	subject, caveat, hasCaveat := strings.Cut(pickOne(g.Rand, relations[relation]), " with ")
	subject, subjectRelation, _ := strings.Cut(subject, "#")
	subjectType, subjectID, isWildcard := strings.Cut(subject, ":")
	if !isWildcard {
		subjectID = g.id()
	}
	r := &v1.Relationship{
		Resource: &v1.ObjectReference{ObjectType: typeName, ObjectId: g.id()},
		Relation: relation,
		Subject: &v1.SubjectReference{
			Object:           &v1.ObjectReference{ObjectType: subjectType, ObjectId: subjectID},
			OptionalRelation: subjectRelation,
		},
	}
	if hasCaveat {
		floor := map[string]*structpb.Value{"floor": structpb.NewNumberValue(float64(g.IntN(3)))}
		r.OptionalCaveat = &v1.ContextualizedCaveat{CaveatName: caveat, Context: &structpb.Struct{Fields: floor}}
	}
	return r
}

// relationship returns one that is stored or allowed, sometimes with one name replaced.
func (g peerRequests) relationship(mistakeOneIn int) *v1.Relationship {
	r := g.allowed()
	if len(g.model.stored) > 0 && g.oneIn(2) {
		r = g.model.stored[pickKey(g.Rand, g.model.stored)].CloneVT()
	}
	if !g.oneIn(mistakeOneIn) {
		return r
	}
	switch g.IntN(5) {
	case 0:
		r.Resource.ObjectType = g.typeName()
	case 1:
		r.Relation = g.member()
	case 2:
		r.Subject.Object.ObjectType = g.typeName()
	case 3:
		r.Subject.OptionalRelation = ""
	case 4:
		r.Subject.Object.ObjectId = g.id() // a wildcard cannot have a relation
		r.Subject.OptionalRelation = g.member()
	}
	return r
}

// filter keeps any subset of the fields of a relationship.
func (g peerRequests) filter() *v1.RelationshipFilter {
	r := g.relationship(4)
	f := &v1.RelationshipFilter{}
	if !g.oneIn(3) {
		f.ResourceType = r.Resource.ObjectType
	}
	if g.oneIn(2) {
		f.OptionalResourceId = r.Resource.ObjectId
	}
	if g.oneIn(4) && (f.OptionalResourceId == "" || g.oneIn(10)) {
		f.OptionalResourceIdPrefix = r.Resource.ObjectId
	}
	if g.oneIn(2) {
		f.OptionalRelation = r.Relation
	}
	if g.oneIn(3) {
		return f
	}
	f.OptionalSubjectFilter = &v1.SubjectFilter{SubjectType: r.Subject.Object.ObjectType}
	if !g.oneIn(3) {
		f.OptionalSubjectFilter.OptionalSubjectId = r.Subject.Object.ObjectId
	}
	if g.oneIn(2) {
		f.OptionalSubjectFilter.OptionalRelation = &v1.SubjectFilter_RelationFilter{Relation: r.Subject.OptionalRelation}
	}
	return f
}

func (g peerRequests) preconditions() (all []*v1.Precondition) {
	operations := []v1.Precondition_Operation{v1.Precondition_OPERATION_MUST_MATCH, v1.Precondition_OPERATION_MUST_NOT_MATCH}
	for g.oneIn(5) {
		all = append(all, &v1.Precondition{Operation: pickOne(g.Rand, operations), Filter: g.filter()})
	}
	return all
}

func (g peerRequests) write() *v1.WriteRelationshipsRequest {
	operations := []v1.RelationshipUpdate_Operation{
		v1.RelationshipUpdate_OPERATION_CREATE, v1.RelationshipUpdate_OPERATION_TOUCH, v1.RelationshipUpdate_OPERATION_DELETE,
	}
	r := &v1.WriteRelationshipsRequest{OptionalPreconditions: g.preconditions()}
	for range g.IntN(4) {
		u := &v1.RelationshipUpdate{Operation: pickOne(g.Rand, operations), Relationship: g.relationship(6)}
		if u.Operation == v1.RelationshipUpdate_OPERATION_DELETE { // an intended difference: Pemba ignores its caveat
			u.Relationship.OptionalCaveat = nil
		}
		r.Updates = append(r.Updates, u)
	}
	return r
}

// fill returns a valid write of many relationships.
func (g peerRequests) fill() *v1.WriteRelationshipsRequest {
	distinct := map[string]*v1.Relationship{}
	for range 30 {
		r := g.allowed()
		distinct[peerKey(r)] = r
	}
	r := &v1.WriteRelationshipsRequest{}
	for _, key := range slices.Sorted(maps.Keys(distinct)) {
		r.Updates = append(r.Updates, &v1.RelationshipUpdate{Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: distinct[key]})
	}
	return r
}

func (g peerRequests) delete(f *v1.RelationshipFilter) *v1.DeleteRelationshipsRequest {
	r := &v1.DeleteRelationshipsRequest{RelationshipFilter: f}
	// An intended difference: Pemba requires a limit if the subject's id may be an empty variable.
	subject := f.OptionalSubjectFilter
	needsLimit := subject != nil && subject.OptionalSubjectId+f.OptionalResourceId+f.OptionalResourceIdPrefix == ""
	if needsLimit || g.oneIn(3) {
		r.OptionalLimit = pickOne(g.Rand, []uint32{1, 2, 5, 1000})
		r.OptionalAllowPartialDeletions = !g.oneIn(3)
	}
	return r
}
