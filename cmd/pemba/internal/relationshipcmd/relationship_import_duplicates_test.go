package relationshipcmd

import (
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/spool"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/schema"
)

const traitSchema = `use expiration
caveat c(n int, x double, s string, at timestamp, d duration, ip ipaddress, times list<timestamp>, v any) {
	n > 0 && x > 0.0 && s != "" && at + d in times && ip.in_cidr("10.0.0.0/8") && v == 1
}
caveat other(n int) { n > 0 }
definition user {}
definition group {
	relation member: user
}
definition doc {
	relation owner: user
	relation viewer: user | user with c | user with other | user with expiration | user:* | group | group#member | group#member with c
}`

const (
	permanent = "doc:a#viewer@user:eve"
	expired   = permanent + "[expiration:2021-01-01T00:00:00Z]"
)

func compileTraitSchema(t *testing.T) *schema.Schema {
	t.Helper()
	s, err := cli.CompileSchema("schema.zed", traitSchema)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func validRelationship(t *testing.T, s *schema.Schema, text string) *engine.Relationship {
	t.Helper()
	r, err := engine.ParseRelationship(text)
	if err == nil {
		err = engine.Validate(s, r)
	}
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return &r
}

func TestDuplicateSpellings(t *testing.T) {
	s := compileTraitSchema(t)
	// The traits of a row are identical, and differ from all others.
	rows := [][]string{
		{``},
		{`[expiration:2030-01-01T00:00:00Z]`, `[expiration:2030-01-01T01:00:00.000+01:00]`},
		{`[expiration:2030-01-01T00:00:00.000000001Z]`},
		{`[c]`},
		{`[other]`},
		{`[c:{"n":1,"x":2}]`, `[c:{"x":2.0, "n":1}]`, `[c:{"x":20e-1,"n":"1"}]`},
		{`[c:{"n":2,"x":1}]`},
		{`[c:{"x":0}]`, `[c:{"x":-0.0}]`},
		{`[c:{"n":9007199254740992}]`},
		{`[c:{"n":9007199254740993}]`, `[c:{"n":"9007199254740993"}]`},
		{`[c:{"x":1e18}]`, `[c:{"x":1000000000000000000}]`},
		{`[c:{"s":"1"}]`, `[c:{"s":"\u0031"}]`},
		{`[c:{"s":"1.0"}]`},
		{`[c:{"s":"2030-01-01T00:00:00Z"}]`},
		{`[c:{"s":"2030-01-01T01:00:00+01:00"}]`},
		{`[c:{"at":"2030-01-01T00:00:00Z"}]`, `[c:{"at":"2030-01-01T01:00:00+01:00"}]`},
		{`[c:{"times":["2030-01-01T00:00:00Z"]}]`, `[c:{"times":["2030-01-01T01:00:00+01:00"]}]`},
		{`[c:{"d":"1h"}]`, `[c:{"d":"60m"}]`},
		{`[c:{"ip":"2001:db8::1"}]`, `[c:{"ip":"2001:DB8:0::1"}]`},
		{`[c:{"v":{"a":1,"b":2}}]`, `[c:{"v":{"b":2,"a":1}}]`},
		{`[c:{"v":{"a":2,"b":1}}]`},
		{`[c:{"v":[1,2]}]`}, {`[c:{"v":[2,1]}]`}, {`[c:{"v":[]}]`}, {`[c:{"v":{}}]`},
		{`[c:{"v":1}]`}, {`[c:{"v":"1"}]`}, {`[c:{"v":true}]`}, {`[c:{"v":false}]`}, {`[c:{"v":null}]`},
	}
	seed := newDuplicateFinder(s, spool.Config{}).seed
	rowOf := map[uint64]int{}
	for i, row := range rows {
		want := hashTrait(seed, s, validRelationship(t, s, permanent+row[0]).Trait)
		if earlier, found := rowOf[want]; found {
			t.Errorf("%s is taken for %s", row[0], rows[earlier][0])
		}
		rowOf[want] = i
		for _, trait := range row[1:] {
			if hashTrait(seed, s, validRelationship(t, s, permanent+trait).Trait) != want {
				t.Errorf("%s is not taken for %s", trait, row[0])
			}
		}
	}
}

func TestDuplicateKinds(t *testing.T) {
	s := compileTraitSchema(t)
	for text, want := range map[string]bool{
		permanent:                     true,
		expired:                       true,
		"doc:a#viewer@group:g#member": true,
		"doc:a#viewer@group:g":        false,
		"doc:a#viewer@user:*":         false,
		"doc:a#owner@user:eve":        false,
	} {
		if got := allowsTrait(s, validRelationship(t, s, text)); got != want {
			t.Errorf("%s is tracked: %t, want %t", text, got, want)
		}
	}
}

// TestDuplicateFinder compares with a map, with sizes at which the finder spills and its filters overflow.
func TestDuplicateFinder(t *testing.T) {
	s := compileTraitSchema(t)
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	traits := []string{"", "[c]", "[expiration:2030-01-01T00:00:00Z]"}
	for round := range 30 {
		f := newDuplicateFinder(s, spool.Config{Dir: t.TempDir(), Memory: 1 << 10})
		f.filterWords = 1 << random.IntN(8)
		keys := 1 + random.IntN(3000)
		lines := make([]*engine.Relationship, random.IntN(500))
		last := map[engine.Relationship]int{}
		for i := range lines {
			lines[i] = validRelationship(t, s, fmt.Sprintf("doc:d%d#viewer@user:eve%s", random.IntN(keys), traits[random.IntN(len(traits))]))
			last[lines[i].Key()] = i
			f.add(i+1, lines[i])
		}
		var want []contradiction
		for i, r := range lines {
			if j := last[r.Key()]; lines[j].String() != r.String() {
				want = append(want, contradiction{uint64(i + 1), i + 1, j + 1, lines[j].String()})
			}
		}
		got, total, err := f.contradictions(t.Context())
		f.close()
		if err != nil || total != len(want) || !slices.Equal(got, want[:min(len(want), shownContradictions)]) {
			t.Fatalf("round %d: got %d: %v, %v\nwant %d: %v", round, total, got, err, len(want), want)
		}
	}
}

// inspectText inspects standard input.
func inspectText(t *testing.T, text string) error {
	t.Helper()
	in, err := saveInput(t.Context(), &cli.App{Stdin: strings.NewReader(text), Stderr: io.Discard}, cli.StdinName)
	if err != nil {
		t.Fatal(err)
	}
	defer in.close()
	return in.inspect(t.Context(), compileTraitSchema(t), func(engine.Relationship) error { return nil })
}

func TestRefusalNamesTheFirstContradictions(t *testing.T) {
	err := inspectText(t, strings.Repeat(permanent+"\n", shownContradictions+3)+expired+"\ndoc:a#owner@user:1E+17")
	for part, want := range map[string]int{
		"line 24 repeats": shownContradictions, "repeats line 20 ": 1, "3 more contradictory lines": 1, "line 25: the id": 1, "--as-is": 1,
	} {
		if got := strings.Count(fmt.Sprint(err), part); got != want {
			t.Errorf("%q appears %d times, want %d: %v", part, got, want, err)
		}
	}
}

func TestRefusalNamesDecorations(t *testing.T) {
	for input, want := range map[string]string{
		"```text\n" + permanent + "\n```":                              "Markdown",
		"```csv\nresource,relation,subject\ndoc:a,viewer,user:bo\n```": "Markdown",
		"sep=,\n" + permanent:                                          "sep= belongs",
		"All viewers\n" + permanent:                                    "if it is a title",
	} {
		if err := inspectText(t, input); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s\ngot %v, want %q", input, err, want)
		}
	}
}
