package relationshipcmd

import (
	"testing"

	"github.com/pemba-authz/pemba/internal/cli"
)

// A script's unset variable must not widen a delete.
func TestTupleFilterRefusesEmptyParts(t *testing.T) {
	for _, user := range []string{"team:", ":ops", "team:#member", "team:ops#", "team:#", "team#member"} {
		if f, err := filterOfKey("", "", user); cli.ExitCode(err) != cli.ExitUsage {
			t.Errorf("--user %s gives %v, %v", user, f, err)
		}
	}
	for _, user := range []string{"team", "team:ops", "team:ops#member", "user:*"} {
		if _, err := filterOfKey("", "", user); err != nil {
			t.Errorf("--user %s: %v", user, err)
		}
	}
}
