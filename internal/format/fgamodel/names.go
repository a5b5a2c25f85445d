package fgamodel

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/engine"
)

// Prefix begins the stored name of every type of one store.
type Prefix string

// directMark ends the name of a relation that keeps tuples. No name in a model contains it.
const directMark = ":"

// The longest object, user and relation, in characters.
const (
	maxObject   = 256
	maxUser     = 512
	maxRelation = 50
)

var errNoRelation = errors.New("the relation is missing")

// isName reports whether a text can be a type, an id or a relation.
func isName(text string) bool {
	for _, c := range text {
		if c == ':' || c == '#' || c == ' ' || unicode.IsControl(c) {
			return false
		}
	}
	return text != ""
}

func longer(text string, characters int) bool {
	return len(text) > characters && utf8.RuneCountInString(text) > characters
}

// ParseObject reads "type:id".
func ParseObject(text string) (engine.Object, error) {
	typeName, id, _ := strings.Cut(text, ":")
	switch {
	case !isName(typeName) || !isName(id) || longer(text, maxObject):
		return engine.Object{}, fmt.Errorf("the object %.300q is malformed: write type:id, at most %d characters without spaces, '#' or a second ':'", text, maxObject)
	case id == engine.Wildcard:
		return engine.Object{}, fmt.Errorf("the object %q is a wildcard, which only a user can be", text)
	}
	return engine.Object{Type: typeName, ID: id}, nil
}

// ParseUser reads "type:id", "type:id#relation" or "type:*".
func ParseUser(text string) (engine.Subject, error) {
	object, relation, isSet := strings.Cut(text, "#")
	typeName, id, _ := strings.Cut(object, ":")
	if !isName(typeName) || !isName(id) || (isSet && (!isName(relation) || id == engine.Wildcard)) || longer(text, maxUser) {
		return engine.Subject{}, fmt.Errorf("the user %.600q is malformed: write type:id, type:id#relation or type:*, at most %d characters without spaces", text, maxUser)
	}
	return engine.Subject{Object: engine.Object{Type: typeName, ID: id}, Relation: relation}, nil
}

// ParseRelation returns the stored name of the relation that keeps the tuples of a relation.
func ParseRelation(text string) (string, error) {
	if !isName(text) || longer(text, maxRelation) {
		return "", fmt.Errorf("the relation %.100q is malformed: write 1 to %d characters without spaces, ':' or '#'", text, maxRelation)
	}
	return text + directMark, nil
}

// Key is any of the messages that name a tuple.
type Key interface {
	GetObject() string
	GetRelation() string
	GetUser() string
}

// KeyText returns "object#relation@user".
func KeyText(key Key) string { return key.GetObject() + "#" + key.GetRelation() + "@" + key.GetUser() }

func invalidTuple(key Key, reason error) error {
	const phrase = "Invalid tuple" // clients match OpenFGA's words
	return fmt.Errorf("%s '%.900s'. Reason: %w", phrase, KeyText(key), reason)
}

// Relationship returns a tuple as it is stored. It validates only its form.
func (p Prefix) Relationship(key *fga.TupleKey) (r engine.Relationship, err error) {
	if r.Subject, err = ParseUser(key.GetUser()); err != nil {
		return r, invalidTuple(key, err)
	}
	if r.Resource, err = ParseObject(key.GetObject()); err != nil {
		return r, invalidTuple(key, err)
	}
	if r.Relation, err = ParseRelation(key.GetRelation()); err != nil {
		return r, invalidTuple(key, err)
	}
	r.Resource.Type = string(p) + r.Resource.Type
	r.Subject.Type = string(p) + r.Subject.Type
	if c := key.GetCondition(); c != nil {
		r.Trait = &engine.Trait{Caveat: c.GetName()}
		r.Trait.Context, err = storedValues(c.GetContext())
	}
	return r, err
}

// Plain returns a stored relationship with the names of the model.
func (p Prefix) Plain(r engine.Relationship) engine.Relationship {
	r.Resource.Type = p.Type(r.Resource.Type)
	r.Subject.Type = p.Type(r.Subject.Type)
	r.Relation = strings.TrimSuffix(r.Relation, directMark)
	if r.Trait != nil {
		r.Trait = &engine.Trait{Caveat: r.Trait.Caveat, Context: unpack(r.Trait.Context)}
	}
	return r
}

// StoredKey is the inverse of Plain, for a relationship without its condition.
func (p Prefix) StoredKey(r engine.Relationship) engine.Relationship {
	r.Resource.Type = string(p) + r.Resource.Type
	r.Subject.Type = string(p) + r.Subject.Type
	r.Relation += directMark
	return r.Key()
}

// Type returns the model's name for a stored type.
func (p Prefix) Type(stored string) string { return strings.TrimPrefix(stored, string(p)) }

// TupleKey returns the tuple for a stored relationship.
func (p Prefix) TupleKey(stored engine.Relationship) (*fga.TupleKey, error) {
	r := p.Plain(stored)
	key := &fga.TupleKey{Object: r.Resource.String(), Relation: r.Relation, User: r.Subject.String()}
	if r.Trait == nil {
		return key, nil
	}
	context, err := structpb.NewStruct(r.Trait.Context)
	key.Condition = &fga.RelationshipCondition{Name: r.Trait.Caveat, Context: context}
	return key, err
}

// Reword puts a message of the engine or the compiler into the names and words of OpenFGA.
func (p Prefix) Reword(message string) string {
	return strings.NewReplacer(string(p), "", directMark+"@", "@", "caveat ", "condition ", "the schema ", "the model ").Replace(message)
}
