package embedded_test

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// The portal, its libraries and the console's pages would add 20 MB to every embedding program.
func TestLinksNeitherPortalNorConsolePages(t *testing.T) {
	const module = "github.com/pemba-authz/pemba/"
	out, err := exec.CommandContext(t.Context(), "go", "list", "-deps", ".").Output()
	must(t, err)
	linked := strings.Fields(string(out))
	if !slices.Contains(linked, module+"internal/replica") {
		t.Fatalf("go list printed %q", linked)
	}
	for _, path := range linked {
		if strings.HasPrefix(path, module+"internal/portal") || strings.HasPrefix(path, module+"console") {
			t.Errorf("package embedded links %s", path)
		}
	}
}
