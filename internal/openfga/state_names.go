package openfga

import (
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/store"
)

// These methods convert between the names of a model and stored names. A nil State stands for
// the main schema, where both are the same.

// Plain returns a stored relationship with the names of the model.
func (t *State) Plain(r engine.Relationship) engine.Relationship {
	if t == nil {
		return r
	}
	return t.Prefix.Plain(r)
}

// PlainType returns the model's name for a stored type.
func (t *State) PlainType(name string) string {
	if t == nil {
		return name
	}
	return t.Prefix.Type(name)
}

// StoredType returns the stored name of a type, or "" for "".
func (t *State) StoredType(name string) string {
	if t == nil || name == "" {
		return name
	}
	return string(t.Prefix) + name
}

// Reword puts a message into the terms of the model.
func (t *State) Reword(message string) string {
	if t == nil {
		return message
	}
	return strings.ReplaceAll(t.Prefix.Reword(message), "changed the schema", "changed the model")
}

// StoredFilter confines a filter to the store.
func (t *State) StoredFilter(f store.Filter) (_ store.Filter, err error) {
	if t == nil {
		return f, nil
	}
	parts := f.ResourceType + f.ResourceID + f.ResourceIDPrefix
	f.Namespace = t.Namespace
	f.ResourceType = t.StoredType(f.ResourceType)
	if s := f.Subject; s != nil {
		parts += s.Type + s.ID
		if s.Relation != nil {
			parts += *s.Relation
		}
		f.Subject = &store.SubjectFilter{Type: t.StoredType(s.Type), ID: s.ID, Relation: s.Relation}
	}
	if strings.ContainsAny(parts, ":# \t\r\n\x00") {
		return f, Invalid("the filter is malformed: types, ids and relations contain no ':', '#', white space or zero bytes")
	}
	if f.Relation != "" {
		if f.Relation, err = fgamodel.ParseRelation(f.Relation); err != nil {
			return f, Invalid("%v", err)
		}
	}
	return f, nil
}
