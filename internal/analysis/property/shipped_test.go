package property

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/pemba-authz/pemba/schema"
)

const (
	repository   = "../../../"
	portalSchema = repository + "internal/portal/schema.zed"
)

// readSchema compiles a schema, or that of a validation file.
func readSchema(t testing.TB, path string) *schema.Schema {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if strings.HasSuffix(path, ".zed") {
		return compile(t, string(text))
	}
	var file struct{ Schema string }
	if err := yaml.Unmarshal(text, &file); err != nil {
		t.Fatal(err)
	}
	return compile(t, file.Schema)
}

// TestShippedSchemas allows no assumption, because nothing would enforce it.
func TestShippedSchemas(t *testing.T) {
	patterns, err := filepath.Glob(repository + "examples/models/*.yaml")
	if err != nil || len(patterns) == 0 {
		t.Fatalf("no patterns: %v", err)
	}
	for _, path := range append(patterns, portalSchema, repository+"examples/recipes/organizations.zed") {
		results, err := Of(readSchema(t, path)).Prove(t.Context(), false)
		if err != nil || len(results) == 0 {
			t.Errorf("%s has no properties: %v", path, err)
		}
		for _, r := range results {
			if r.Verdict != Proved {
				t.Errorf("%s: %s: %s", path, r.Statement.Type, r.Message())
			}
		}
	}
}

// BenchmarkPortal proves all properties of the portal's schema.
func BenchmarkPortal(b *testing.B) {
	s := readSchema(b, portalSchema)
	for b.Loop() {
		if err := Check(b.Context(), s); err != nil {
			b.Fatal(err)
		}
	}
}
