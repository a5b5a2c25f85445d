package relationshipcmd

import (
	"cmp"

	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
)

// tupleOf joins the three parts of a tuple, by OpenFGA's rules.
func tupleOf(object, relation, user string) (engine.Relationship, error) {
	resource, badObject := fgamodel.ParseObject(object)
	_, badRelation := fgamodel.ParseRelation(relation)
	subject, badUser := fgamodel.ParseUser(user)
	return engine.Relationship{Resource: resource, Relation: relation, Subject: subject}, cmp.Or(badObject, badRelation, badUser)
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
