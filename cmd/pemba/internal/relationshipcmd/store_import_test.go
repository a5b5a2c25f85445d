package relationshipcmd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
)

// collectText returns the tuples, the error and the warnings as one text.
func collectText(t *testing.T, text string, asIs bool) (result string, checks int) {
	t.Helper()
	var stderr strings.Builder
	in, err := saveInput(t.Context(), &cli.App{Stdin: strings.NewReader(text), Stderr: &stderr}, cli.StdinName)
	if err != nil {
		t.Fatal(err)
	}
	defer in.close()
	in.tuples = true
	count := func(engine.Relationship) error {
		checks++
		return nil
	}
	tuples, err := in.collect(t.Context(), compileTraitSchema(t), count, asIs)
	return fmt.Sprintln(tuples, err, stderr.String()), checks
}

func TestInspectionCollectsWhatPlainReadDoes(t *testing.T) {
	for input, part := range map[string]string{
		"doc:a#viewer@user:bo@x.org\ndoc:b viewer group:g#member [other:{\"n\": 1}]\n": "doc:b#viewer@group:g#member[other",
		`{"object":"doc:a","relation":"viewer","user":"user:bo"}`:                      "doc:a#viewer@user:bo",
		"All viewers\nobject,relation,user\ndoc:a,viewer,user:bo\n":                    "skipped as a title",
		"schema: |\n  definition user {}\nrelationships: |\n  doc:a#viewer@user:bo\n":  "a validation file is for the main schema",
		"doc:a#viewer@user:bo\ndoc:b\n":                                                "line 2",
		"":                                                                             "[] <nil>",
	} {
		got, gotChecks := collectText(t, input, false)
		want, wantChecks := collectText(t, input, true)
		if got != want || !strings.Contains(got, part) {
			t.Errorf("%s\ngot %s\nwant %s with %q", input, got, want, part)
		}
		if gotChecks != wantChecks {
			t.Errorf("%s\nchecked %d tuples, want %d", input, gotChecks, wantChecks)
		}
	}
}

func TestCollectRefusesDoubts(t *testing.T) {
	got, _ := collectText(t, "doc:a#viewer@user:1E+17\n", false)
	if !strings.HasPrefix(got, "[] line 1") || !strings.Contains(got, "--as-is") {
		t.Errorf("got %s", got)
	}
}
