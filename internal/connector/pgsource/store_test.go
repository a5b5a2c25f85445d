package pgsource

import (
	"slices"
	"strings"
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/openfga/language/pkg/go/transformer"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
	"github.com/pemba-authz/pemba/pembatest"
)

const storeModel = `model
  schema 1.1
type user
type Team
  relations
    define member: [user]
type doc
  relations
    define banned: [user, Team#member]
    define can-see: [user, user:*, user with expiration]
    define view: can-see
condition expiration(until: int, note: string) { until > 0 }`

// storeFollower returns a follower of a new store, and a function that gives it a further model.
func storeFollower(t *testing.T) (*Follower, func(replacements ...string)) {
	client := singleUpdateClient(t, pembatest.New(t).Address, func(uint64) {})
	created, err := client.OpenFGA.CreateStore(t.Context(), &fga.CreateStoreRequest{Name: "docs"})
	if err != nil {
		t.Fatal(err)
	}
	f := &Follower{Source: &Source{Name: "app", id: "test", Reporter: silent{}, Client: client, installation: installation{Store: "docs"}}}
	return f, func(replacements ...string) {
		t.Helper()
		m := transformer.MustTransformDSLToProto(strings.NewReplacer(replacements...).Replace(storeModel))
		request := &fga.WriteAuthorizationModelRequest{StoreId: created.Id, SchemaVersion: "1.1", TypeDefinitions: m.TypeDefinitions, Conditions: m.Conditions}
		if _, err := client.OpenFGA.WriteAuthorizationModel(t.Context(), request); err != nil {
			t.Fatal(err)
		}
		if err := f.readSchema(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}

func mustGive(t *testing.T, text string) sourcestate.Kind {
	g, err := sourcestate.ParseKind(text)
	if err != nil {
		t.Fatal(err)
	}
	return g
}

// An application may pin a model in which a relation bans, although the newest only grants by it.
func TestEveryModelDecidesWhatRevokes(t *testing.T) {
	f, writeModel := storeFollower(t)
	revoking := func(kind string) (signs string) {
		r, err := (&row{key: key{"a", "u"}}).relationship(mustGive(t, kind))
		if err != nil {
			t.Fatal(err)
		}
		p := newPolarity(f.newRevoker())
		if p.revokes(t.Context(), difference{wanted: &r}) {
			signs += "+"
		}
		if p.revokes(t.Context(), difference{stored: &r}) {
			signs += "-"
		}
		return signs
	}
	writeModel("    define banned: [user, Team#member]\n", "")
	writeModel("view: can-see", "view: can-see but not banned")
	if ban, grant := revoking("doc#banned@user"), revoking("doc#can-see@user"); ban != "+" || grant != "-" {
		t.Errorf("with a new ban: %q for the ban, and %q for the grant", ban, grant)
	}
	writeModel()
	if ban := revoking("doc#banned@user"); ban != "" {
		t.Errorf("after a model that ignores the ban: %q", ban)
	}
	banned := effect.Kind(mustGive(t, "doc#banned@Team#member"))
	if !f.excluding[banned] || !f.links[banned] {
		t.Error("a bad row of the earlier model's ban would be omitted")
	}
}

func TestRowsOfAStore(t *testing.T) {
	f, writeModel := storeFollower(t)
	writeModel()
	g := mustGive(t, "doc#can-see@user")
	f.Rules = []*rule{{Gives: g}}
	if err := f.claim(t.Context()); err != nil {
		t.Fatal(err)
	}
	rd := &round{all: true, rules: f.Rules, next: f.doc}
	var want []string
	for _, c := range []struct {
		row     row
		refusal string
	}{
		{row: row{key: key{"a[0]", "auth0|ana@x.org"}}},
		{row: row{key: key{"=_a", "日本]"}}},
		{row: row{key: key{strings.Repeat("é", 250), "-"}, caveat: "expiration"}},
		{row: row{key: key{"a", "bo"}, caveat: "expiration", context: `{"until": 1.0e3, "note": "[expiration:Z]"}`}},
		{row{key: key{"a", "*"}}, "wildcard"},
		{row{key: key{"*", "bo"}}, "wildcard"},
		{row{key: key{"a", "eng#member"}}, "userset"},
		{row{key: key{"a", "two words"}}, "malformed"},
		{row{key: key{"a:b", "bo"}}, "malformed"},
		{row{key: key{"a", "\xff"}}, "UTF-8"},
		{row{key: key{"a", "cy"}, caveat: "other"}, "no condition 'other'"},
		{row{key: key{"a", "cy"}, caveat: "expiration", context: `{"until": 9007199254740993}`}, "write it as a string"},
		{row{key: key{"a", "cy"}, caveat: "expiration", context: `{"note": "` + strings.Repeat("x", 40_000) + `"}`}, "at most 32768"},
	} {
		r, err := c.row.relationship(g)
		if err == nil {
			err = f.validate(r)
		}
		if (err == nil) != (c.refusal == "") || (err != nil && !strings.Contains(err.Error(), c.refusal)) {
			t.Errorf("%.60v: got %v, want %q", c.row, err, c.refusal)
		}
		if err == nil {
			rd.rows.add(r.String())
			want = append(want, "doc:"+c.row.resource+" user:"+c.row.subject)
		}
	}
	if err := f.apply(t.Context(), rd); err != nil {
		t.Fatal(err)
	}
	stored, err := f.Client.OpenFGA.Read(t.Context(), &fga.ReadRequest{StoreId: f.storeID})
	for _, tuple := range stored.GetTuples() {
		if !slices.Contains(want, tuple.Key.Object+" "+tuple.Key.User) {
			t.Errorf("no row gives %v", tuple.Key)
		}
	}
	if err != nil || len(stored.Tuples) != len(want) {
		t.Errorf("%d of %d tuples are stored: %v", len(stored.GetTuples()), len(want), err)
	}
	if _, err := f.compare(t.Context(), "", rd, func(d difference) { t.Errorf("%s differs after its round", d.line) }); err != nil {
		t.Fatal(err)
	}

	// A link can name this team, so its ban would stay without members.
	long := engine.Relationship{Resource: engine.Object{Type: "Team", ID: strings.Repeat("a", 300)}, Relation: "member"}
	long.Subject.Object = engine.Object{Type: "user", ID: "bo"}
	if f.validate(long) == nil || f.unreachable(long) {
		t.Error("the member of a team with a long id can be stored, or omitted")
	}
}
