package witness

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
)

// Example is a check that the engine answers differently under the two schemas.
type Example struct {
	Resource      engine.Object
	Permission    string
	Subject       engine.Subject
	Relationships []Relationship

	// One of the answers is Conditional only if no values were found that decide a caveat.
	Before, After engine.State

	// Violations are those of the constraints of the schema that allows more.
	Violations []engine.Violation
}

// Relationship is part of an Example. At most one schema refuses it, and is asked without it.
type Relationship struct {
	engine.Relationship
	RefusedBefore, RefusedAfter bool
}

// The time of the checks of examples, and the expiration of their relationships.
var (
	exampleTime       = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	exampleExpiration = time.Date(2999, 1, 1, 0, 0, 0, 0, time.UTC)
)

// maxRelationships bounds an example, which repeats the objects below a node wherever that is used.
const maxRelationships = 500

// builder turns solved nodes into objects.
type builder struct {
	*Comparison
	example *Example
	counts  map[string]int // objects, by type
	onSelf  map[*node]bool // the nodes whose relationships the subject's object has
}

// exampleOf returns the example for a root, or nil if the engine does not confirm it.
func (c *Comparison) exampleOf(ctx context.Context, root *node, q question) *Example {
	if root.size > maxRelationships {
		return nil
	}
	b := &builder{Comparison: c, example: &Example{Permission: q.set.Name}, counts: map[string]int{}, onSelf: map[*node]bool{}}
	x := b.example
	x.Subject = engine.Subject{Object: b.newObject(q.subject.Type), Relation: q.subject.Name}
	x.Resource = b.objectOf(root)
	if !c.confirm(ctx, x, q.direction) {
		return nil
	}
	return x
}

// newObject returns objects such as document:d1 and document:d2.
func (b *builder) newObject(typ string) engine.Object {
	b.counts[typ]++
	initial := strings.ToLower(typ[strings.LastIndexAny(typ, "/:")+1:] + "o")[:1]
	if initial < "a" || initial > "z" {
		initial = "o"
	}
	return engine.Object{Type: typ, ID: initial + strconv.Itoa(b.counts[typ])}
}

func (b *builder) objectOf(n *node) engine.Object {
	object := b.example.Subject.Object
	switch {
	case !n.isSubject:
		object = b.newObject(n.typ)
	case b.onSelf[n]:
		return object
	default:
		b.onSelf[n] = true
	}
	for _, e := range n.edges {
		at := len(b.example.Relationships) // it precedes the relationships of its subject
		r := engine.Relationship{Resource: object, Relation: e.relation, Trait: b.traitOf(e.form)}
		r.Subject = engine.Subject{Object: engine.Object{Type: e.form.typ, ID: engine.Wildcard}, Relation: e.form.relation}
		if !e.form.wildcard {
			r.Subject.Object = b.objectOf(e.to)
		}
		if !slices.ContainsFunc(b.example.Relationships, func(known Relationship) bool { return known.Key() == r.Key() }) {
			b.example.Relationships = slices.Insert(b.example.Relationships, at, Relationship{
				Relationship:  r,
				RefusedBefore: !allows(b.before.Relation(n.typ, e.relation), e.form.subjectKind),
				RefusedAfter:  !allows(b.after.Relation(n.typ, e.relation), e.form.subjectKind),
			})
		}
	}
	return object
}

func (c *Comparison) traitOf(f form) *engine.Trait {
	if f.caveat == "" && !f.expires {
		return nil
	}
	trait := &engine.Trait{Caveat: f.caveat}
	if f.expires {
		trait.Expires = exampleExpiration
	}
	if f.caveat != "" {
		trait.Context = c.valuesFor(f.caveat)
	}
	return trait
}

// confirm sets the answers and violations of an example, and reports whether it shows a difference.
func (c *Comparison) confirm(ctx context.Context, x *Example, d Direction) bool {
	var before, after []engine.Relationship
	for _, r := range x.Relationships {
		if !r.RefusedBefore {
			before = append(before, r.Relationship)
		}
		if !r.RefusedAfter {
			after = append(after, r.Relationship)
		}
	}
	var errBefore, errAfter error
	x.Before, errBefore = c.check(ctx, c.before, before, x)
	x.After, errAfter = c.check(ctx, c.after, after, x)
	if errBefore != nil || errAfter != nil {
		return false
	}
	if d == holds {
		x.Before = engine.No
	}
	if d != Loss {
		x.Violations = engine.NewMemory(after...).Violations(c.after)
		return x.After > x.Before
	}
	x.Violations = engine.NewMemory(before...).Violations(c.before)
	return x.Before > x.After
}

func (c *Comparison) check(ctx context.Context, s *schema.Schema, all []engine.Relationship, x *Example) (engine.State, error) {
	for _, r := range all {
		if err := engine.Validate(s, r); err != nil {
			return engine.No, err
		}
	}
	subject := x.Subject
	if s.Type(subject.Type) == nil || (subject.Relation != "" && s.Relation(subject.Type, subject.Relation) == nil) {
		return engine.No, nil
	}
	e := engine.Engine{Schema: s, Reader: engine.NewMemory(all...), Now: exampleTime, OpenFGA: c.openFGA}
	answer, err := e.Check(ctx, x.Resource, x.Permission, subject)
	return answer.State, err
}

// needsRefused reports whether a schema refuses one of the relationships.
func (x *Example) needsRefused() bool {
	return slices.ContainsFunc(x.Relationships, func(r Relationship) bool { return r.RefusedBefore || r.RefusedAfter })
}

func (x *Example) needsCaveats() bool {
	return slices.ContainsFunc(x.Relationships, func(r Relationship) bool { return r.Trait != nil && r.Trait.Caveat != "" })
}
