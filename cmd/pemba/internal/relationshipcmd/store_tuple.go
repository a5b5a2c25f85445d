package relationshipcmd

import (
	"errors"
	"fmt"
	"regexp"

	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/fgafile"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
)

var (
	spacedTuple  = regexp.MustCompile(`^([^\s#]+:[^\s#]+)\s+(\S+)\s+([^\s\[]+)\s*(\[.*)?$`)
	storeFileKey = regexp.MustCompile(`^(?:name|model|model_file|tuples|tuple_files?|tests):(?:\s|$)`)
)

// parseTuple reads the text form or the spaced form, by OpenFGA's rules.
func parseTuple(text string) (engine.Relationship, error) {
	r, err := fgamodel.ParseTupleText(text) // first, so that the form of export stays fast
	if errors.Is(err, fgamodel.ErrNotTupleText) {
		r, err = fgamodel.ParseTupleText(spacedTuple.ReplaceAllString(text, "$1#$2@$3$4"))
	}
	switch {
	case !errors.Is(err, fgamodel.ErrNotTupleText):
		return r, err
	case storeFileKey.MatchString(text):
		return r, errors.New("this begins a store file, not a list of tuples: use pemba import openfga")
	}
	return r, fmt.Errorf("%.200q is neither type:id#relation@type:id nor RESOURCE RELATION SUBJECT; to import a table, begin it with %s", text, expectedHeader)
}

func (row exportedRow) tuple() (engine.Relationship, error) {
	r, err := fgamodel.JoinTuple(row.Resource, row.Relation, row.Subject)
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
		return r, fgamodel.ErrTupleExpires
	case row.Caveat != "":
		r.Trait = &engine.Trait{Caveat: row.Caveat, Context: values}
	case values != nil:
		return r, errors.New("a context needs the name of its condition")
	}
	return r, nil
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

// asStored gives the numbers in a tuple's context the form that OpenFGA's own tools send.
func asStored(r engine.Relationship) (engine.Relationship, error) {
	if r.Trait == nil || len(r.Trait.Context) == 0 {
		return r, nil
	}
	key, err := keyOfRelationship(r)
	if err != nil {
		return r, err
	}
	return relationshipOfKey(key)
}

func relationshipOfKey(key *fga.TupleKey) (engine.Relationship, error) {
	r, err := fgamodel.JoinTuple(key.GetObject(), key.GetRelation(), key.GetUser())
	if c := key.GetCondition(); c != nil {
		r.Trait = &engine.Trait{Caveat: c.GetName()}
		if len(c.GetContext().GetFields()) > 0 {
			r.Trait.Context = cli.ValuesOf(c.GetContext())
		}
	}
	return r, err
}
