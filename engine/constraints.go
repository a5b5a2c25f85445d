package engine

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/schema"
)

// Violation is a constraint that the relationships of one resource violate.
type Violation struct {
	Constraint *schema.Constraint
	Resource   Object
	Subjects   []Subject // exclusive: those in more than one relation; at_most_one: all in the relation; sorted
}

// String says what the constraint demands and which subjects violate it.
func (v Violation) String() string {
	names := make([]string, len(v.Constraint.Relations))
	for i, r := range v.Constraint.Relations {
		names[i] = r.Name
	}
	subjects := make([]string, len(v.Subjects))
	for i, s := range v.Subjects {
		subjects[i] = s.String()
	}
	who := strings.Join(subjects, ", ")
	demand := fmt.Sprintf("constraint %q of %q is violated by %s: ", v.Constraint.Name, v.Resource.Type, v.Resource)
	switch v.Constraint.Kind {
	case schema.Exclusive:
		return demand + fmt.Sprintf("a subject may be in only one of %s, but %s is in several", strings.Join(names, ", "), who)
	case schema.AtMostOne:
		return demand + fmt.Sprintf("%s allows at most one subject, but would have %s", names[0], who)
	default:
		return demand + fmt.Sprintf("%s must have a subject as long as the resource has any relationship", names[0])
	}
}

// ConstraintValidator checks the constraints of a schema against relationships that
// come in the order of Relationship.Compare.
type ConstraintValidator struct {
	Constraints func(t *schema.Type) []*schema.Constraint // returns the constraints to check
	Violated    func(Violation)                           // called for each violation, resource by resource

	resource Object
	typ      *schema.Type
	subjects map[string][]Subject // of the resource, by relation
}

// Add adds the next relationship. t is the type of its resource, nil if the schema
// does not define it.
func (j *ConstraintValidator) Add(t *schema.Type, r Relationship) {
	if r.Resource != j.resource {
		j.Done()
		j.resource = r.Resource
		j.typ = t
		j.subjects = map[string][]Subject{}
	}
	j.subjects[r.Relation] = append(j.subjects[r.Relation], r.Subject)
}

// Done checks the last resource. Call it after the last relationship.
func (j *ConstraintValidator) Done() {
	if j.typ == nil {
		return
	}
	for _, c := range j.Constraints(j.typ) {
		subjects := j.subjects[c.Relations[0].Name]
		violated := false
		switch c.Kind {
		case schema.Exclusive:
			subjects = shared(c, j.subjects)
			violated = len(subjects) > 0
		case schema.AtMostOne:
			violated = len(subjects) > 1
		case schema.AtLeastOne:
			violated = len(subjects) == 0
		}
		if violated {
			j.Violated(Violation{Constraint: c, Resource: j.resource, Subjects: subjects})
		}
	}
	j.typ = nil
}

// shared returns the subjects that are in more than one of the relations.
func shared(c *schema.Constraint, subjects map[string][]Subject) []Subject {
	seen := map[Subject]bool{}
	var out []Subject
	for _, r := range c.Relations {
		for _, s := range subjects[r.Name] {
			if seen[s] {
				out = append(out, s)
			}
			seen[s] = true
		}
	}
	slices.SortFunc(out, Subject.Compare)
	return slices.Compact(out)
}

// Violations checks all constraints of a schema against the relationships in
// memory.
func (m *Memory) Violations(s *schema.Schema) []Violation {
	var out []Violation
	j := ConstraintValidator{
		Constraints: func(t *schema.Type) []*schema.Constraint { return t.Constraints },
		Violated:    func(v Violation) { out = append(out, v) },
	}
	for _, r := range m.all {
		j.Add(s.Type(r.Resource.Type), r)
	}
	j.Done()
	return out
}
