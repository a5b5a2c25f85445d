package coverage

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/format/fgafile"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
	"github.com/pemba-authz/pemba/schema/syntax"
)

const storePrefix = fgamodel.Prefix("store/")

// OfStore returns the Suite of an OpenFGA store file whose tests pass, or of a model. e has the limits.
func OfStore(path string, e engine.Engine, conditionCost uint64) (*Suite, error) {
	file, err := fgafile.ReadStoreOrModel(path)
	if err != nil {
		return nil, err
	}
	m, err := fgamodel.Compile(file.Model, storePrefix, caveat.NewOpenFGA(conditionCost))
	if err != nil {
		return nil, err
	}
	e.Schema = m.Schema
	e.OpenFGA = true
	s := &Suite{engine: e, language: modelLanguage(m), tree: fgamodel.Translate(file.Model, storePrefix)}
	s.sources, err = modelSources(file, s.tree)
	if err != nil {
		return nil, err
	}
	if fgafile.IsModelOrJSON(path) {
		return s, nil
	}
	s.fixtures, err = (&storeReader{path: path, model: m}).fixtures(file)
	return s, err
}

func modelLanguage(m *fgamodel.Model) language {
	return language{
		caveat:    "condition",
		operators: map[byte]string{'+': "or", '&': "and", '-': "but not"},
		typeName:  storePrefix.Type,
		operand:   m.ExpressionText,
		isRelation: func(p *syntax.Permission) bool {
			name, ok := unparen(p.Expr).(*syntax.Name)
			direct, _ := fgamodel.ParseRelation(p.Name.Name) // the model is valid
			return ok && name.Name == direct
		},
	}
}

// storeReader converts the tests of a store file.
type storeReader struct {
	path  string
	model *fgamodel.Model
}

// fixtures returns one fixture for the tuples of the store, and one for each test that adds some.
func (r *storeReader) fixtures(file *fgafile.Store) ([]*fixture, error) {
	stored, err := r.relationships(file.Tuples)
	if err != nil {
		return nil, err
	}
	shared := &fixture{reader: engine.NewMemory(stored...), objects: objectsOf(stored), format: r.format(nil)}
	all := []*fixture{shared}
	for _, test := range file.Tests {
		f := shared
		if len(test.Tuples) > 0 {
			own, err := r.relationships(test.Tuples)
			if err != nil {
				return nil, err
			}
			f = &fixture{reader: engine.Overlay(shared.reader, own), objects: objectsOf(own), format: r.format(test)}
			// Tuples on new objects, like those of a pasted case, change nothing for the store's objects.
			if slices.ContainsFunc(own, func(t engine.Relationship) bool { return shared.has(t.Resource) }) {
				f.objects = objectsOf(slices.Concat(stored, own))
			}
			all = append(all, f)
		}
		for _, check := range test.Checks {
			if err := r.addCheck(f, check); err != nil {
				return nil, err
			}
		}
		for _, list := range test.Lists {
			if err := r.addList(f, list); err != nil {
				return nil, err
			}
		}
	}
	return all, nil
}

