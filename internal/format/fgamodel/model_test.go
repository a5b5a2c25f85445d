package fgamodel

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/openfga/language/pkg/go/transformer"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
)

const testPrefix Prefix = "store/"

const documents = `model
  schema 1.1

type user

type doc
  relations
    define banned: [user]
    define editor: [user, doc#editor]
    define parent: [doc]
    define publisher: editor and viewer
    define viewer: ([user:*, user with small] or editor or viewer from parent) but not banned

condition small(n: int) {
  n < 10
}
`

func compile(text string) (*Model, error) {
	return Compile(transformer.MustTransformDSLToProto(text), testPrefix, caveat.NewOpenFGA(100))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// tuple parses "object relation user [condition]".
func tuple(text string) *fga.TupleKey {
	words := strings.Split(text, " ")
	key := &fga.TupleKey{Object: words[0], Relation: words[1], User: words[2]}
	if len(words) > 3 {
		key.Condition = &fga.RelationshipCondition{Name: words[3]}
	}
	return key
}

func TestTextRoundTrip(t *testing.T) {
	if got := Text(transformer.MustTransformDSLToProto(documents)); got != documents {
		t.Errorf("got\n%s\nwant\n%s", got, documents)
	}
}

func TestTranslatedOperators(t *testing.T) {
	m, err := compile(documents)
	must(t, err)
	var stored []engine.Relationship
	for _, text := range []string{
		"doc:a editor user:ada", "doc:a editor user:bob", "doc:a banned user:bob", "doc:a viewer user:cy small",
		"doc:child parent doc:a", "doc:shared editor doc:a#editor", "doc:public viewer user:*",
	} {
		r, err := m.Tuple(tuple(text))
		must(t, err)
		stored = append(stored, r)
	}
	e := &engine.Engine{Schema: m.Schema, Reader: engine.NewMemory(stored...), OpenFGA: true}
	for text, want := range map[string]engine.State{
		"doc:a viewer user:ada":      engine.Yes,
		"doc:a viewer user:bob":      engine.No,
		"doc:a viewer user:cy":       engine.Conditional,
		"doc:a publisher user:ada":   engine.Yes,
		"doc:a publisher user:bob":   engine.No,
		"doc:child viewer user:ada":  engine.Yes,
		"doc:child editor user:ada":  engine.No,
		"doc:shared editor user:bob": engine.Yes,
		"doc:public viewer user:eve": engine.Yes,
	} {
		key := tuple(text)
		object, err := m.Object(key.Object, key.Relation)
		must(t, err)
		user, err := m.User(key.User)
		must(t, err)
		if got, err := e.Check(t.Context(), object, key.Relation, user); err != nil || got.State != want {
			t.Errorf("%s: %v, %v; want %v", text, got.State, err, want)
		}
	}
}

func TestInvalidModelsAreExplained(t *testing.T) {
	for _, c := range []struct{ old, new, want string }{
		{"1.1", "1.0", "use 1.1 or 1.2"},
		{"type user", "type user\ntype user", "defined twice"},
		{"[user]", "[users]", "did you mean 'user'"},
		{"with small", "with large", "condition 'large' not found"},
		{"[doc]", "[doc:*]", "plain list of types"},
		{"[doc]", "[user]", "none of the types of 'parent'"},
		{"[user]", "viewer", "cycle"},
		{"[user]", "[doc#banned]", "no user can ever have it"},
		{"n < 10", "n < limit", "limit"},
	} {
		if _, err := compile(strings.Replace(documents, c.old, c.new, 1)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q instead of %q: %v; want %q", c.new, c.old, err, c.want)
		}
	}
}

func TestInvalidTuplesAreExplained(t *testing.T) {
	m, err := compile(documents)
	must(t, err)
	const self = "doc:a editor doc:a#editor"
	for text, want := range map[string]string{
		"doc editor user:ada":         "write type:id",
		"doc:* editor user:ada":       "wildcard",
		"doc:a editor: user:ada":      "malformed",
		"doc:a editor doc:*#editor":   "malformed",
		"doc:a editors user:ada":      "did you mean 'editor'",
		"doc:a publisher user:ada":    "takes no tuples",
		"doc:a banned user:*":         "allows [user], not user:*",
		"doc:a banned user:ada small": "not user with small",
		"doc:a viewer user:ada large": "no condition 'large'",
		self:                          "contains itself",
	} {
		if _, err := m.Tuple(tuple(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want %q", text, err, want)
		}
		if _, err := m.ContextualTuple(tuple(text)); (err == nil) != (text == self) {
			t.Errorf("%s as a contextual tuple: %v", text, err)
		}
	}
}

func TestContextRoundTrip(t *testing.T) {
	for name, values := range map[string]map[string]any{
		"nested":        {"list": []any{1.5, "é", map[string]any{"ok": true}}},
		"large number":  {"n": float64(1 << 62)},
		"large as JSON": {"text": strings.Repeat("\x01", packAbove/2)},
		"looks packed":  {packedKey: ""},
	} {
		context, err := structpb.NewStruct(values)
		must(t, err)
		key := tuple("doc:a viewer user:ada small")
		key.Condition.Context = context
		r, err := testPrefix.Relationship(key)
		must(t, err)
		if text, err := json.Marshal(r.Trait.Context); err != nil || len(text) > packAbove {
			t.Errorf("%s: stored as %d bytes, %v", name, len(text), err)
		}
		if got, err := testPrefix.TupleKey(r); err != nil || !proto.Equal(got, key) {
			t.Errorf("%s: read back as %.200v, %v", name, got, err)
		}
	}
}

func TestWithPrefixEqualsCompile(t *testing.T) {
	shared, err := compile(documents)
	must(t, err)
	want, err := Compile(transformer.MustTransformDSLToProto(documents), "other/", caveat.NewOpenFGA(100))
	must(t, err)
	got := shared.WithPrefix("other/")
	want.Schema.Caveat("small").Program = got.Schema.Caveat("small").Program // programs are not comparable
	if !reflect.DeepEqual(got.types, want.types) || got.Direct("doc", "viewer").Type.Name != "other/doc" {
		t.Error("the copy differs from the model that is compiled with its prefix")
	}
}
