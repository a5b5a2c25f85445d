package schema_test

import (
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/schema"
)

func TestIneffectiveExclusions(t *testing.T) {
	for expression, want := range map[string]string{
		"users - teams":             "did you mean the subject type team#member?",
		"members - teams":           `"teams" excludes nobody`,
		"users - members - teams":   `"teams" excludes nobody`,
		"users - (members + teams)": `"teams" excludes nobody`,
		"users - parent->teams":     `"parent->teams" excludes nobody`,
		"users - members":           "",
		"users - teams->member":     "",
		"users - everybody":         "",
		"everybody - members":       "",
		"(users + teams) - teams":   "",
		"users - nil":               "",
		"nil - users":               "",
	} {
		s, err := schema.Compile(`
			definition user {}
			definition team { relation member: user; }
			definition document {
				relation parent: document
				relation users: user
				relation everybody: user:*
				relation teams: team
				relation members: team#member
				permission view = `+expression+"\n}", schema.Options{})
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, w := range s.Warnings() {
			got += w.Msg
		}
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", expression, got, want)
		}
	}
}