func (r *storeReader) relationships(tuples []*fga.TupleKey) ([]engine.Relationship, error) {
	all := make([]engine.Relationship, len(tuples))
	for i, key := range tuples {
		var err error
		all[i], err = r.model.ContextualTuple(key)
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

// format proposes a check for a test, or a new test if that is nil. New tuples belong to the new test
// alone: in the store, a wildcard would add its object to the lists that other tests expect.
func (r *storeReader) format(test *fgafile.Test) format {
	return format{contexts: true, propose: func(q question, answer engine.State, added []engine.Relationship) *Proposal {
		q.subject.Type = storePrefix.Type(q.subject.Type)
		q.resource.Type = storePrefix.Type(q.resource.Type)
		check := fmt.Sprintf("user: %q, object: %q", q.subject, q.resource)
		if len(q.context) > 0 {
			check += ", context: " + contextText(q.context)
		}
		check = fmt.Sprintf("{%s, assertions: {%q: %t}}", check, q.permission, answer == engine.Yes)
		if test != nil {
			return &Proposal{File: r.path, Section: fmt.Sprintf("check of the test %q (line %d)", test.Name, test.Line), Text: "- " + check}
		}
		name := fmt.Sprintf("%s of %s for %s", q.permission, q.resource, q.subject)
		return &Proposal{File: r.path, Section: "tests", Text: fmt.Sprintf("- {name: %q, %scheck: [%s]}", name, tuplesEntry(added), check)}
	}}
}

// tuplesEntry returns the key "tuples" of a test with its value and a comma, or "".
func tuplesEntry(relationships []engine.Relationship) string {
	if len(relationships) == 0 {
		return ""
	}
	var tuples []string
	for _, stored := range relationships {
		r := storePrefix.Plain(stored)
		text := fmt.Sprintf("user: %q, relation: %q, object: %q", r.Subject, r.Relation, r.Resource)
		switch {
		case stored.Trait == nil:
		case len(stored.Trait.Context) == 0:
			text += fmt.Sprintf(", condition: {name: %q}", stored.Trait.Caveat)
		default:
			text += fmt.Sprintf(", condition: {name: %q, context: %s}", stored.Trait.Caveat, contextText(stored.Trait.Context))
		}
		tuples = append(tuples, "{"+text+"}")
	}
	return "tuples: [" + strings.Join(tuples, ", ") + "], "
}

func (r *storeReader) addCheck(f *fixture, check *fga.Assertion) error {
	key := check.GetTupleKey()
	resource, err := r.model.Object(key.GetObject(), key.GetRelation())
	if err != nil {
		return err
	}
	subject, err := r.model.User(key.GetUser())
	if err != nil {
		return err
	}
	q := question{resource, key.GetRelation(), subject, fgamodel.Values(check.GetContext())}
	f.addContext(q.context)
	f.askedIDs = append(f.askedIDs, resource.ID, subject.ID)
	f.expect(r.model.Schema.Relation(resource.Type, q.permission), func(ctx context.Context, e engine.Engine) (string, error) {
		answer, err := q.check(ctx, e)
		return validationfile.Word(answer.State), cmp.Or(err, requireValues(answer.Missing))
	})
	return nil
}

func (r *storeReader) addList(f *fixture, list fgafile.List) error {
	if list.Objects != nil {
		return r.addObjects(f, list.Objects)
	}
	return r.addUsers(f, list.Users)
}

func (r *storeReader) addObjects(f *fixture, request *fga.ListObjectsRequest) error {
	subject, err := r.model.User(request.GetUser())
	if err != nil {
		return err
	}
	typeName := string(storePrefix) + request.GetType()
	values := fgamodel.Values(request.GetContext())
	f.addContext(values)
	f.expectList(r.model.Schema.Relation(typeName, request.GetRelation()), func(ctx context.Context, e engine.Engine) (string, error) {
		e.Context = values
		var ids []string
		for found, err := range e.LookupResources(ctx, typeName, request.GetRelation(), subject, "") {
			if err := cmp.Or(err, requireValues(found.Missing)); err != nil {
				return "", err
			}
			ids = append(ids, found.ID)
		}
		return strings.Join(ids, " "), nil
	})
	return nil
}

func (r *storeReader) addUsers(f *fixture, request *fga.ListUsersRequest) error {
	resource, err := r.model.Object(request.GetObject().GetType()+":"+request.GetObject().GetId(), request.GetRelation())
	if err != nil {
		return err
	}
	filter := request.GetUserFilters()[0] // the test has passed, so it has exactly one
	values := fgamodel.Values(request.GetContext())
	f.addContext(values)
	f.expectList(r.model.Schema.Relation(resource.Type, request.GetRelation()), func(ctx context.Context, e engine.Engine) (string, error) {
		e.Context = values
		var ids []string
		for found, err := range e.LookupSubjects(ctx, resource, request.GetRelation(), string(storePrefix)+filter.GetType(), filter.GetRelation(), "") {
			if err := cmp.Or(err, requireValues(found.Missing)); err != nil {
				return "", err
			}
			ids = append(ids, found.ID)
		}
		return strings.Join(ids, " "), nil
	})
	return nil
}

// requireValues applies OpenFGA's rule that a conditional answer is an error.
func requireValues(missing []string) error {
	if len(missing) > 0 {
		return fmt.Errorf("the context lacks %s", strings.Join(missing, ", "))
	}
	return nil
}
