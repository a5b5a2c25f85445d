package gain_test

import (
	"slices"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/schema/syntax"
)

var (
	people   = []string{"user:ana", "user:bo", "user:cy"}
	stranger = engine.Object{Type: "user", ID: enginetest.Nowhere}

	// The first context leaves all caveats open, and the others are all ways to decide them.
	contexts = []map[string]any{
		nil, {"day": true, "away": true}, {"day": true, "away": false}, {"day": false, "away": true}, {"day": false, "away": false},
	}
)

// question is a check of the permission of a folder or an organization.
type question struct {
	resource, subject engine.Object
	context           int
}

// access has the outcomes of the reference evaluator, except for denials.
type access map[question]enginetest.Outcome

func accessIn(t *testing.T, relationships []string) access {
	return accessBy(t, relationships, map[string]string{"folder": "view", "org": "access"})
}

// accessBy takes the permission of each type.
func accessBy(t *testing.T, relationships []string, permissions map[string]string) access {
	file, _ := syntax.Parse(tenantSchema)
	parsed := parseAll(t, relationships)
	subjects := []engine.Object{stranger}
	for _, person := range people {
		subjects = append(subjects, object(t, person))
	}
	a := access{}
	for i, context := range contexts {
		reference, err := enginetest.NewReference(file, parsed, context, servertest.StartOfTime)
		must(t, err)
		for typeName, permission := range permissions {
			for _, id := range reference.Objects(typeName) {
				for _, subject := range subjects {
					q := question{engine.Object{Type: typeName, ID: id}, subject, i}
					if outcome := reference.Check(q.resource, permission, engine.Subject{Object: subject}); outcome != enginetest.No {
						a[q] = outcome
					}
				}
			}
		}
	}
	return a
}

func object(t *testing.T, text string) engine.Object {
	o := servertest.Object(t, text)
	return engine.Object{Type: o.ObjectType, ID: o.ObjectId}
}

// gainsOver returns the checks that only a allows, in some context that decides all caveats.
func (a access) gainsOver(before access) (gains []question) {
	for q := range a {
		if q.context > 0 && before[q] == enginetest.No {
			gains = append(gains, q)
		}
	}
	return gains
}

// mayGainOver also counts a check that is conditional on both sides, because the server does not
// compare conditions.
func (a access) mayGainOver(before access) bool {
	for q, outcome := range a {
		if outcome > before[q] || (outcome == enginetest.Conditional && before[q] == outcome) {
			return true
		}
	}
	return false
}

// beyondStranger returns the objects on which a person has more than a stranger.
func (a access) beyondStranger(person engine.Object) (objects []engine.Object) {
	for q, outcome := range a {
		if q.subject == person && outcome > a[question{q.resource, stranger, q.context}] {
			objects = append(objects, q.resource)
		}
	}
	return objects
}

// reachedFrom returns the objects below a root, including those that have other parents too.
func reachedFrom(all []engine.Relationship, root engine.Object) map[engine.Object]bool {
	reached := map[engine.Object]bool{root: true}
	for range all {
		for _, r := range all {
			if reached[r.Subject.Object] && slices.Contains(tenantRelations, r.Resource.Type+"#"+r.Relation) {
				reached[r.Resource] = true
			}
		}
	}
	return reached
}
