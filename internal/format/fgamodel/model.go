// Package fgamodel turns OpenFGA's authorization models into schemas, and its tuples into
// relationships.
//
// A relation r of a model becomes the permission r. If tuples can be written to it, they are
// kept in the relation "r:", which stands in the permission where the model has […]. So
// tuples keep their keys when a later model computes more. Every type gets a prefix: that of its
// store, or one that stands for any store.
//
// rules.go says what a model must be, translate.go builds its schema, and text.go prints it.
// names.go and context.go read and write tuples; model.go validates them against a model.
package fgamodel

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// Model is a compiled model. It is immutable.
type Model struct {
	ID     string
	Schema *schema.Schema

	prefix      Prefix
	definitions definitions
	types       map[string]*schema.Type // by their names in the model
}

// Compile validates a model and compiles it for the store with a prefix.
func Compile(source *fga.AuthorizationModel, prefix Prefix, conditions schema.CaveatCompiler) (*Model, error) {
	defs, err := validate(source)
	if err != nil {
		return nil, err
	}
	compiled, err := schema.CompileTree(Translate(source, prefix), schema.Options{Caveats: conditions})
	if faults, ok := errors.AsType[syntax.ErrorList](err); ok { // a tree has no lines to point to
		err = errors.New(prefix.Reword(faults[0].Msg))
	}
	if err != nil {
		return nil, err
	}
	for _, c := range compiled.Caveats() {
		c.Program = unpacking{c.Program}
	}
	return newModel(source.GetId(), compiled, prefix, defs), nil
}

func newModel(id string, compiled *schema.Schema, prefix Prefix, defs definitions) *Model {
	m := &Model{ID: id, Schema: compiled, prefix: prefix, definitions: defs, types: make(map[string]*schema.Type, len(defs))}
	for name := range defs {
		m.types[name] = compiled.Type(string(prefix) + name)
	}
	return m
}

// WithPrefix returns what Compile would for another prefix, at a fraction of the cost.
func (m *Model) WithPrefix(prefix Prefix) *Model {
	return newModel(m.ID, m.Schema.ReplacePrefix(string(m.prefix), string(prefix)), prefix, m.definitions)
}

// NotFoundError means that a model does not define a type, or a relation of it.
type NotFoundError struct {
	Type     string
	Relation string // "" if the type is unknown
	near     string
}

func (e *NotFoundError) Error() string {
	text := fmt.Sprintf("type '%s' not found", e.Type)
	if e.Relation != "" {
		text = fmt.Sprintf("relation '%s#%s' not found", e.Type, e.Relation)
	}
	if e.near != "" {
		text += fmt.Sprintf("; did you mean '%s'?", e.near)
	}
	return text
}

// Type returns the stored name of a type, which must have the relation unless that is "".
// The error is a *NotFoundError.
func (m *Model) Type(name, relation string) (string, error) {
	t := m.types[name]
	if t == nil || (relation != "" && m.Rewrite(name, relation) == nil) {
		return "", m.definitions.find(name, relation)
	}
	return t.Name, nil
}

// Rewrite returns the definition of a relation, nil if there is none.
func (m *Model) Rewrite(typeName, relation string) *fga.Userset {
	return m.definitions[typeName].GetRelations()[relation]
}

// Direct returns the relation of the schema that keeps the tuples of a relation, nil if it
// takes none.
func (m *Model) Direct(typeName, relation string) *schema.Relation {
	return m.Schema.Relation(string(m.prefix)+typeName, relation+directMark)
}

// Object reads an object whose type has the relation, and returns it as it is stored.
func (m *Model) Object(text, relation string) (engine.Object, error) {
	o, err := ParseObject(text)
	if err == nil && relation == "" {
		err = errNoRelation
	}
	if err == nil {
		o.Type, err = m.Type(o.Type, relation)
	}
	return o, err
}

// User reads a user of the model, and returns it as it is stored.
func (m *Model) User(text string) (engine.Subject, error) {
	s, err := ParseUser(text)
	if err == nil {
		s.Type, err = m.Type(s.Type, s.Relation)
	}
	return s, err
}

// Tuple returns the relationship for a tuple that the model allows. The error names the tuple.
func (m *Model) Tuple(key *fga.TupleKey) (engine.Relationship, error) {
	r, err := m.prefix.Relationship(key)
	if err != nil {
		return r, err
	}
	if err := m.allows(&r); err != nil {
		return r, invalidTuple(key, err)
	}
	return r, nil
}

func (m *Model) allows(stored *engine.Relationship) error {
	r := m.prefix.Plain(*stored)
	if err := m.definitions.find(r.Subject.Type, r.Subject.Relation); err != nil {
		return err
	}
	if err := m.definitions.find(r.Resource.Type, r.Relation); err != nil {
		return err
	}
	direct := m.Direct(r.Resource.Type, r.Relation)
	switch {
	case direct == nil:
		return fmt.Errorf("relation '%s#%s' is computed from others and takes no tuples", r.Resource.Type, r.Relation)
	case r.Subject == engine.Subject{Object: r.Resource, Relation: r.Relation}:
		return errors.New("a userset always contains itself, so this cannot be written")
	case engine.Conforms(direct, &stored.Subject, stored.Trait):
		return nil
	}
	kind := referenceText(r.Subject.Type, r.Subject.Relation, r.Subject.IsWildcard(), "")
	if t := stored.Trait; t != nil {
		condition := m.Schema.Caveat(t.Caveat)
		if condition == nil {
			return fmt.Errorf("the model has no condition '%s'", t.Caveat)
		}
		if err := condition.Program.CheckContext(t.Context, true); err != nil {
			return errors.New(m.prefix.Reword(err.Error()))
		}
		kind += " with " + t.Caveat
	}
	return fmt.Errorf("relation '%s#%s' allows %s, not %s", r.Resource.Type, r.Relation, allowedText(m.definitions[r.Resource.Type], r.Relation), kind)
}

// definitions are the types of a model, by name.
type definitions map[string]*fga.TypeDefinition

// find returns a *NotFoundError unless there is such a type, and such a relation if it is named.
func (d definitions) find(typeName, relation string) error {
	t := d[typeName]
	if t == nil {
		return &NotFoundError{Type: typeName, near: syntax.Nearest(typeName, sortedKeys(d))}
	}
	if _, ok := t.GetRelations()[relation]; !ok && relation != "" {
		return &NotFoundError{Type: typeName, Relation: relation, near: syntax.Nearest(relation, sortedKeys(t.GetRelations()))}
	}
	return nil
}

// allowed returns what stands in the […] of a relation.
func allowed(t *fga.TypeDefinition, relation string) []*fga.RelationReference {
	return t.GetMetadata().GetRelations()[relation].GetDirectlyRelatedUserTypes()
}

// Operands returns the operands of a union, an intersection or a difference.
func Operands(x *fga.Userset) []*fga.Userset {
	switch x := x.GetUserset().(type) {
	case *fga.Userset_Union:
		return x.Union.GetChild()
	case *fga.Userset_Intersection:
		return x.Intersection.GetChild()
	case *fga.Userset_Difference:
		return []*fga.Userset{x.Difference.GetBase(), x.Difference.GetSubtract()}
	}
	return nil
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
