package querycmd

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
)

// argSyntax reads the arguments of a question. A store allows other names and ids than the main schema.
type argSyntax struct {
	object       func(string) (engine.Object, error)
	relation     func(string) error
	subject      func(string) (engine.Subject, error)
	relationship func(string) (engine.Relationship, error)
}

var (
	schemaSyntax = argSyntax{engine.ParseObject, engine.CheckRelationName, engine.ParseSubject, engine.ParseRelationship}
	storeSyntax  = argSyntax{fgamodel.ParseObject, checkStoreRelation, fgamodel.ParseUser, parseTuple}
)

func (s argSyntax) question(resource, permission, subject string) (Question, error) {
	o, badResource := s.object(resource)
	u, badSubject := s.subject(subject)
	return Question{o, permission, u}, cmp.Or(badResource, s.relation(permission), badSubject)
}

func (s argSyntax) filter(text string) (engine.ResourceFilter, error) {
	relation, rest, ok := strings.Cut(text, "@")
	if !ok {
		return engine.ResourceFilter{}, errors.New("expected RELATION@SUBJECT, such as parent@folder:plans")
	}
	subject, err := s.subject(rest)
	return engine.ResourceFilter{Relation: relation, Subject: subject}, cmp.Or(s.relation(relation), err)
}

func checkStoreRelation(name string) error {
	_, err := fgamodel.ParseRelation(name)
	return err
}

// tupleText is OBJECT#RELATION@USER[CONDITION:{VALUES}]. An id can contain '@'.
var tupleText = regexp.MustCompile(`^([^#]*)#([^@]*)@([^\[]*)(?:\[([^:\[\]]+)(?::(\{.*\}))?\])?$`)

// parseTuple reads a tuple in the form of a relationship.
func parseTuple(text string) (engine.Relationship, error) {
	m := tupleText.FindStringSubmatch(text)
	if m == nil {
		return engine.Relationship{}, fmt.Errorf("%.200q is not a tuple: write type:id#relation@type:id", text)
	}
	object, badObject := fgamodel.ParseObject(m[1])
	user, badUser := fgamodel.ParseUser(m[3])
	r := engine.Relationship{Resource: object, Relation: m[2], Subject: user}
	err := cmp.Or(badObject, checkStoreRelation(r.Relation), badUser)
	if err != nil || m[4] == "" {
		return r, err
	}
	r.Trait = &engine.Trait{Caveat: m[4]}
	if m[5] != "" {
		r.Trait.Context, err = engine.ParseContext(m[5])
	}
	return r, err
}
