package property_test

import (
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/analysis/property"
	"github.com/pemba-authz/pemba/schema"
)

func TestRepetitionLetsNoTypeEscape(t *testing.T) {
	const text = `// property ban = exclusive(view, (parent)*->org->banned)
definition user {}
definition org { relation banned: user }
definition folder {
	relation org: org
	relation parent: folder
	relation viewer: user
	permission blocked = org->banned + parent->blocked
	permission view = viewer - blocked
}
definition report {
	LINKS
	relation viewer: user
	permission view = viewer - BANS
}`
	for _, c := range []struct{ links, bans, want string }{
		{"parent: folder", "parent->blocked", ""},
		{"parent: folder, shortcut: folder", "parent->blocked", ""},
		{"parent: folder, organization: org", "parent->blocked", `report has no relation or permission "org"`},
		{"container: folder, org: org", "org->banned", `report has no relation or permission "parent"`},
	} {
		links := "relation " + strings.ReplaceAll(c.links, ", ", "\nrelation ")
		compiled, err := schema.Compile(strings.NewReplacer("LINKS", links, "BANS", c.bans).Replace(text), schema.Options{})
		if err != nil {
			t.Fatal(err)
		}
		err = property.Check(t.Context(), compiled)
		if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("with %s: got %v, want %q", c.links, err, c.want)
		}
	}
}
