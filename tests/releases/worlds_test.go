package releases

import (
	"encoding/json"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
	"github.com/pemba-authz/pemba/internal/testenv/shapes"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// world is a schema with data, and a source of questions about it.
type world struct {
	schema        string
	relationships []engine.Relationship
	contexts      []object // values for caveats
	ask           func(*rand.Rand) enginetest.Question
}

// question is the input of a check. A lookup ignores one of its ids.
type question struct {
	enginetest.Question
	context object
}

func (q question) String() string {
	if len(q.context) == 0 {
		return q.Question.String()
	}
	return q.Question.String() + " with " + encode(q.context)
}

func (w *world) question(r *rand.Rand) question {
	q := question{Question: w.ask(r)}
	if len(w.contexts) > 0 && r.IntN(3) > 0 {
		q.context = pick(r, w.contexts)
	}
	return q
}

func (w *world) questions(r *rand.Rand, n int) []question {
	list := make([]question, n)
	for i := range list {
		list[i] = w.question(r)
	}
	return list
}

// sample returns up to n different relationships.
func (w *world) sample(r *rand.Rand, n int) []engine.Relationship {
	var list []engine.Relationship
	for range n {
		if drawn := pick(r, w.relationships); !slices.Contains(list, drawn) {
			list = append(list, drawn)
		}
	}
	return list
}

// filter returns a filter that has matches, but not most of a large world.
func (w *world) filter(r *rand.Rand) filter {
	const maxMatches = 1500
	for {
		drawn := pick(r, w.relationships)
		id := drawn.Resource.ID
		f := pick(r, []filter{
			{id: id},
			{id: id, relation: drawn.Relation},
			{prefix: id[:max(1, len(id)-1-r.IntN(len(id)))]},
			{relation: drawn.Relation},
			{subject: drawn.Subject},
			{relation: drawn.Relation, subject: drawn.Subject},
			exactly(drawn),
		})
		f.resourceType = drawn.Resource.Type
		if len(w.matching(f.matches)) <= maxMatches {
			return f
		}
	}
}

func (w *world) matching(matches func(engine.Relationship) bool) []engine.Relationship {
	var list []engine.Relationship
	for _, r := range w.relationships {
		if matches(r) {
			list = append(list, r)
		}
	}
	return list
}

// exampleWorld reads a validation file, whose assertions supply the contexts.
func exampleWorld(t testing.TB, file string) *world {
	var content struct {
		Schema, Relationships string
		Assertions            map[string][]string
	}
	must(t, yaml.Unmarshal(readFile(t, file), &content))
	w := textWorld(t, content.Schema, content.Relationships)
	for _, kind := range []string{"assertTrue", "assertFalse", "assertCaveated"} {
		for _, assertion := range content.Assertions[kind] {
			if _, text, found := strings.Cut(assertion, " with "); found {
				var context object
				must(t, json.Unmarshal([]byte(text), &context))
				w.contexts = append(w.contexts, context)
			}
		}
	}
	return w
}

func portalWorld(t testing.TB) *world {
	dir := filepath.Join(repository, "testdata", "portal")
	return textWorld(t, string(readFile(t, filepath.Join(dir, "schema.zed"))), string(readFile(t, filepath.Join(dir, "relationships.txt"))))
}

// textWorld asks about the permissions of stored resources, and about stored users.
func textWorld(t testing.TB, schema, relationships string) *world {
	w := &world{schema: schema}
	permissions := permissionsByType(t, schema)
	var resources []engine.Object
	users := []engine.Object{{Type: "user", ID: enginetest.Nowhere}}
	for line := range strings.Lines(relationships) {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "//") {
			continue
		}
		r, err := engine.ParseRelationship(line)
		must(t, err)
		w.relationships = append(w.relationships, r)
		if len(permissions[r.Resource.Type]) > 0 {
			resources = append(resources, r.Resource)
		}
		if r.Subject.Type == "user" && r.Subject.ID != engine.Wildcard {
			users = append(users, r.Subject.Object)
		}
	}
	w.ask = func(r *rand.Rand) enginetest.Question {
		resource := pick(r, resources)
		return enginetest.Question{Resource: resource, Relation: pick(r, permissions[resource.Type]), Subject: engine.Subject{Object: pick(r, users)}}
	}
	return w
}

func permissionsByType(t testing.TB, schema string) map[string][]string {
	file, errs := syntax.Parse(schema)
	if errs != nil {
		t.Fatal(errs)
	}
	names := map[string][]string{}
	for _, declaration := range file.Decls {
		definition, ok := declaration.(*syntax.Definition)
		if !ok {
			continue
		}
		for _, member := range definition.Members {
			if permission, ok := member.(*syntax.Permission); ok {
				names[definition.Name.Name] = append(names[definition.Name.Name], permission.Name.Name)
			}
		}
	}
	return names
}

// randomWorld is a world of the engine's tests, which use every feature of the language.
func randomWorld(r *rand.Rand) *world {
	generated := enginetest.NewWorld(r.Uint64())
	for len(generated.Relationships) < 10 {
		generated = enginetest.NewWorld(r.Uint64())
	}
	for _, relationship := range generated.Relationships {
		switch trait := relationship.Trait; {
		case trait == nil || trait.Expires.IsZero():
		case trait.Alive(generated.Now):
			trait.Expires = farFuture()
		default:
			trait.Expires = recentPast()
		}
	}
	return &world{
		schema: generated.Schema, relationships: generated.Relationships, contexts: []object{generated.Context},
		ask: func(r *rand.Rand) enginetest.Question { return pick(r, generated.Questions) },
	}
}

func shapeWorld(name string) *world {
	shape := shapes.New(name, 100)
	return &world{
		schema: shapes.Schema, relationships: shape.Relationships, contexts: []object{{"office": true}, {"office": false}},
		ask: func(r *rand.Rand) enginetest.Question {
			resource, subject := shape.Question(r)
			return enginetest.Question{Resource: resource, Relation: "view", Subject: subject}
		},
	}
}
