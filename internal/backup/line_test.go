package backup

import (
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
)

// TestParsePlain changes a line of a backup at every place. Whatever the short cut accepts,
// the JSON decoder reads in the same way.
func TestParsePlain(t *testing.T) {
	want, err := engine.ParseRelationship("document:plan#viewer@group:eng#member")
	if err != nil {
		t.Fatal(err)
	}
	written, err := humanize.JSON(RelationshipData(want))
	line := string(written)
	if got, ok := parsePlain(line); err != nil || !ok || got != want {
		t.Fatalf("%s: %v, %t, %v", line, got, ok, err)
	}
	for at := range len(line) {
		for _, text := range []string{"", "a", " ", `"`, `\`, `\u0061`, "}", "\t", "\xff", `,"caveat":"limit"`} {
			for _, changed := range []string{line[:at] + text, line[:at] + text + line[at:], line[:at] + text + line[at+1:]} {
				got, ok := parsePlain(changed)
				if want, err := parseJSON(changed); ok && (err != nil || got != want) {
					t.Errorf("%s: %v, as JSON %v, %v", changed, got, want, err)
				}
			}
		}
	}
}
