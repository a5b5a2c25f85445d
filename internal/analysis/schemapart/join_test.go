package schemapart_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/analysis/schemapart"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/schema/syntax"
)

const (
	own = `definition team/org {
	relation member: user
	relation banned: user
}
caveat team/open(hour int) { hour > 8 }
`
	others = `// A person.
definition user {}
caveat shared(day int) { day < 6 }
definition group {
	relation member: user with shared | staff/robot#operator
}
definition staff/robot {
	relation operator: user | secret/file
}
definition teams/secret {}
/** secret note */
definition secret/file {
	relation org: team/org
	relation viewer: team/org#member with team/open and expiration
	relation partial: user
	permission view = (viewer + self) - org->banned
	constraint one_org = at_most_one(org)
}
`
	stored = "use expiration\nuse self\nuse constraint\n" + own + others
)

func owns(name string) bool { return strings.HasPrefix(name, "team/") }
func sees(name string) bool { return owns(name) || name == "user" || name == "group" }

func compile(t *testing.T, text string) *schema.Schema {
	t.Helper()
	s, err := schema.Compile(text, schema.Options{Caveats: caveat.New()})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func join(s *schema.Schema, text string) (string, error) {
	return schemapart.Join(s, text, schemapart.Team{Sees: sees, Owns: owns}, caveat.New())
}

func TestJoin(t *testing.T) {
	s := compile(t, strings.Replace(stored, "relation partial: user", "", 1))
	for _, text := range []string{
		"// Documented.\ndefinition team/doc { relation viewer: group#member with shared; }\n" + own + "// The end.",
		"use expiration\n// Documented.\ndefinition team/doc { relation viewer: user with expiration; }\ndefinition user {}\n" + own,
		"use partial\npartial base { relation viewer: user; }\n// Documented.\ndefinition team/doc {\n...base\n}\n" + own,
	} {
		joined, err := join(s, text)
		if err != nil {
			t.Fatalf("%s\n%v", text, err)
		}
		next := compile(t, joined)
		if d := schema.Diff(s, next); len(d) != 1 || d[0].Type.Doc != "// Documented." || next.Relation("team/doc", "viewer") == nil {
			t.Errorf("%s\nchanged %v", text, d)
		}
		if back, err := join(next, own); err != nil || back != s.Canonical()+"\n" {
			t.Errorf("after removing it: %v\n%s", err, back)
		}
	}
}

func TestJoinRefusals(t *testing.T) {
	s := compile(t, stored)
	doc := func(members string) string { return "definition team/doc { " + members + "; }\n" + own }
	for _, c := range []struct{ text, want string }{
		{own + "definition group {}", `line 6, column 12: "group" is outside the key's writes`},
		{own + "caveat shared(day int) { day < 7 }", `"shared" is outside the key's writes`},
		{own + "definition teams/secret {}", `is outside the key's writes`},
		{own + "definition teams/absent {}", `is outside the key's writes`},
		{doc("relation one: secret/file"), "which is outside the key's types"},
		{doc("relation one: secret/none"), "which is outside the key's types"},
		{doc("relation one: user with absent"), "which is outside the key's types"},
		{doc("relation one: team/orgs"), `line 1, column 37: definition "team/orgs" is not defined; did you mean "team/org"?`},
		{doc("relation one: team/secre"), `"team/secre" is not defined`},
		{doc("\nrelation one: group#members"), `line 2, column 21: relation or permission "members"`},
		{"use typechecking\n" + doc("relation one: group#member; permission two: user = one"), "can also contain a definition outside"},
		{"", "team/org cannot be removed"},
		{strings.Replace(own, "banned", "other", 1), "team/org#banned cannot be removed"},
		{strings.Replace(own, "member", "other", 1), "team/org#member cannot be removed"},
		{strings.Replace(own, "open", "other", 1), "team/open cannot be removed"},
		{strings.Replace(own, "user", "user:*", 1), "a new wildcard"},
		{"use partial\n" + own, "a flag that reserves"},
		{own + "/*", "line 6"},
	} {
		_, err := join(s, c.text)
		if err == nil {
			t.Errorf("%s\nwas accepted", c.text)
			continue
		}
		got := err.Error()
		faults, _ := errors.AsType[syntax.ErrorList](err)
		for _, e := range faults {
			got += e.Source + e.Fix
		}
		if !strings.Contains(got, c.want) || strings.Contains(got, "secret") && !strings.Contains(c.text, "secret") {
			t.Errorf("%s\ngot %s\nwant %s", c.text, got, c.want)
		}
	}
}

func TestReadAndWriteBack(t *testing.T) {
	s := compile(t, stored)
	if all, err := schemapart.Text(s, func(string) bool { return true }); err != nil || all != s.Canonical() {
		t.Errorf("the whole schema: %v\n%s", err, all)
	}
	text, err := schemapart.Text(s, schemapart.Visible(s, sees))
	if err != nil || strings.Contains(text, "secret") || !strings.HasPrefix(text, "caveat shared") {
		t.Fatalf("%v\n%s", err, text)
	}
	if joined, err := join(s, text); err != nil || joined != stored {
		t.Errorf("%v\n%s", err, joined)
	}
	completed, declared, err := schemapart.Complete(text, schema.Options{Caveats: caveat.New()})
	if err != nil {
		t.Fatal(err)
	}
	if again, err := schemapart.Text(completed, declared); err != nil || again != text {
		t.Errorf("without placeholders: %v\n%s", err, again)
	}
}

// Canonical prints them before the first declaration, which here is the team's.
func TestJoinKeepsGeneralStatements(t *testing.T) {
	const general = "// property closed = private(*)"
	s := compile(t, general+"\ndefinition user {}\ndefinition team/old {}")
	joined, err := join(s, "definition team/new {}")
	if err != nil || schemapart.General(compile(t, joined)) != general {
		t.Errorf("joined: %s, %v", joined, err)
	}
	if text, err := schemapart.Text(s, sees); err != nil || strings.Contains(text, general) {
		t.Errorf("visible: %s, %v", text, err)
	}
}
