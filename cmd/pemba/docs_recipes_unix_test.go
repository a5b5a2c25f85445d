//go:build unix

package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv"
)

// TestDocsRecipesAdmitNoStranger follows each recipe up to a heading. A script then uses
// the page's own code as a second tenant that chooses the same ids, and as a removed member.
func TestDocsRecipesAdmitNoStranger(t *testing.T) {
	for _, program := range []string{"bash", "node", "npm"} {
		testenv.Tool(t, program, program)
	}
	for _, c := range []struct{ name, until string }{
		{"multi-tenant", "## Export and delete the organization"},
		{"agents", "## End a task"},
	} {
		t.Run(c.name, func(t *testing.T) {
			page, _, found := strings.Cut(pages(t)["docs/build/"+c.name+".md"], c.until)
			if !found {
				t.Fatalf("the page has no heading %q", c.until)
			}
			blocks := blocksOf(page)
			script := ". testdata/recipes/" + c.name + ".sh"
			// The script repeats the page's removal, for other members.
			i := slices.IndexFunc(blocks, func(b block) bool { return strings.Contains(b.text, "delete-object user:bo") })
			if i >= 0 {
				script = "cat > remove.sh <<'REMOVAL'\n" + blocks[i].text + "REMOVAL\n" + script
			}
			runPage(t, repositoryCopy(t), pageScript(append(blocks, block{kind: "sh", text: script})))
		})
	}
}
