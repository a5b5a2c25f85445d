package relationshipcmd

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"

	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/fgafile"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
)

var (
	// An id can contain '@', but no '#'. In these forms, a '[' after the user begins the condition.
	textTuple   = regexp.MustCompile(`^([^\s#]+)#([^\s@]+)@([^\s\[]+)(\[.*)?$`)
	spacedTuple = regexp.MustCompile(`^([^\s#]+:[^\s#]+)\s+(\S+)\s+([^\s\[]+)\s*(\[.*)?$`)

	conditionText = regexp.MustCompile(`^\[([^\s:\]]+)(?::(\{.*\}))?\]$`)
	storeFileKey  = regexp.MustCompile(`^(?:name|model|model_file|tuples|tuple_files?|tests):(?:\s|$)`)

	errTupleExpires = errors.New("a tuple cannot expire: compare the time in a condition instead")
)

// parseTuple reads the text form or the spaced form, by OpenFGA's rules.
func parseTuple(text string) (engine.Relationship, error) {
	m := textTuple.FindStringSubmatch(text)
	if m == nil {
		m = spacedTuple.FindStringSubmatch(text)
	}
	if m == nil && storeFileKey.MatchString(text) {
		return engine.Relationship{}, errors.New("this begins a store file, not a list of tuples: use pemba import openfga")
	}
	if m == nil {
		return engine.Relationship{}, fmt.Errorf("%.200q is neither type:id#relation@type:id nor RESOURCE RELATION SUBJECT; to import a table, begin it with %s", text, expectedHeader)
	}
	row := exportedRow{Resource: m[1], Relation: m[2], Subject: m[3]}
	if m[4] == "" {
		return row.tuple()
	}
	condition := conditionText.FindStringSubmatch(m[4])
	if condition == nil && strings.Contains(m[4], "[expiration:") {
		return engine.Relationship{}, errTupleExpires
	}
	if condition == nil {
		return engine.Relationship{}, fmt.Errorf("%.200q: the user may be followed only by [condition] or [condition:{…}]; if its id has a '[', use JSON or CSV", text)
	}
	row.Caveat = condition[1]
	row.Context = []byte(condition[2])
	return row.tuple()
}

func (row exportedRow) tuple() (engine.Relationship, error) {
	r, err := tupleOf(row.Resource, row.Relation, row.Subject)
	if err != nil {
		return r, err
	}
	var values map[string]any
	if len(row.Context) > 0 && string(row.Context) != "null" {
		values, err = engine.ParseContext(string(row.Context))
	}
	switch {
	case err != nil:
		return r, fmt.Errorf("the context: %w", err)
	case row.Expires != "":
		return r, errTupleExpires
	case row.Caveat != "":
		r.Trait = &engine.Trait{Caveat: row.Caveat, Context: values}
	case values != nil:
		return r, errors.New("a context needs the name of its condition")
	}
	return r, nil
}

// tupleOf joins the three parts of a tuple, by OpenFGA's rules.
func tupleOf(object, relation, user string) (engine.Relationship, error) {
	resource, badObject := fgamodel.ParseObject(object)
	_, badRelation := fgamodel.ParseRelation(relation)
	subject, badUser := fgamodel.ParseUser(user)
	return engine.Relationship{Resource: resource, Relation: relation, Subject: subject}, cmp.Or(badObject, badRelation, badUser)
}

func keyOfRelationship(r engine.Relationship) (*fga.TupleKey, error) {
	key := &fga.TupleKey{Object: r.Resource.String(), Relation: r.Relation, User: r.Subject.String()}
	if r.Trait == nil {
		return key, nil
	}
	key.Condition = &fga.RelationshipCondition{Name: r.Trait.Caveat}
	if len(r.Trait.Context) == 0 {
		return key, nil
	}
	text, err := humanize.JSON(r.Trait.Context)
	if err != nil {
		return nil, err
	}
	key.Condition.Context, err = fgafile.ParseContext(text)
	return key, err
}

func relationshipOfKey(key *fga.TupleKey) (engine.Relationship, error) {
	r, err := tupleOf(key.GetObject(), key.GetRelation(), key.GetUser())
	if c := key.GetCondition(); c != nil {
		r.Trait = &engine.Trait{Caveat: c.GetName()}
		if len(c.GetContext().GetFields()) > 0 {
			r.Trait.Context = cli.ValuesOf(c.GetContext())
		}
	}
	return r, err
}
