package fgamodel

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/format/jsonkeys"
)

var conditionText = regexp.MustCompile(`^\[([^\s:\]]+)(?::(\{.*\}))?\]$`)

var (
	// ErrNotTupleText matches the error for a text that does not have the form of a tuple.
	ErrNotTupleText = errors.New("is not a tuple: write type:id#relation@type:id")
	// ErrTupleExpires refuses an expiration, which only the main schema has.
	ErrTupleExpires = errors.New("a tuple cannot expire: compare the time in a condition instead")
)

// ParseTupleText reads OBJECT#RELATION@USER[CONDITION:{VALUES}], in which the condition is optional.
func ParseTupleText(text string) (engine.Relationship, error) {
	parts, ok := splitTuple(text)
	if !ok {
		return engine.Relationship{}, fmt.Errorf("%.200q %w", text, ErrNotTupleText)
	}
	r, err := JoinTuple(parts.object, parts.relation, parts.user)
	if err != nil || parts.condition == "" {
		return r, err
	}
	condition := conditionText.FindStringSubmatch(parts.condition)
	if condition == nil && strings.Contains(parts.condition, "[expiration:") {
		return r, ErrTupleExpires
	}
	if condition == nil {
		return r, fmt.Errorf("%.200q: the user may be followed only by [condition] or [condition:{…}]; if its id has a '[', use JSON or CSV", text)
	}
	r.Trait = &engine.Trait{Caveat: condition[1]}
	if condition[2] == "" {
		return r, nil
	}
	if r.Trait.Context, err = engine.ParseContext(condition[2]); err != nil {
		return r, fmt.Errorf("the context: %w", err)
	}
	return r, jsonkeys.CheckContext(condition[2])
}

type tupleParts struct {
	object, relation, user string
	condition              string // with its brackets; empty if there is none
}

// splitTuple runs for every line of an import, where a regular expression is too slow.
// An id can contain '@', but no '#'. A '[' after the user begins the condition.
func splitTuple(text string) (p tupleParts, ok bool) {
	var rest string
	p.object, rest, _ = strings.Cut(text, "#")
	p.relation, rest, _ = strings.Cut(rest, "@")
	p.user, _, _ = strings.Cut(rest, "[")
	p.condition = rest[len(p.user):]
	if p.object == "" || p.relation == "" || p.user == "" {
		return p, false
	}
	key := strings.TrimSuffix(text, p.condition)
	return p, !strings.ContainsAny(key, " \t\n\f\r") && !strings.Contains(p.condition, "\n")
}

// JoinTuple checks and joins the three parts of a tuple.
func JoinTuple(object, relation, user string) (engine.Relationship, error) {
	resource, badObject := ParseObject(object)
	_, badRelation := ParseRelation(relation)
	subject, badUser := ParseUser(user)
	return engine.Relationship{Resource: resource, Relation: relation, Subject: subject}, cmp.Or(badObject, badRelation, badUser)
}
