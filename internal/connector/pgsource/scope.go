package pgsource

import (
	"fmt"
	"regexp"
	"strconv"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/protocol/objectid"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
)

// key selects relationships of a rule. An empty part matches any id.
type key struct{ resource, subject string }

// scope is the marked part of a rule. It maps keys with encoded ids to the database's values.
type scope map[key]key

func (sc scope) add(k key) { sc[key{encodeID(k.resource), encodeID(k.subject)}] = k }

func (sc scope) whole() bool {
	_, ok := sc[key{}]
	return ok
}

// match returns the widest key that selects a relationship.
func (sc scope) match(r engine.Relationship) (key, bool) {
	for _, k := range [...]key{{}, {r.Resource.ID, ""}, {"", r.Subject.ID}, {r.Resource.ID, r.Subject.ID}} {
		if _, ok := sc[k]; ok {
			return k, true
		}
	}
	return key{}, false
}

// conditions returns SQL conditions whose union is the scope. They cast the keys rather
// than the columns, so that indexes apply.
func (sc scope) conditions(resourceType, subjectType string) (conditions []string, args []any) {
	if sc.whole() {
		return []string{"true"}, nil
	}
	var resources, subjects, left, right []string
	for _, k := range sc {
		switch {
		case k.resource != "" && !fits(k.resource, resourceType), k.subject != "" && !fits(k.subject, subjectType):
		case k.subject == "":
			resources = append(resources, k.resource)
		case k.resource == "":
			subjects = append(subjects, k.subject)
		default:
			left = append(left, k.resource)
			right = append(right, k.subject)
		}
	}
	resource, subject := "resource", "subject"
	if resourceType == "enum" {
		resource = "resource::text"
		resourceType = "text"
	}
	if subjectType == "enum" {
		subject = "subject::text"
		subjectType = "text"
	}
	array := func(values []string, of string) string {
		args = append(args, values)
		return fmt.Sprintf("$%d::%s[]", len(args), of)
	}
	if resources != nil {
		conditions = append(conditions, resource+" = ANY ("+array(resources, resourceType)+")")
	}
	if subjects != nil {
		conditions = append(conditions, subject+" = ANY ("+array(subjects, subjectType)+")")
	}
	if left != nil { // the planner can push ANY into a UNION, but not a join
		conditions = append(conditions, fmt.Sprintf("%[3]s = ANY (%[1]s) AND (%[3]s, %[4]s) IN (SELECT * FROM unnest(%[1]s, %[2]s))",
			array(left, resourceType), array(right, subjectType), resource, subject))
	}
	return conditions, args
}

var uuidText = regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

// fits reports whether a marked key is a value of a type, which a migration may have changed since.
func fits(text, family string) bool {
	if family == "bigint" {
		_, err := strconv.ParseInt(text, 10, 64)
		return err == nil
	}
	return family != "uuid" || uuidText.MatchString(text)
}

// checkKey fails if no relationship of a kind can have the ids. In the main schema, they are then too long.
func (s *Source) checkKey(g sourcestate.Kind, k key) error {
	if s.feedsStore() {
		return k.checkTupleKey(g)
	}
	for _, id := range [...]string{k.resource, k.subject} {
		if id == "" {
			continue
		}
		if err := engine.CheckObjectID(id); err != nil {
			return err
		}
	}
	return nil
}

// filter also matches the wildcard of the main schema if the key has no subject.
func (k key) filter(g sourcestate.Kind) *v1.RelationshipFilter {
	if g.Wildcard {
		k.subject = engine.Wildcard
	}
	return &v1.RelationshipFilter{
		ResourceType: g.Type, OptionalResourceId: k.resource, OptionalRelation: g.Relation,
		OptionalSubjectFilter: &v1.SubjectFilter{
			SubjectType: g.SubjectType, OptionalSubjectId: k.subject, OptionalRelation: &v1.SubjectFilter_RelationFilter{Relation: g.SubjectRelation},
		},
	}
}

// encodeID encodes like the AuthZEN API and the SQL function id.
func encodeID(id string) string {
	if id == "" {
		return ""
	}
	return objectid.ID.Encode(id)
}
