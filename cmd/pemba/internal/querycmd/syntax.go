package querycmd

import (
	"cmp"
	"errors"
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
	storeSyntax  = argSyntax{fgamodel.ParseObject, checkStoreRelation, fgamodel.ParseUser, fgamodel.ParseTupleText}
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
